"""The layout of a single-player task whose observation has a row for each entity.

Shapes: `T` frames, `V` numbers in a frame, `N` rows, `F` columns, `G` features that belong to no
row, `M` matrices, `A` actions. A state is `[N F + G + M N N]`, in that order, and standardized.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import product
from math import prod
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.config.environments import GymConfig
from muzero.envs.base import EnvSpec
from muzero.envs.layout import FrameLayout, frame_values
from muzero.envs.registry import make_spec
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.conversion import third_values
from muzero.envs.task.detection import NO_STEPS
from muzero.envs.task.random_play import NUM_MOVES
from muzero.layouts.base import Defaults, Layout, Match, Model
from muzero.layouts.grid.cells import LOCAL_EFFECT, MAX_OPTIONS, FloatArray
from muzero.layouts.registry import register_layout

if TYPE_CHECKING:
    from muzero.config.environments import EnvConfig
    from muzero.config.schema import Config
    from muzero.envs.task.description import TaskDescription
    from muzero.envs.task.detection import Sample
    from muzero.layouts.base import Array, Command, FaultFinder
    from muzero.network.base import MuZeroNetwork, NetworkSpec
    from muzero.network.support import Support

Shape = tuple[int, ...]
ROWS, TRANSPOSED, MATRIX, FEATURES = "rows", "transposed", "matrix", "features"
"""The roles of an observation's parts: `[N]` or `[N, k]`, `[k, N]`, `[N, N]`, and any other."""
MIN_ROWS, MAX_ROWS = 3, 256
MAX_NUMBERS = 24_576
"""Enough for 100 rows with two matrices. The least replay capacity then takes about 1 GB."""
MAX_OTHER_ACTIONS = 8
"""Most actions that belong to no row."""
DECLARABLE = {"num_rows": int, "first_action": int, "is_row_major": bool}
"""The entries of a table that an environment declares."""


class Parts(NamedTuple):
    """Where the numbers of a table are in a frame."""

    rows: IndexArray
    """`[N, F]`."""
    features: IndexArray
    """`[G]`."""
    matrices: IndexArray
    """`[M, N, N]`."""


@register_layout
@dataclass(frozen=True, eq=False, kw_only=True)
class Table(Layout):
    """How to read a frame as a table, and which row each action picks."""

    name = "table"
    model = Model("TableNetwork", "table", reads_parts=True)
    defaults = Defaults(blocks=("table",), candidates=(2, 4), holds_actions=False)
    fits_any_size = True
    declarable = "table"

    num_rows: int
    shapes: Sequence[Sequence[int]]
    roles: Sequence[str]
    """Of each part of the observation."""
    num_actions: int
    options_per_row: int
    first_action: int
    """The first action that has a row."""
    is_row_major: bool
    """Whether the options of one row have consecutive numbers."""
    center: FloatArray
    """`[F + G + M]`. A flag's is its lower value."""
    spread: FloatArray
    """`[F + G + M]` the standard deviation, or the difference between a flag's two values."""
    is_flag: npt.NDArray[np.bool_]
    """`[F + G]` whether random play showed exactly two values."""
    units: FloatArray | None = None
    """`[2, F + G + M]` the offset and divisor from an observation to a frame; see `resized`."""

    @cached_property
    def parts(self) -> Parts:
        """The indices of the table's numbers."""
        return _parts(self.shapes, self.roles, self.num_rows)

    @cached_property
    def entries(self) -> IndexArray:
        """`[S]` the number in the frame that each entry of a state reads."""
        return np.concatenate([each.ravel() for each in self.parts])

    @cached_property
    def scaling(self) -> FloatArray:
        """`[2, S]` the center and the spread of each entry of a state."""
        num_columns, num_features = self.num_columns, self.num_features
        rows, features, matrices = np.split(
            np.stack([self.center, self.spread]), [num_columns, num_columns + num_features], 1
        )
        each = np.tile(rows, self.num_rows), features, matrices.repeat(self.num_rows**2, 1)
        return np.concatenate(each, 1, dtype=np.float32)

    @property
    def size(self) -> int:
        """`S`."""
        return len(self.entries)

    @property
    def num_columns(self) -> int:
        """`F`."""
        return int(self.parts.rows.shape[1])

    @property
    def num_features(self) -> int:
        """`G`."""
        return len(self.parts.features)

    @property
    def num_matrices(self) -> int:
        """`M`."""
        return len(self.parts.matrices)

    @property
    def num_options(self) -> int:
        """The number of options of a row, plus the actions without one."""
        return self.num_actions - (self.num_rows - 1) * self.options_per_row

    @property
    def actions(self) -> tuple[IndexArray, IndexArray]:
        """`[A]` the row of each action (`N` if it has none), and its option."""
        count, index = self.options_per_row, np.arange(self.num_actions) - self.first_action
        has_row = (index >= 0) & (index < count * self.num_rows)
        row, option = np.divmod(index, count)
        if not self.is_row_major:
            option, row = np.divmod(index, self.num_rows)
        other = count + np.cumsum(~has_row) - 1
        return np.where(has_row, row, self.num_rows), np.where(has_row, option, other)

    @property
    def summary(self) -> str:
        """Describes the table for the log."""
        flags = int(self.is_flag[: self.num_columns].sum())
        more = {"matrices": self.num_matrices, "features": self.num_features}
        options = f" and one of {self.options_per_row} options" * (self.options_per_row > 1)
        last = self.first_action + self.options_per_row * self.num_rows - 1
        return (
            f"a table of {self.num_rows} rows and {self.num_columns} columns ({flags} of them "
            f"flags){''.join(f', {count} {name}' for name, count in more.items() if count)}, in "
            f"which the actions {self.first_action} to {last} pick a row{options}"
        )

    def states(self, frames: npt.NDArray[np.number], parts: FrameLayout | None) -> FloatArray:
        """Converts `T` frames to states."""
        numbers = frame_values(parts, frames).reshape(len(frames), -1)[:, self.entries]
        return ((numbers - self.scaling[0]) / self.scaling[1]).astype(np.float32)

    def in_units(self, scaling: FloatArray) -> Table:
        """Returns the table for frames with the offsets and divisors `[2, V]`."""
        rows, features, matrices = self.parts
        units = scaling[:, np.concatenate([rows[0], features, matrices[:, 0, 0]])]
        (offset, divisor), (old_offset, old) = units, units if self.units is None else self.units
        center = self.center * (old / divisor) + (old_offset - offset) / divisor
        return replace(self, center=center, spread=self.spread * (old / divisor), units=units)

    def with_shapes(self, shapes: Sequence[Shape], num_actions: int) -> Table:
        """Returns the same table with the number of rows that these shapes and actions have.

        Raises:
            ValueError: They differ in more than that. The message is a clause that says why.
        """
        num_rows, rest = divmod(num_actions - self.num_actions, self.options_per_row)
        num_rows += self.num_rows
        wanted = [_with_rows(*each, num_rows) for each in zip(self.shapes, self.roles, strict=True)]
        if rest or num_rows < 2 or wanted != list(shapes):
            raise ValueError(
                f"observations of the shapes {list(shapes)} and {num_actions} actions differ from "
                f"{self.summary} in more than the number of rows"
            )
        return _checked(replace(self, num_rows=num_rows, shapes=wanted, num_actions=num_actions))

    def resized(self, config: EnvConfig) -> Table:
        """Returns the table for the environment's number of rows, and for the bounds of its spaces.

        Frames are scaled by those bounds, which may grow with the size of a problem.

        Raises:
            ValueError: The environment differs in more than that.
        """
        from muzero.envs.gym.adapter import make_row  # other environments need no Gymnasium

        assert isinstance(config, GymConfig)
        spec = make_spec(config)
        table = self.with_shapes(part_shapes(spec.frame_shape, spec.layout), spec.num_actions)
        if spec.is_batched:  # its observations pass through another adapter
            return table
        with make_row(config) as row:
            parts = [
                each.scaling or (np.zeros(each.shape), np.ones(each.shape))
                for each in row.frames.converters
            ]
        return table.in_units(np.concatenate([np.reshape(each, (2, -1)) for each in parts], 1))

    def inherited(self, source: Config, config: Config) -> Table:
        """Keeps the source's columns and scales, for the new number of rows."""
        return self.resized(config.env)

    @classmethod
    def why_unfit(cls, config: Config, spec: EnvSpec) -> str | None:
        """Returns a reason unless the shapes allow a row for each action."""
        has_rows = row_counts(part_shapes(spec.frame_shape, spec.layout), spec.num_actions)
        reason = None if has_rows else "it has no row for each action"
        if reason and len(spec.frame_shape) == 3 and spec.frame_shape[0] > 1:
            reason = ""  # planes and colour images are not meant as a table
        return super().why_unfit(config, spec) or reason

    @classmethod
    def num_sample_steps(cls, spec: EnvSpec, values: Array) -> int:
        """Keeps all steps if the shapes allow a table."""
        shapes = part_shapes(spec.frame_shape, spec.layout)
        return NUM_MOVES * bool(row_counts(shapes, spec.num_actions))

    @classmethod
    def detect(cls, sample: Sample) -> Match | str:
        """Finds the rows. Raises ValueError if the declared ones are invalid or do not fit."""
        spec = sample.spec
        declared = sample.declared.get(cls.name)
        _check_declaration(spec.name, declared)
        before, action, after = sample.steps
        shapes = part_shapes(spec.frame_shape, spec.layout)
        try:
            if len(action) == 0:
                raise ValueError(NO_STEPS)
            table = find_table(shapes, before, action, after, spec.num_actions, declared)
        except ValueError as error:
            if declared is not None:
                raise ValueError(f"algorithm=muzero cannot read {spec.name}: {error}") from error
            return str(error)
        is_doubtful = not has_distinct_columns(table, before, after)
        return Match(table.resized(sample.config.env), is_doubtful=is_doubtful)

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Removes the discount if every episode ends."""
        if not task.always_terminates:
            return command
        return command.choose({"targets.discount": 1.0}, "an episode's total is the objective")

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message if a requirement of predicted changes is not met."""
        from muzero.layouts.table.layers import NUM_HEADS
        from muzero.network.changes.base import unmet

        own = {
            "one player, discrete actions and a table (see docs/one_player.md)": isinstance(
                spec.state_layout, cls
            ),
            f"a multiple of {NUM_HEADS} as network.num_channels": config.num_channels % NUM_HEADS
            == 0,
        }
        return unmet(config, spec, own)

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from its settings."""
        from muzero.layouts.table.network import build

        return build(config, spec, **supports)

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> FaultFinder | None:
        """Checks that flags keep their two values."""
        if not has_learned_model:
            return None
        columns, features = np.split(self.is_flag, [self.num_columns])
        flags = np.flatnonzero(np.append(np.tile(columns, self.num_rows), features))
        center, spread = self.scaling[:, flags]
        entries = self.entries[flags]
        return lambda values: third_values((values[:, entries] - center) / spread, entries)


def _check_declaration(name: str, declared: Any) -> None:
    is_valid = isinstance(declared, Mapping) and all(
        type(value) is DECLARABLE.get(key) for key, value in declared.items()
    )
    if declared is not None and not is_valid:
        known = ", ".join(f"{key} ({kind.__name__})" for key, kind in DECLARABLE.items())
        raise ValueError(
            f"{name}: the declared table is {declared!r}; make it a dict with any of {known}"
        )


def part_shapes(frame_shape: Shape, layout: FrameLayout | None) -> list[Shape]:
    """Returns the shapes of a frame's parts, without the channel axis that a matrix is given."""
    shapes = [frame_shape] if layout is None else [part.shape for part in layout.parts]
    return [shape[1:] if len(shape) == 3 and shape[0] == 1 else shape for shape in shapes]


def row_counts(shapes: Sequence[Shape], num_actions: int) -> list[int]:
    """Returns the numbers of rows that a table with these parts and actions could have."""
    counts = []
    for count in sorted({side for shape in shapes if len(shape) < 3 for side in shape}):
        size = sum(prod(shape) for shape in shapes if len(shape) < 3 and count in shape)
        options, others = divmod(num_actions, max(count, 1))
        has_actions = 1 <= options <= MAX_OPTIONS and others <= MAX_OTHER_ACTIONS
        if count >= MIN_ROWS and size >= 2 * count and has_actions:
            counts.append(count)
    return counts


def find_table(
    shapes: Sequence[Shape],
    before: npt.NDArray[np.number],
    action: IndexArray,
    after: npt.NDArray[np.number],
    num_actions: int,
    declared: Mapping[str, Any] | None = None,
) -> Table:
    """Describes a task from the numbers of its frames `[T, V]` before and after `T` actions.

    Of the possible layouts, it takes the one in which an action changes its own row most often.

    Args:
        declared: Any of `num_rows`, `first_action` and `is_row_major`. The layout must then have
            these values, and needs no other evidence.

    Raises:
        ValueError: No layout fits. The message is a clause that says why.
    """
    values, changed = np.concatenate([before, after]).astype(np.float32), before != after
    best, most = None, LOCAL_EFFECT if declared is None else -np.inf
    for table in _layouts(shapes, num_actions, values, changed):
        if any(getattr(table, name) != value for name, value in (declared or {}).items()):
            continue
        row, changes = table.actions[0][action], changed[:, table.parts.rows]
        has_row = np.flatnonzero(row < table.num_rows)
        own = changes[has_row, row[has_row]]
        effect = (own.mean(0) - changes[has_row].mean((0, 1))).max() if len(has_row) else 0.0
        if effect > most:
            best, most = table, effect
    if best is None and declared is not None:
        raise ValueError(f"no table with {dict(declared)} fits its observations and actions")
    if best is None:
        raise ValueError("its actions do not mostly change one row of a table each")
    return _checked(best)


def has_distinct_columns(table: Table, before: FloatArray, after: FloatArray) -> bool:
    """Returns whether the columns are of different kinds, which those of a grid are not."""
    changes = (before != after)[:, table.parts.rows].any((0, 1))
    kinds = set(zip(changes.tolist(), table.is_flag.tolist(), strict=False))
    return len(kinds) > 1 or table.num_matrices > 0


def _layouts(
    shapes: Sequence[Shape], num_actions: int, values: FloatArray, changed: npt.NDArray[np.bool_]
) -> Iterator[Table]:
    ends = np.cumsum([prod(shape) for shape in shapes])
    is_fixed = [not each.any() for each in np.split(changed, ends[:-1], 1)]
    for num_rows in row_counts(shapes, num_actions):
        roles = [_role(*each, num_rows) for each in zip(shapes, is_fixed, strict=True)]
        rows, features, matrices = _parts(shapes, roles, num_rows)
        if rows.size == 0:
            continue
        groups = [values[:, each] for each in (*rows.T, *features, *matrices)]
        center, spread, is_flag = map(np.array, zip(*map(_statistics, groups), strict=True))
        count, others = divmod(num_actions, num_rows)
        for first, is_row_major in product(sorted({0, others}), (True, False)):
            yield Table(
                num_rows=num_rows,
                shapes=[list(shape) for shape in shapes],
                roles=roles,
                num_actions=num_actions,
                options_per_row=count,
                first_action=first,
                is_row_major=is_row_major,
                center=center,
                spread=spread,
                is_flag=is_flag[: len(groups) - len(matrices)],
            )


def _role(shape: Shape, is_fixed: bool, num_rows: int) -> str:
    if len(shape) > 2 or num_rows not in shape:
        return FEATURES
    if shape == (num_rows, num_rows) and is_fixed:  # the model predicts no changes of a matrix
        return MATRIX
    return ROWS if shape[0] == num_rows else TRANSPOSED


def _with_rows(shape: Sequence[int], role: str, num_rows: int) -> Shape:
    axes = {ROWS: (0,), TRANSPOSED: (1,), MATRIX: (0, 1), FEATURES: ()}[role]
    return tuple(num_rows if axis in axes else side for axis, side in enumerate(shape))


def _parts(shapes: Sequence[Sequence[int]], roles: Sequence[str], num_rows: int) -> Parts:
    rows, features = [np.zeros((num_rows, 0), np.int64)], [np.zeros(0, np.int64)]
    matrices, start = [np.zeros((0, num_rows, num_rows), np.int64)], 0
    for shape, role in zip(shapes, roles, strict=True):
        index = np.arange(start, start := start + prod(shape)).reshape(shape)
        if role == MATRIX:
            matrices.append(index[None])
        elif role == FEATURES:
            features.append(index.ravel())
        else:
            rows.append(index.T if role == TRANSPOSED else index.reshape(num_rows, -1))
    return Parts(np.concatenate(rows, 1), np.concatenate(features), np.concatenate(matrices))


def _statistics(numbers: FloatArray) -> tuple[float, float, bool]:
    low, high = float(numbers.min()), float(numbers.max())
    if low < high and ((numbers == low) | (numbers == high)).all():
        return low, high - low, True
    return float(numbers.mean()), float(numbers.std()) if low < high else abs(low) or 1.0, False


def _checked(table: Table) -> Table:
    if table.num_rows > MAX_ROWS or table.size > MAX_NUMBERS:
        raise ValueError(f"its table has over {MAX_ROWS} rows or over {MAX_NUMBERS:,} numbers")
    return table
