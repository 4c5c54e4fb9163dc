"""What a rotation or reflection of a board may do to the numbers of a frame.

Shapes: `F` numbers of a frame, `N = H W` squares.
"""

from collections.abc import Iterator
from itertools import combinations
from typing import NamedTuple

import numpy as np

from muzero.envs.base import FloatArray
from muzero.envs.symmetry import IndexArray
from muzero.layouts.board.effects import Effect
from muzero.layouts.board.planes import Planes

MAX_SWAPPED_CHANNELS = 6
"""With more channels, no pair of them is tried as horizontal and vertical edges."""


class Transform(NamedTuple):
    """An optional reflection of the columns, followed by quarter turns."""

    reflects: bool
    turns: int

    @classmethod
    def all_of(cls, planes: Planes) -> list["Transform"]:
        """Returns those that fit a board, in the order of `dihedral`."""
        turns = range(4) if planes.height == planes.width else (0, 2)
        return [cls(reflects, each) for reflects in (False, True) for each in turns]

    def apply(self, board: IndexArray) -> IndexArray:
        """Transforms an array with two axes."""
        return np.rot90(board[:, ::-1] if self.reflects else board, self.turns)

    def then(self, other: "Transform") -> "Transform":
        """Returns the transform that applies this one first."""
        turns = other.turns + (-self.turns if other.reflects else self.turns)
        return Transform(self.reflects != other.reflects, turns % 4)

    def of_effect(self, effect: Effect) -> Effect:
        """Transforms an effect that is relative to a square."""
        changes = [(x, r, -c if self.reflects else c, is_empty) for x, r, c, is_empty in effect]
        for _ in range(self.turns):
            changes = [(x, -c, r, is_empty) for x, r, c, is_empty in changes]
        return frozenset(changes)


def entry_maps(
    transform: Transform, planes: Planes, frames: FloatArray
) -> Iterator[tuple[IndexArray, bool]]:
    """Yields the index `[F]` that each number may come from, and whether squares move as wholes.

    They do not if an array holds edges. It is then transformed in its own shape, and a quarter
    turn swaps it with the array of the other direction.
    """
    size = frames.shape[1]
    channels = planes.entries[np.unique(planes.channels)].reshape(-1, planes.height, planes.width)
    boards = [each for each in channels if (each != each[0, 0]).any()]
    is_zero = np.append(~frames.any(0), True)
    tried = set()
    for is_padding in (np.arange(size + 1) == size, is_zero):
        arrays = [_trimmed(each, is_padding) for each in boards]
        for targets in _targets(arrays, transform):
            entries = np.arange(size)
            for array, target in zip(arrays, targets, strict=True):
                entries[arrays[target]] = transform.apply(array)
            if entries.tobytes() not in tried:
                tried.add(entries.tobytes())
                is_whole = all(each.shape == channels.shape[1:] for each in arrays)
                yield entries, is_whole and targets == sorted(targets)


def _trimmed(board: IndexArray, is_padding: np.ndarray) -> IndexArray:
    rows = len(board) - is_padding[board[-1]].all()
    columns = board.shape[1] - is_padding[board[:, -1]].all()
    return board[:rows, :columns]


def _targets(arrays: list[IndexArray], transform: Transform) -> Iterator[list[int]]:
    """Yields the ways to give each transformed array the place of one that has its shape."""
    targets = list(range(len(arrays)))
    if transform.turns % 2 == 0:
        yield targets
        return
    for shape in {each.shape for each in arrays}:
        sources = [index for index, each in enumerate(arrays) if each.shape == shape]
        turned = [index for index, each in enumerate(arrays) if each.shape == shape[::-1]]
        if len(sources) != len(turned):
            return
        for source, target in zip(sources, turned, strict=True):
            targets[source] = target
    yield targets

    squares = [index for index, target in enumerate(targets) if index == target]
    for first, second in combinations(squares if len(arrays) <= MAX_SWAPPED_CHANNELS else (), 2):
        if arrays[first].shape == arrays[second].shape:
            swapped = targets.copy()
            swapped[first] = second
            swapped[second] = first
            yield swapped
