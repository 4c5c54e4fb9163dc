"""Properties of the environment that config checks use."""

import dataclasses


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """Properties of the environment; None where unknown."""

    num_players: int | None = None
    """1 or 2."""
    return_bounds: tuple[float, float] | None = None
    """Lowest and highest undiscounted return in training units, that is with `env.reward_scale`."""
    max_episode_steps: int | None = None
    """Upper bound on the length of an episode."""
    turn_order: str | None = None
    """`single`, `alternating` or `repeated`."""
    has_action_rows: bool | None = None
    """Whether actions are continuous or multi-discrete vectors; see `ActionSpec`."""
