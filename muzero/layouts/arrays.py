"""Finds the arrays in the frame of a Gymnasium environment, and arranges them as planes.

Shapes: `V` numbers in a frame, `C` channels, `H, W` rows and columns.
"""

from collections.abc import Iterator, Sequence
from math import prod
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray, FloatArray
from muzero.envs.symmetry import IndexArray

MIN_SIDE = 3
MAX_FLAT_SIDE = 19
MAX_FLAT_PLANES = 16
"""A flat frame that would have more planes than this is probably not a board of that size."""
MAX_VALUES = 16
"""An integer with more possible values is a quantity instead of a code."""
CLEARLY_LESS = 0.7
"""A permutation is used only if it reduces a distance to this fraction."""


class Array(NamedTuple):
    """One part of an observation."""

    entries: IndexArray
    """Its indices among the numbers of a frame: `[C, H, W]`, or `[n]` if it has no two axes."""
    codes: tuple[float, ...] | None
    """The values that its space allows, as a frame shows them; None if they are many."""
    groups: tuple[int, ...] = ()
    """If it stores each value as a one-hot group, the sizes of those, in their stored order."""
    unit: float | None = None
    """The step in a frame between two integers of its space, if all entries have the same one."""
    channels_last: bool | None = None
    """How its three axes are read; None if `env.channels` does not apply to it."""


def arrays_of(config: GymConfig) -> list[Array]:
    """Returns the parts of an observation, without the player to move."""
    from muzero.envs.gym.adapter import make_row  # other environments need no Gymnasium

    with make_row(config) as row:
        converters = row.frames.converters
    arrays = []
    start = 0
    for converter in converters:
        low, high = (each.ravel() * converter.observation_scale for each in converter.bounds)
        first = start
        is_last = converter.channels_last if len(converter.box_shape or ()) == 3 else None
        for _, space in converter.leaves:
            entries = start + _indices(space, converter.shape if converter.box_shape else None)
            own = entries.ravel() - first
            count = _num_codes(space) if converter.normalizer is None else None
            codes = count and tuple(np.linspace(low[own].min(), high[own].max(), count).tolist())
            unit = _unit(space, high[own] - low[own]) if converter.normalizer is None else None
            arrays.append(Array(entries, codes or None, _groups(space), unit, is_last))
            start += entries.size
    return arrays


def _indices(space: Any, frame_shape: tuple[int, ...] | None) -> IndexArray:
    """Numbers the values of a space in their stored order, with any channels first."""
    from gymnasium import spaces

    indices = np.arange(spaces.flatdim(space))
    shape = frame_shape or space.shape
    if isinstance(space, spaces.MultiDiscrete):  # each entry is stored as a one-hot group
        shape = (*shape, -1) if len(shape) == 2 and np.ptp(space.nvec) == 0 else ()
        return indices.reshape(shape).transpose(2, 0, 1) if shape else indices
    if len(shape) == 3 and frame_shape is None and shape[2] < min(shape[:2]):
        return indices.reshape(shape).transpose(2, 0, 1)
    return indices.reshape(-1, *shape[-2:]) if len(shape) > 1 and min(shape[-2:]) > 1 else indices


def _groups(space: Any) -> tuple[int, ...]:
    from gymnasium import spaces

    if isinstance(space, spaces.Discrete):
        return (int(space.n),)
    return tuple(space.nvec.ravel().tolist()) if isinstance(space, spaces.MultiDiscrete) else ()


def _num_codes(space: Any) -> int | None:
    from gymnasium import spaces

    if not isinstance(space, spaces.Box):
        return 2
    if space.dtype.kind == "f":
        return None
    is_uniform = (space.low == space.low.flat[0]).all() and (space.high == space.high.flat[0]).all()
    count = int(space.high.flat[0]) - int(space.low.flat[0]) + 1
    return count if is_uniform and count <= MAX_VALUES else None


def _unit(space: Any, spans: npt.NDArray[np.float64]) -> float | None:
    """Returns `Array.unit`, given the range that each entry of a space has in a frame."""
    from gymnasium import spaces

    if not isinstance(space, spaces.Box) or space.dtype.kind not in "iu":
        return None
    widths = np.unique(space.high.astype(np.float64) - space.low)
    return float(spans[0] / widths[0]) if len(widths) == 1 and widths[0] > 0.0 else None


def aligned(arrays: Sequence[Array], padding: int) -> IndexArray | None:
    """Returns the indices `[C, H, W]` of the largest board and those of nearly its size, or None.

    Arrays of edges or walls have one row or column less. They are filled up with `padding`.
    """
    boards = [each.entries for each in arrays if each.entries.ndim == 3]
    if not boards:
        return None
    largest = np.array(max((each.shape[1:] for each in boards), key=prod))
    boards = [each for each in boards if np.abs(each.shape[1:] - largest).max() <= 1]
    height, width = np.max([each.shape[1:] for each in boards], 0)
    if min(height, width) < MIN_SIDE:
        return None
    margins = [((0, 0), (0, height - each.shape[1]), (0, width - each.shape[2])) for each in boards]
    pairs = zip(boards, margins, strict=True)
    return np.concatenate([np.pad(x, margin, constant_values=padding) for x, margin in pairs])


def folded(vector: IndexArray) -> Iterator[IndexArray]:
    """Yields indices `[C, H, W]` for each way in which a vector can begin or end with boards."""
    sides = range(MAX_FLAT_SIDE, MIN_SIDE - 1, -1)
    shapes = [(side, side) for side in sides]
    shapes += [
        (h, w) for h in sides for w in sides if 0 < abs(h - w) <= 2 and len(vector) % (h * w) == 0
    ]
    for height, width in shapes:
        count, rest = divmod(len(vector), height * width)
        if count == 0 or 2 * rest > height * width or count + rest > MAX_FLAT_PLANES:
            continue
        for board in [vector[: len(vector) - rest], vector[rest:]][: 1 + bool(rest)]:
            yield board.reshape(count, height, width)
            if count > 1:
                yield board.reshape(height, width, count).transpose(2, 0, 1)


def keeps_values(channels: IndexArray, arrays: Sequence[Array]) -> bool:
    """Returns whether `channels` `[C, H, W]` leave each one-hot value of `arrays` whole.

    Such a value is what one square holds, or the square on which one piece stands. Spread in any
    other way, its codes would pass for neighboring squares.
    """
    flat = channels.reshape(len(channels), -1)
    board = flat[(flat != flat[:, :1]).any(1)]
    for array in (each for each in arrays if each.groups):
        for group in np.split(np.sort(array.entries, None), np.cumsum(array.groups)[:-1]):
            planes, squares = np.nonzero(np.isin(board, group))
            is_content = len(squares) == len(group) and np.ptp(squares) == 0
            is_place = len(squares) == board.shape[1] and np.ptp(planes) == 0
            if len(squares) and not (is_content or is_place):
                return False
    return True


def paired(distances: FloatArray, can_swap: BoolArray) -> IndexArray:
    """Greedily swaps pairs of planes that are closer to each other than to themselves."""
    own = distances.diagonal()
    kept, swapped = own[:, None] + own, distances + distances.T
    gains = np.where(can_swap & (swapped < CLEARLY_LESS * kept), kept - swapped, 0.0)
    pairs = np.arange(len(own))
    while gains.max() > 0.0:
        pair = list(np.unravel_index(gains.argmax(), gains.shape))
        pairs[pair] = pair[::-1]
        gains[pair] = gains[:, pair] = 0.0
    return pairs
