"""What checks of a config may know of its environment."""

import dataclasses


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """What the checks may know of the environment; None where unknown."""

    num_players: int | None = None
    """1 or 2."""
    return_bounds: tuple[float, float] | None = None
    """Lowest and highest undiscounted return in training units, that is with `env.reward_scale`."""
    max_episode_steps: int | None = None
    """Steps after which an episode is surely over."""
    turn_order: str | None = None
    """`single`, `alternating` or `repeated`."""
    has_action_rows: bool | None = None
    """Whether actions are rows of numbers, see `ActionSpec`."""
