"""Converts between a game's action numbers and the network's, where the two differ.

With `env.encoding=mover_view`, player 1 sees the board mirrored, so its actions are renumbered to
match. The network's numbers are used by `BatchedEnv`, `GameRules`, the search and the replay
buffer. The game's numbers are used by simulator states and by everything that a user sees.

Shapes: `B` positions, `A` actions.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import IntArray


@dataclass(frozen=True, slots=True)
class Numbering:
    """A renumbering of player 1's actions. It is its own inverse, so it converts both ways."""

    mirror: IntArray | None = None
    """`[A]` the counterpart of each action of player 1; None if no action is renumbered."""

    def actions(self, actions: npt.ArrayLike, players: npt.ArrayLike) -> npt.NDArray[Any]:
        """Converts actions made by `players`. The two arguments broadcast."""
        actions = np.asarray(actions)
        if self.mirror is None:
            return actions
        mirrored = self.mirror[actions].astype(actions.dtype, copy=False)
        return np.where(np.asarray(players) == 1, mirrored, actions)

    def columns(self, values: npt.NDArray[Any], players: npt.ArrayLike) -> npt.NDArray[Any]:
        """Converts masks or statistics `[B, A]` of `players` `[B]`, or `[A]` of one player."""
        if self.mirror is None:
            return values
        return np.where(np.asarray(players)[..., None] == 1, values[..., self.mirror], values)


UNCHANGED = Numbering()
"""The numbering of all games whose action numbers are the network's."""
