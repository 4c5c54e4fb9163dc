"""A run's metrics as columns.

Shapes: `n` log records.
"""

from array import array
from collections.abc import Iterable
from pathlib import Path

import numpy as np
import numpy.typing as npt

from muzero.metrics.file import Row, iterate_rows


class MetricsTable(dict[str, npt.NDArray[np.float64]]):
    """Columns `[n]` by metric name, with NaN for missing values. `pandas.DataFrame` accepts it."""

    @property
    def num_rows(self) -> int:
        """Number of log records."""
        return len(next(iter(self.values()), ()))

    def measured(
        self, name: str, x: str = "learner_step"
    ) -> tuple[npt.NDArray[np.float64], npt.NDArray[np.float64]]:
        """Returns the x and y values where a metric was logged; empty for an unknown metric.

        Evaluation results are placed at the evaluated learner step, which may be earlier than the
        step of their record.
        """
        values = self.get(name, np.empty(0))
        (rows,) = np.nonzero(np.isfinite(values))
        if not len(rows):
            return np.empty(0), np.empty(0)
        if x == "learner_step" and name.startswith("evaluation/"):
            x = "evaluation/learner_step" if "evaluation/learner_step" in self else x
        return self[x][rows], values[rows]

    def __repr__(self) -> str:
        return f"<{self.num_rows} rows of {len(self)} metrics: {', '.join(self)}>"


def read_table(path: Path) -> MetricsTable:
    """Reads a metrics file; returns an empty table if it does not exist yet."""
    return make_table(iterate_rows(path)) if path.is_file() else MetricsTable()


def make_table(rows: Iterable[Row]) -> MetricsTable:
    """Converts records to columns. Only numbers are kept, so the file may exceed the memory."""
    columns: dict[str, array[float]] = {}
    number = 0
    for number, row in enumerate(rows, 1):
        for name, value in row.items():
            column = columns.setdefault(name, array("d"))
            column.extend([np.nan] * (number - 1 - len(column)))
            column.append(np.nan if value is None else value)
    for column in columns.values():
        column.extend([np.nan] * (number - len(column)))
    return MetricsTable({name: np.frombuffer(column) for name, column in columns.items()})
