"""Finds the cells of a frame, the codes that they show, and the actions that are played on them.

Shapes: `T` frames, `C` channels, `H, W` grid size, `A` actions.
"""

from math import prod

import numpy as np
import numpy.typing as npt

from muzero.envs.layout import MAX_SIDE, FrameLayout, array_sides
from muzero.envs.symmetry import IndexArray

FloatArray = npt.NDArray[np.floating]

MAX_OPTIONS = 16
"""Most actions per cell."""
LOCAL_EFFECT = 0.2
"""Actions are played on cells if they change theirs more often than others, by this fraction."""


def grid_channels(frame_shape: tuple[int, ...], layout: FrameLayout | None) -> IndexArray | None:
    """Returns the indices `[C, H, W]` of a frame's grid among its numbers; None if it has none.

    Parts with the height and width of the largest one are further channels.
    """
    shapes = [frame_shape] if layout is None else [part.shape for part in layout.parts]
    size = array_sides(frame_shape, layout)
    if not size or max(size) > MAX_SIDE:
        return None
    ends = np.cumsum([prod(shape) for shape in shapes])
    parts = zip(shapes, ends, strict=True)
    indices = [np.arange(end - prod(shape), end) for shape, end in parts if shape[-2:] == size]
    return np.concatenate(indices).reshape(-1, *size)


def code_intervals(numbers: FloatArray, levels: FloatArray) -> list[tuple[float, float]]:
    """Returns the numbers that are nearest to each level, except to the most common one."""
    middles = (levels[1:] + levels[:-1]) / 2.0
    common = np.bincount(np.searchsorted(middles, numbers.ravel())).argmax()
    bounds = [-np.inf, *middles.tolist(), np.inf]
    return [(bounds[i], bounds[i + 1]) for i in range(len(levels)) if i != common]


def action_layout(
    changed: npt.NDArray[np.bool_], action: IndexArray, num_actions: int
) -> tuple[IndexArray, IndexArray]:
    """Returns the cells and options `[A]` that best explain the `changed` cells `[T, H, W]`."""
    size, index = changed[0].size, np.arange(num_actions)
    best, most, count = (np.full(num_actions, size), index), LOCAL_EFFECT, num_actions // size
    if not 1 <= count <= MAX_OPTIONS:
        return best
    flat, order = changed.reshape(len(changed), size), np.arange(size).reshape(changed.shape[1:])
    is_placed, is_effective = index < count * size, flat.any(1)
    for cell_of in (order.ravel(), order.T.ravel()):
        for option, place in (np.divmod(index, size), np.divmod(index, count)[::-1]):
            cells = np.where(is_placed, cell_of[place % size], size)
            used = is_placed[action] & is_effective
            effect = flat[used, cells[action[used]]].mean() - flat[used].mean() if used.any() else 0
            if effect > most:
                best, most = (
                    (cells, np.where(is_placed, option, index - count * (size - 1))),
                    effect,
                )
    return best
