"""Warns of observations that a description from random play cannot represent.

Shapes: `B` observations, `V` numbers in a frame, `N` cells, `P` planes.
"""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from math import prod
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import EnvSpec
from muzero.envs.layout import frame_values
from muzero.envs.task.board import Board
from muzero.envs.task.counts import TOLERANCE, Counts
from muzero.envs.task.grid import Grid
from muzero.envs.task.table import Table
from muzero.envs.task.tiles import TiledGrid

logger = logging.getLogger(__name__)

Values = npt.NDArray[Any]
MAX_WARNINGS = 8


@contextmanager
def deferred_warnings() -> Iterator[list[str]]:
    """Collects this module's warnings instead of logging them, for a worker to send to its run."""
    messages: list[str] = []

    def collect(record: logging.LogRecord) -> bool:
        messages.append(record.getMessage())
        return False

    logger.addFilter(collect)
    try:
        yield messages
    finally:
        logger.removeFilter(collect)


class Fault(NamedTuple):
    """A number of a frame that is not represented."""

    entry: int
    """Its index. In an image, it is that of the cell."""
    problem: str
    """Continues a sentence whose subject is the number."""


class ConversionCheck:
    """Checks the observations of training or play, and warns once for each part.

    Args:
        has_learned_model: Whether the search predicts states, which rounds flags and counts.
    """

    def __init__(self, spec: EnvSpec, *, has_learned_model: bool) -> None:
        self._spec = spec
        self._reported: set[str] = set()
        self._find: Callable[[Values], Iterator[Fault]] | None = None
        if isinstance(spec.grid, TiledGrid):
            self._find = _MergedTiles(spec.grid)
        elif spec.grid is not None:
            self._find = _MergedValues(spec.grid)
        elif spec.counts is not None and (has_learned_model or spec.counts.is_one_hot):
            self._find = partial(_invalid_counts, spec.counts, spec.observation_scale)
        elif spec.table is not None and has_learned_model:
            self._find = partial(_invalid_flags, spec.table)
        elif spec.board is not None and has_learned_model:
            self._find = partial(_invalid_bits, _raw_bits(spec.board), spec.observation_scale)

    def __call__(self, observation: Values) -> None:
        """Checks the newest frames of `B` observations."""
        spec = self._spec
        if self._find is None or len(self._reported) >= MAX_WARNINGS:
            return
        frames = observation[:, -spec.frame_shape[0] :]
        values = frame_values(spec.layout, frames).reshape(len(frames), -1)
        for fault in self._find(values):
            part, position = self._name(fault.entry)
            if part not in self._reported:
                self._reported.add(part)
                logger.warning(
                    "%s: %s%s %s. If the difference matters, let random play show such values "
                    "from the start, give each its own binary plane or entry, or use algorithm=%s",
                    spec.name,
                    part,
                    position,
                    fault.problem,
                    "action_values" if spec.num_players == 1 else "latent",
                )

    def _name(self, entry: int) -> tuple[str, str]:
        """Returns the part or channel of a number, and its position in that."""
        spec = self._spec
        if isinstance(spec.grid, TiledGrid):
            return "the image", f" in cell {list(divmod(entry, spec.grid.width))}"
        name = "the observation"
        shape = spec.frame_shape
        for part in spec.layout.parts if spec.layout else ():
            name = f"the observation's part {part.name!r}"
            shape = part.shape
            if entry < prod(shape):
                break
            entry -= prod(shape)
        index = [int(each) for each in np.unravel_index(entry, shape)]
        if len(shape) == 3 and shape[0] > 1:
            name = f"channel {index[0]} of {name}"
        return name, f" at {index[-2:]}"


class _MergedValues:
    """Finds two values of a grid's channel or feature that get the same bits."""

    def __init__(self, grid: Grid) -> None:
        size = grid.size - grid.num_features
        planes = grid.entries[:size].reshape(-1, grid.num_planes)
        # The numbers of a channel form one group, which is named by its first cell.
        first_entry = np.arange(grid.entries.max() + 1)
        first_entry[planes] = planes[0]
        firsts, self._groups = np.unique(first_entry, return_inverse=True)
        self._bounds = [np.unique(grid.intervals[:, grid.entries == each]) for each in firsts]
        self._values: dict[tuple[int, int], float] = {}
        """The first value that was seen in each interval of each group."""
        self._is_open = np.ones(len(first_entry), np.bool_)
        """`[V]` whether the group has had no fault."""
        self._known = np.full((1, len(first_entry)), np.nan, np.float32)
        """`[k, V]` the values that need no further check, padded with NaN."""

    def __call__(self, values: Values) -> Iterator[Fault]:
        values = values.astype(np.float32, copy=False)
        is_new = self._is_open & (values[:, None] != self._known).all(1)
        while is_new.any():
            row, entry = divmod(int(is_new.argmax()), values.shape[1])
            value = values[row, entry]
            group = self._groups[entry]
            is_member = self._groups == group
            interval = int(np.searchsorted(self._bounds[group], value))
            first = self._values.setdefault((group, interval), value)
            if first == value:
                self._add_known(value, entry, is_member)
            else:
                self._is_open[is_member] = False
                problem = (
                    f"takes the values {first:.7g} and {value:.7g} (after scaling), which get the "
                    "same bits, so the agent cannot distinguish them"
                )
                yield Fault(entry, problem)
            is_new &= self._is_open & ~(is_member & (values == value))

    def _add_known(self, value: float, entry: int, is_member: npt.NDArray[np.bool_]) -> None:
        count = np.count_nonzero(~np.isnan(self._known[:, entry]))
        if count == len(self._known):
            self._known = np.pad(self._known, ((0, 1), (0, 0)), constant_values=np.nan)
        self._known[count, is_member] = value


class _MergedTiles:
    """Finds two different tiles that get the same bits."""

    def __init__(self, grid: TiledGrid) -> None:
        self._grid = grid
        self._known = {tile.tobytes() for tile in grid.tiles}
        self._new_codes: set[bytes] = set()
        self._has_failed = False

    def __call__(self, values: Values) -> Iterator[Fault]:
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
                    yield Fault(cell, problem)
                    return
                self._known.add(tile)
                self._new_codes.add(bits.tobytes())


def _invalid_flags(table: Table, values: Values) -> Iterator[Fault]:
    columns, features = np.split(table.is_flag, [table.num_columns])
    flags = np.flatnonzero(np.append(np.tile(columns, table.num_rows), features))
    center, spread = table.scaling[:, flags]
    entries = table.entries[flags]
    return _third_values((values[:, entries] - center) / spread, entries)


def _raw_bits(board: Board) -> Values:
    """Returns the entries of the planes that are binary only as far as random games have shown."""
    return board.entries[0, board.is_binary & np.isnan(board.levels[0]).all(1)].ravel()


def _invalid_bits(entries: Values, scale: float, values: Values) -> Iterator[Fault]:
    return _third_values(values[:, entries] * np.float32(scale), entries)


def _third_values(bits: Values, entries: Values) -> Iterator[Fault]:
    is_invalid = np.abs(bits * (1.0 - bits)) > TOLERANCE
    for entry in entries[is_invalid.any(0)].tolist():
        problem = "was binary in random play, but takes a third value that the model cannot predict"
        yield Fault(entry, problem)


def _invalid_counts(counts: Counts, scale: float, values: Values) -> Iterator[Fault]:
    numbers = values[:, :-1] * scale
    if counts.is_one_hot:
        groups = numbers.reshape(len(numbers), len(counts.lowest), -1)
        error = np.abs(groups.max(2) - 1.0) + np.abs(np.abs(groups).sum(2) - 1.0)
        entries = np.flatnonzero((error > TOLERANCE).any(0)) * groups.shape[2]
        problem = "begins a group that is read as one number, but is no longer one-hot"
    else:
        scaled = numbers * counts.factors
        entries = np.flatnonzero((np.abs(scaled - np.rint(scaled)) > TOLERANCE).any(0))
        problem = "was a count in random play, but takes a fraction that the model cannot predict"
    for entry in entries.tolist():
        yield Fault(entry, problem)
