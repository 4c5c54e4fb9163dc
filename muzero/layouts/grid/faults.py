"""Finds values and tiles that a grid cannot tell apart. Shapes: `V` numbers in a frame."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from muzero.envs.task.conversion import Fault, Values

if TYPE_CHECKING:
    from muzero.layouts.grid.layout import Grid, TiledGrid

ROUNDING = 1e-6
"""The relative difference up to which two float32 numbers are one value."""


class MergedValues:
    """Finds two values of a grid's channel or feature that get the same bits."""

    def __init__(self, grid: "Grid") -> None:
        size = grid.size - grid.num_features
        planes = grid.entries[:size].reshape(-1, grid.num_planes)
        # The numbers of a channel form one group, which is named by its first cell.
        first_entry = np.arange(grid.entries.max() + 1)
        first_entry[planes] = planes[0]
        self._is_cell = np.isin(np.arange(len(first_entry)), planes)
        firsts, self._groups = np.unique(first_entry, return_inverse=True)
        self._bounds = [np.unique(grid.intervals[:, grid.entries == each]) for each in firsts]
        self._values: dict[tuple[int, int], float] = {}
        """The first value that was seen in each interval of each group."""
        self._is_open = np.ones(len(first_entry), np.bool_)
        """`[V]` whether the group has had no fault."""
        self._known = np.full((1, len(first_entry)), np.nan, np.float32)
        """`[k, V]` the values that need no further check, padded with NaN."""

    def __call__(self, values: Values) -> Iterator[Fault]:
        """Yields the new faults in the numbers `[T, V]` of frames."""
        values = values.astype(np.float32, copy=False)
        is_new = self._is_open & (values[:, None] != self._known).all(1)
        while is_new.any():
            row, entry = divmod(int(is_new.argmax()), values.shape[1])
            value = values[row, entry]
            group = self._groups[entry]
            is_member = self._groups == group
            interval = int(np.searchsorted(self._bounds[group], value))
            first = self._values.setdefault((group, interval), value)
            if abs(first - value) <= ROUNDING * abs(first):
                self._add_known(value, entry, is_member)
            else:
                self._is_open[is_member] = False
                problem = (
                    f"takes the values {first:.7g} and {value:.7g} (after scaling), which get the "
                    "same bits, so the agent cannot distinguish them"
                )
                yield Fault(entry, problem, is_misread=bool(self._is_cell[entry]))
            is_new &= self._is_open & ~(is_member & (values == value))

    def _add_known(self, value: float, entry: int, is_member: npt.NDArray[np.bool_]) -> None:
        count = np.count_nonzero(~np.isnan(self._known[:, entry]))
        if count == len(self._known):
            self._known = np.pad(self._known, ((0, 1), (0, 0)), constant_values=np.nan)
        self._known[count, is_member] = value


class MergedTiles:
    """Finds two different tiles that get the same bits."""

    def __init__(self, grid: "TiledGrid") -> None:
        self._grid = grid
        self._known = {tile.tobytes() for tile in grid.tiles}
        self._new_codes: set[bytes] = set()
        self._has_failed = False

    def __call__(self, values: Values) -> Iterator[Fault]:
        """Yields the new faults in the numbers `[T, V]` of frames."""
        if self._has_failed:
            return
        for image, tiles in zip(values, self._grid.cell_bytes(values), strict=True):
            for tile in sorted(set(tiles) - self._known):
                cell = tiles.index(tile)
                bits = self._grid.bits(image[None]).reshape(len(tiles), -1)[cell]
                is_marked_new = bits[-1]
                if not is_marked_new or bits.tobytes() in self._new_codes:
                    self._has_failed = True
                    problem = (
                        "has a tile that random play never showed. It gets the same bits as "
                        "another tile, so the agent cannot distinguish them"
                    )
                    place = "the image", f" in cell {list(divmod(cell, self._grid.width))}"
                    yield Fault(cell, problem, place, is_misread=True)
                    return
                self._known.add(tile)
                self._new_codes.add(bits.tobytes())
