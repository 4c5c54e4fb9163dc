"""Measures how often the objects of a grid move or stay for reasons that the frame does not show.

Shapes: `T` moves, `H, W` grid size, `P` planes, `S` bits of a state.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from muzero.envs.base import BoolArray
from muzero.envs.symmetry import IndexArray

if TYPE_CHECKING:
    from muzero.layouts.grid.layout import Grid

MIN_EXPLAINED = 10
"""Surprises that must have recurred exactly before all of them are ascribed to distant cells."""


def surprise_rate(grid: Grid, before: BoolArray, action: IndexArray, after: BoolArray) -> float:
    """Returns the fraction of the moves, between the states `[T, S]`, that hold a surprise.

    An object is a surprise if it leaves its cell although it stayed the last time that it had the
    same cell, neighbors, row, column, features and action, or the other way round. Arrivals do not
    count: they may come from afar, and the model samples new objects well.

    The rate is 0 if whole states predict those moves, as with the distant discs of Hanoi.
    """
    shape, size = (-1, grid.height, grid.width, grid.num_planes), grid.size - grid.num_features
    planes = before[:, :size].reshape(shape)
    leaves = planes & ~after[:, :size].reshape(shape)
    windows = sliding_window_view(np.pad(planes, [(0, 0), (1, 1), (1, 1), (0, 0)]), (3, 3), (1, 2))
    # Objects that never move, such as walls, cannot surprise.
    is_movable = (planes & leaves.any((0, 1, 2))).any(3)
    last: dict[tuple[object, ...], bytes] = {}
    is_surprising = np.zeros(len(action), np.bool_)
    for move, y, x in np.argwhere(is_movable).tolist():
        seen = windows[move, y, x], planes[move, y], planes[move, :, x], before[move, size:]
        key = y, x, int(action[move]), *(each.tobytes() for each in seen)
        outcome = leaves[move, y, x].tobytes()
        is_surprising[move] |= last.get(key, outcome) != outcome
        last[key] = outcome
    return (
        0.0 if _are_explained(is_surprising, before, action, after) else float(is_surprising.mean())
    )


def _are_explained(
    is_surprising: BoolArray, before: BoolArray, action: IndexArray, after: BoolArray
) -> bool:
    """Returns whether repeated moves always had the same outcome, and include enough surprises."""
    outcomes: dict[tuple[bytes, int], bytes] = {}
    num_explained = 0
    for move in range(len(action)):
        key = before[move].tobytes(), int(action[move])
        num_explained += bool(is_surprising[move]) and key in outcomes
        if outcomes.setdefault(key, after[move].tobytes()) != after[move].tobytes():
            return False
    return num_explained >= MIN_EXPLAINED
