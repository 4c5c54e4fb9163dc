"""`metrics.jsonl`: one JSON log record per line, repaired after the process is killed."""

import json
import logging
import math
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from muzero.host.durable import replace_file

logger = logging.getLogger(__name__)

Row = dict[str, float | int | None]
"""A log record: values by metric name, with null for values that were not finite."""


class MetricsFile:
    """Appends log records to a file, unbuffered. Partial lines are dropped when it is opened."""

    def __init__(self, path: Path):
        self.path = path
        self._failing = False
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
        if torn := self._filter(lambda index, row: True):
            logger.warning("%s: dropped %d torn line(s)", path, torn)

    def append(self, row: Mapping[str, Any]) -> None:
        """Appends a record. On a full disk it is dropped with a warning, and the run continues."""
        line = json.dumps(row, allow_nan=False).encode() + b"\n"
        start = self._file.tell()
        try:
            written = self._file.write(line)
            if written != len(line):
                raise OSError(f"only {written} of {len(line)} bytes were written")
        except OSError as error:
            if not self._failing:
                logger.warning(
                    "%s: log records are dropped until writing works again: %s", self.path, error
                )
            self._failing = True
            self._file.truncate(start)
            self._file.seek(start)
            return
        self._failing = False
        self.num_rows += 1

    def keep(self, keeps: Callable[[int, Row], bool]) -> None:
        """Keeps only the records for which `keeps(index, row)` is true."""
        self._file.close()
        self._filter(keeps)

    def close(self) -> None:
        """Closes the file."""
        self._file.close()

    def _filter(self, keeps: Callable[[int, Row], bool]) -> int:
        """Drops partial lines and unwanted records, opens the file, and returns the drop count.

        The file is streamed, because that of a long run may be too large to hold in memory.
        """
        dropped: set[int] = set()
        self.num_rows, index, is_whole = 0, 0, True
        with self.path.open("rb") as file:
            for number, line in enumerate(file):
                row = _parse(line)
                if row is not None and keeps(index, row):
                    self.num_rows += 1
                else:
                    dropped.add(number)
                index += row is not None
                is_whole = line.endswith(b"\n")
            if dropped or not is_whole:
                file.seek(0)
                kept = (line for number, line in enumerate(file) if number not in dropped)
                replace_file(self.path, (line.rstrip(b"\r\n") + b"\n" for line in kept))
        # Unbuffered, so that a kill damages at most the line being written.
        self._file = self.path.open("ab", buffering=0)
        return len(dropped)


def iterate_rows(path: Path) -> Iterator[Row]:
    """Yields the records of a metrics file, skipping partial lines."""
    with path.open("rb") as file:
        for line in file:
            if (row := _parse(line)) is not None:
                yield row


def read_rows(path: Path) -> list[Row]:
    """Reads the records of a metrics file, skipping partial lines."""
    return list(iterate_rows(path))


def newest_row(path: Path) -> Row | None:
    """Returns the last record of a metrics file without loading the rest; None if it has none."""
    if not path.is_file():
        return None
    with path.open("rb") as file:  # the last line may be partial
        rows = [row for line in deque(file, maxlen=2) if (row := _parse(line)) is not None]
    return rows[-1] if rows else None


def finite_or_none(value: float) -> float | int | None:
    """Returns a plain Python number, or None for NaN and infinity, which JSON cannot store."""
    number = value if isinstance(value, int) else float(value)
    return number if math.isfinite(number) else None


def _parse(line: bytes) -> Row | None:
    try:
        row = json.loads(line)
    except ValueError:
        return None
    return row if isinstance(row, dict) else None
