"""The moves of 2048 on arrays, for searches that need only the afterstates of the root.

A copy of an OpenSpiel state includes its history, so it costs more than the network's evaluation.
"""

import numpy as np
import numpy.typing as npt

from mcts.jit import kernel

SIDE = 4
_CELLS = np.arange(SIDE * SIDE).reshape(SIDE, SIDE)
_LINES = np.array([_CELLS.T, _CELLS[:, ::-1], _CELLS[::-1].T, _CELLS])
"""For up, right, down and left: the cells of each line, from the edge that tiles move to."""


def slide(
    tiles: npt.NDArray[np.float32], actions: npt.NDArray[np.int64]
) -> tuple[npt.NDArray[np.float32], npt.NDArray[np.float32]]:
    """Returns the tiles `[B, 16]` after `actions` `[B]`, and the `[B]` sums of the merged tiles."""
    moved, rewards = np.zeros_like(tiles), np.zeros(len(tiles), np.float32)
    _slide(tiles, actions, _LINES, moved, rewards)
    return moved, rewards


@kernel
def _slide(tiles, actions, lines, moved, rewards):  # type: ignore[no-untyped-def]
    for row in range(len(tiles)):
        for line in range(SIDE):
            cells = lines[actions[row], line]
            count, mergeable = 0, 0.0
            for cell in cells:
                tile = tiles[row, cell]
                if tile == 0:
                    continue
                if tile == mergeable:
                    moved[row, cells[count - 1]] = 2 * tile
                    rewards[row] += 2 * tile
                    mergeable = 0.0
                else:
                    moved[row, cells[count]] = mergeable = tile
                    count += 1
