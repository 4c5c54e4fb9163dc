"""The environment interface: a batch of `B` games that are stepped with one call.

Shapes: `B` games, `A` actions, `*F` shape of one frame (`EnvSpec.frame_shape`).
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from math import prod
from typing import Any, Protocol, runtime_checkable

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import PLAIN, ActionArray, ActionSpec
from muzero.envs.layout import FrameLayout
from muzero.envs.symmetry import Symmetries
from muzero.layouts.base import BaseLayout

FloatArray = npt.NDArray[np.float32]
IntArray = npt.NDArray[np.int32]
BoolArray = npt.NDArray[np.bool_]
InfoShapes = tuple[tuple[str, tuple[int, ...]], ...]
OWNERSHIP = "muzero/ownership"
"""The entry of `EnvSpec.info_shapes` that holds who owns each point when the game ends."""
IS_ALLOWED = "is_allowed"
"""Log record attribute that marks a warning about something the user's settings allow."""

MOST_ACTIONS = 2**20
"""Maximum policy size. At this size the last layer takes 1 GB and a stored position 4 MB."""
MOST_FRAME_VALUES = {1: 2**21, 2: 2**18}
"""Maximum size of a new run's frames, by the number of players. The probe of a two-player game
keeps thousands of positions.
"""
MOST_VALUES_TIMES_ACTIONS = 2**29
"""Maximum product of a frame's size and the number of actions in a new run."""


def check_size(name: str, size: int, num_actions: int = 1, num_players: int = 1) -> None:
    """Raises ValueError if a task whose frames have `size` values is too large to train on."""
    if size > (most := MOST_FRAME_VALUES[num_players]):
        raise ValueError(
            f"{name}: a frame has {size:,} values, but the limit is {most:,}"
            f"{' for two players' * (num_players == 2)}; use a smaller board or fewer planes, "
            "or shrink an image with gymnasium.wrappers.ResizeObservation"
        )
    # `EnvSpec` has better advice for too many actions.
    if num_actions <= MOST_ACTIONS and size * num_actions > MOST_VALUES_TIMES_ACTIONS:
        raise ValueError(
            f"{name}: a frame has {size:,} values and there are {num_actions:,} actions, but the "
            f"limit for their product is {MOST_VALUES_TIMES_ACTIONS:,}; use a smaller board, or "
            "split an action into several moves"
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class EnvSpec:
    """Static description of an environment, as the rest of the trainer needs it."""

    name: str
    """Used in run directory names and messages."""
    frame_shape: tuple[int, ...]
    """Shape of one frame: `(features,)` or `(channels, height, width)`."""
    frame_dtype: np.dtype[Any]
    """Data type of a frame: uint8 (images, boards), bool or float32."""
    observation_scale: float = 1.0
    """Factor applied to frames before the network; 1/255 for uint8 images."""
    layout: FrameLayout | None = None
    """The named parts of a flat frame; None if observations are not structured."""
    num_stacked_frames: int = 1
    """Number of most recent frames in one observation; see `observation_shape`."""
    num_actions: int
    """Size of the action axis of masks and policies, including illegal actions.

    For multi-discrete and continuous actions it equals `ActionSpec.num_parameters`.
    """
    actions: ActionSpec = PLAIN
    """The action type: an integer below `num_actions`, or a vector."""
    action_factors: tuple[int, ...] = ()
    """Sizes of the choices that a discrete action is composed of; empty if it is not factored.

    Networks use them to share what they learn about a choice. The action index is read in mixed
    radix, with the first factor most significant.
    """
    chance_channels: tuple[int, ...] = ()
    """Indices on a frame's first axis that show only the latest chance outcome; may be empty.

    If there are any, the chance code encoder sees only these.
    """
    chance_factors: tuple[int, ...] = ()
    """Sizes of the one-hot groups that the flattened `chance_channels` consist of; may be empty."""
    num_players: int = 1
    """1 or 2; two players are zero-sum."""
    num_seats: int = 0
    """Players of a game with `env.seats`, each of which counts as a single player; otherwise 0."""
    turn_order: str = "single"
    """`single` (one player), `alternating` (strictly), or `repeated` (a player may move twice)."""
    return_bounds: tuple[float, float] | None = None
    """Lowest and highest undiscounted episode return for one player; None if unknown."""
    max_episode_steps: int | None = None
    """Upper bound on the episode length in steps; None if unknown."""
    info_shapes: InfoShapes = ()
    """Key and shape of each `info` entry that is stored as a target (`env.info_keys`)."""
    is_batched: bool = field(default=False, compare=False)
    """Whether a batched simulator plays the games, which cannot be restored or copied."""
    symmetries: Symmetries | None = field(default=None, compare=False)
    """Board symmetries that leave the game unchanged; None if none are known."""
    state_layout: BaseLayout | None = field(default=None, compare=False)
    """How `algorithm=muzero` reads a frame, as a new run found it and saved it; None without."""
    notes: tuple[str, ...] = field(default=(), compare=False)
    """Non-obvious decisions about how the environment is interpreted, for the user to check."""
    warnings: tuple[str, ...] = field(default=(), compare=False)
    """Reasons why a saved agent may play worse than before, such as environment changes."""

    def __post_init__(self) -> None:
        """Raises ValueError for too many actions, or inconsistent action or chance fields."""
        if self.num_actions > MOST_ACTIONS:
            raise ValueError(
                f"{self.name}: the policy would need {self.num_actions:,} outputs, but the limit "
                f"is {MOST_ACTIONS:,}; split the action into smaller choices (MultiDiscrete), "
                "or use a continuous action if it is a quantity (Box)"
            )
        if self.actions.is_row and self.actions.num_parameters != self.num_actions:
            raise ValueError(
                f"{self.name}: num_actions is {self.num_actions}, and a policy over "
                f"{self.actions} has {self.actions.num_parameters} numbers"
            )
        if self.action_factors and prod(self.action_factors) != self.num_actions:
            raise ValueError(
                f"{self.name}: action_factors={self.action_factors} make "
                f"{prod(self.action_factors)} actions, and num_actions is {self.num_actions}; "
                "their product must be that, or leave them empty"
            )
        chance = self.chance_channels
        if len(set(chance)) < len(chance) or not set(chance) <= set(range(self.frame_shape[0])):
            raise ValueError(
                f"{self.name}: chance_channels={chance} must be distinct indices on a frame's "
                f"first axis, 0 to {self.frame_shape[0] - 1}"
            )

    @property
    def observation_shape(self) -> tuple[int, ...]:
        """Shape of an observation: frames concatenated along the first axis, oldest first."""
        return (self.frame_shape[0] * self.num_stacked_frames, *self.frame_shape[1:])

    @property
    def info_size(self) -> int:
        """Total number of values in the stored `info` entries of one step."""
        return sum(prod(shape) for _, shape in self.info_shapes)

    @property
    def newest_chance_channels(self) -> tuple[int, ...]:
        """`chance_channels` of the newest frame of a stacked observation."""
        oldest = self.frame_shape[0] * (self.num_stacked_frames - 1)
        return tuple(oldest + channel for channel in self.chance_channels)


@dataclass(frozen=True, slots=True, kw_only=True)
class TimeStep:
    """A batch after a step or a reset. Games whose episode ended have already been reset.

    `frame`, `legal` and `to_play` describe the position to be played next. `reward`, `terminated`,
    `truncated`, `score`, `info` and `final_*` describe the move just made. The caller owns the
    arrays: an environment never writes to an array it has returned.
    """

    frame: npt.NDArray[Any]
    """`[B, *F]` newest frame."""
    legal: BoolArray
    """`[B, A]` legal action mask; each game has at least one legal action."""
    to_play: IntArray
    """`[B]` player to move, 0 or 1; with `env.seats`, the seat."""
    reward: FloatArray
    """`[B]` reward of the last move, for the player who made it; 0 after a reset."""
    score: FloatArray
    """`[B]` raw reward of the last move (not scaled or clipped), for the player who made it."""
    terminated: BoolArray
    """`[B]` whether the move terminated the episode; the following state has value 0."""
    truncated: BoolArray
    """`[B]` whether the episode was truncated after the move; never set with `terminated`.

    The value of the following state is bootstrapped.
    """
    idle: BoolArray | None = None
    """`[B]` games that wait for a batched simulator to reset them; None if none does.

    Their next move belongs to no episode. It is reported as truncated, with reward 0.
    """
    final_frame: npt.NDArray[Any] | None = None
    """`[B, *F]` last frame of a truncated episode; valid only where `truncated`. None if none is.

    With seats it is `[B, EnvSpec.num_seats, *F]`, and zeros where a seat has none.
    """
    final_to_play: IntArray | None = None
    """`[B]` player to move at `final_frame`; valid under the same conditions."""
    final_legal: BoolArray | None = None
    """`[B, A]` legal actions at `final_frame`, likewise. None, or all False, if unknown."""
    info: FloatArray | None = None
    """`[B, EnvSpec.info_size]` flattened `info` entries of the last move; NaN where unknown.

    None after a reset, and if no entries are stored.
    """
    seat_rewards: FloatArray | None = None
    """`[B, EnvSpec.num_seats]` every seat's reward; None after a reset, and without seats."""
    seat_ends: npt.NDArray[np.int8] | None = None
    """Likewise, whether and how the move ended each seat's episode; see `envs/seats.py`."""

    @property
    def playing(self) -> BoolArray:
        """`[B]` games whose next move belongs to an episode."""
        return np.ones(len(self.frame), np.bool_) if self.idle is None else ~self.idle

    @classmethod
    def standing(cls, frame: npt.NDArray[Any], legal: BoolArray, to_play: IntArray) -> "TimeStep":
        """Returns a time step with copies of these positions, zero reward and no end flags."""
        num_rows = len(frame)
        return cls(
            frame=frame.copy(),
            legal=legal.copy(),
            to_play=to_play.copy(),
            reward=np.zeros(num_rows, np.float32),
            score=np.zeros(num_rows, np.float32),
            terminated=np.zeros(num_rows, np.bool_),
            truncated=np.zeros(num_rows, np.bool_),
        )


class BatchedEnv(Protocol):
    """`B` games that are stepped in lockstep.

    The randomness of game `i` depends only on the seed of `reset` and on `i`. Games therefore never
    influence each other, and the same seed and actions reproduce the same games. A batched
    simulator (`EnvSpec.is_batched`) promises only the latter, and its `restore` raises ValueError.
    """

    spec: EnvSpec
    batch_size: int

    def reset(self, seed: int) -> TimeStep:
        """Starts a new episode in every game."""
        ...

    def step(self, actions: ActionArray) -> TimeStep:
        """Plays legal `actions` (`[B]` or `[B, D]`) and resets the games whose episode ended."""
        ...

    def state(self) -> dict[str, Any]:
        """Returns a JSON-serializable state (actions and seeds) from which `restore` is exact."""
        ...

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Restores `state` and returns the current positions, with zero reward and no end flags."""
        ...

    def close(self) -> None:
        """Releases the environment's resources."""
        ...


@runtime_checkable
class SolvableEnv(Protocol):
    """A batch whose games may report success."""

    def successes(self) -> Sequence[float]:
        """Returns `[B]` whether each episode that has just ended was solved; NaN if unknown."""
        ...


@runtime_checkable
class PausableEnv(Protocol):
    """A `BatchedEnv` whose steps are expensive enough to skip the games that are not needed."""

    def pause_games(self, rows: BoolArray) -> None:
        """Allows `step` to skip the games where `rows[B]` is set, until `reset` or `restore`.

        Their results and the environment's `state` are then meaningless.
        """
        ...
