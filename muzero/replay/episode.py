"""`Segment`: the piece of a trajectory that self-play sends to the replay buffer.

Shapes: `L` positions in a segment, `A` actions, `D` action dimensions, `T` size of a policy target,
`*F` frame shape.
"""

from dataclasses import dataclass, field, fields
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import ActionArray

TURN_TERMINAL, TURN_SAME, TURN_OTHER = 0, 1, -1
AS_POLICY, UNKNOWN = 0.0, -1.0
"""Sentinels in `Segment.behaviour`: sampled from the stored policy; probability unknown."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Segment:
    """Consecutive positions of one episode, with all the context that their targets need.

    Positions `[first, first + count)` can be sampled. Earlier positions provide stacked frames, and
    later ones provide the unroll steps and the bootstrap. Splitting an episode into segments
    therefore changes no target.

    The last position may have no action (`has_action` is False). It is then the final state of a
    truncated episode, and its `root_value` is the bootstrap value.
    """

    frame: npt.NDArray[Any]
    """`[L, *F]` newest frame of each position, stored once."""
    action: ActionArray
    """`[L]` action taken; `[L, D]` if continuous or multi-discrete."""
    reward: npt.NDArray[np.float32]
    """`[L]` reward for that action, from the acting player's point of view."""
    turn: npt.NDArray[np.int8]
    """`[L]` sign of the discount: 0 if terminal, +1 if the same player moves next, else -1."""
    to_play: npt.NDArray[np.int8]
    """`[L]` player to move."""
    legal: npt.NDArray[np.bool_]
    """`[L, A]` legal actions."""
    policy: npt.NDArray[np.float32]
    """`[L, T]` policy target; 0 where there is none.

    For discrete actions, it holds one probability per action. For continuous or multi-discrete
    actions, it holds `K` weights followed by the `K` sampled actions `[K, D]`. With
    `replay.max_policy_actions`, self-play sends it in the stored form of `PolicyFormat`.
    """
    has_policy: npt.NDArray[np.bool_]
    """`[L]` whether `policy` is a target. False after a truncation and for fast searches."""
    root_value: npt.NDArray[np.float32]
    """`[L]` search value for the player to move; the network's value if there was no search."""
    has_action: npt.NDArray[np.bool_]
    """`[L]` False only at the final state of a truncated episode."""
    version: npt.NDArray[np.int32]
    """`[L]` version of the weights that acted."""
    first: int
    """Index of the first position that can be sampled."""
    count: int
    """Number of positions that can be sampled, at least 1."""
    starts_episode: bool
    """Whether position 0 starts its episode. Frame stacks then repeat the first frame."""
    behaviour: npt.NDArray[np.float32] = field(default_factory=lambda: np.zeros(0, np.float32))
    """`[L]` behaviour probability of the action when random moves are mixed into the policy.

    Otherwise `AS_POLICY` (the default) or `UNKNOWN`.
    """
    info: npt.NDArray[np.float32] = field(default_factory=lambda: np.zeros((0, 0), np.float32))
    """`[L, EnvSpec.info_size]` flattened `info` entries returned for the action; NaN if unknown."""

    def __post_init__(self) -> None:
        """Fill in `behaviour` and `info` if they were omitted."""
        if len(self.behaviour) == 0:
            object.__setattr__(self, "behaviour", np.full(len(self.action), AS_POLICY, np.float32))
        if len(self.info) == 0:
            object.__setattr__(self, "info", np.zeros((len(self.action), 0), np.float32))

    def __len__(self) -> int:
        return len(self.action)


SCALARS = ("first", "count", "starts_episode")
"""Fields with one value per segment."""
COLUMNS = tuple(column.name for column in fields(Segment) if column.name not in SCALARS)
"""Fields with one entry per position."""
