"""Bounded history of a run's log records for plotting. Long runs are downsampled."""

from pathlib import Path
from typing import Self

from muzero.metrics.file import Row, iterate_rows
from muzero.metrics.table import MetricsTable, make_table

MOST_ROWS = 1_000
"""When this many records are stored, adjacent pairs are averaged."""


class History:
    """Accumulates log records, storing at most `MOST_ROWS` averaged ones."""

    def __init__(self) -> None:
        self._rows: list[Row] = []
        self._size = 1  # log records averaged into each stored one
        self._waiting: list[Row] = []
        self.newest: Row = {}
        """Latest value of each metric; of `evaluation/`, only those of the latest evaluation."""

    @classmethod
    def of(cls, run_dir: Path) -> Self:
        """Load all records from a run's `metrics.jsonl`."""
        history, metrics = cls(), run_dir / "metrics.jsonl"
        for row in iterate_rows(metrics) if metrics.is_file() else ():
            history.add(row)
        return history

    def add(self, row: Row) -> None:
        """Append a log record."""
        if "evaluation/learner_step" in row:  # a failed evaluation must not inherit older results
            self.newest = {k: x for k, x in self.newest.items() if not k.startswith("evaluation/")}
        self.newest |= row
        self._waiting.append(row)
        if len(self._waiting) < self._size:
            return
        self._rows.append(_mean(self._waiting))
        self._waiting = []
        if len(self._rows) >= MOST_ROWS:
            self._rows = [
                _mean(self._rows[start : start + 2]) for start in range(0, len(self._rows), 2)
            ]
            self._size *= 2

    def table(self) -> MetricsTable:
        """Return the history as a table with one column per metric."""
        return make_table([*self._rows, *self._waiting])


def _mean(rows: list[Row]) -> Row:
    """Average each metric over the records that contain it."""
    if len(rows) == 1:
        return rows[0]
    columns: dict[str, list[float]] = {}
    for row in rows:
        for name, value in row.items():
            if value is not None:
                columns.setdefault(name, []).append(value)
    return {name: sum(values) / len(values) for name, values in columns.items()}
