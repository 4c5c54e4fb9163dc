"""The metrics logger, which reduces the values of each logging interval to one log record."""

from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, ClassVar, Protocol, Self

import numpy as np
import numpy.typing as npt

from muzero.config.schema import LoggerConfig
from muzero.metrics.file import MetricsFile, Row, finite_or_none
from muzero.metrics.stopwatch import working_seconds
from muzero.metrics.writers import Writers

NONFINITE = "metrics/nonfinite_values"
ELAPSED = "time/elapsed_seconds"

TIMING_PREFIXES = (
    "time/",
    "system/",
    "fleet/",
    "inference/",
    "learner/wait_",
    "learner/busy_",
    "learner/ready_",
)
TIMING_SUFFIXES = ("_per_second", "_seconds", "/seconds", "_time_fraction")


def is_timing(name: str) -> bool:
    """Returns whether a metric depends on the clock or machine, not only on seed and settings."""
    return name.startswith(TIMING_PREFIXES) or name.endswith(TIMING_SUFFIXES)


def strip_timing(row: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the record without timing metrics, which is equal for runs with the same seed."""
    return {name: value for name, value in row.items() if not is_timing(name)}


class Reduction(Protocol):
    """Accumulates the values of one metric over a logging interval."""

    kind: ClassVar[str]

    def take(self, elapsed_seconds: float) -> float | None:
        """Returns the value to log (None to omit it) and starts the next interval."""


@dataclass(slots=True)
class Mean:
    """Weighted mean over the interval; omitted if there were no values."""

    kind: ClassVar[str] = "mean"
    total: float = 0.0
    weight: float = 0.0

    def take(self, elapsed_seconds: float) -> float | None:
        """Returns the mean."""
        mean = self.total / self.weight if self.weight else None
        self.total = self.weight = 0.0
        return mean


@dataclass(slots=True)
class Maximum:
    """Maximum over the interval; omitted if there were no values."""

    kind: ClassVar[str] = "maximum"
    largest: float | None = None

    def take(self, elapsed_seconds: float) -> float | None:
        """Returns the maximum."""
        largest, self.largest = self.largest, None
        return largest


@dataclass(slots=True)
class Last:
    """Most recent value in the interval; omitted if there were no values."""

    kind: ClassVar[str] = "last"
    newest: float | None = None

    def take(self, elapsed_seconds: float) -> float | None:
        """Returns the most recent value."""
        newest, self.newest = self.newest, None
        return newest


@dataclass(slots=True)
class Total:
    """Sum since the start of the run, across resumes."""

    kind: ClassVar[str] = "total"
    total: float = 0

    def take(self, elapsed_seconds: float) -> float | None:
        """Returns the sum so far."""
        return self.total


@dataclass(slots=True)
class Rate:
    """Amount per second of wall time over the interval."""

    kind: ClassVar[str] = "rate"
    amount: float = 0.0

    def take(self, elapsed_seconds: float) -> float | None:
        """Returns the rate; None for an interval of zero length."""
        amount, self.amount = self.amount, 0.0
        return amount / elapsed_seconds if elapsed_seconds > 0 else None


_REDUCTIONS: tuple[type[Mean | Maximum | Last | Total | Rate], ...] = (
    Mean,
    Maximum,
    Last,
    Total,
    Rate,
)


class MetricsLogger:
    """Collects metrics by name and writes log records to `metrics.jsonl` and optional writers.

    Each name keeps the reduction it was first used with. The logger is not thread-safe.
    """

    def __init__(
        self,
        run_dir: Path,
        config: LoggerConfig,
        *,
        clock: Callable[[], float] = working_seconds,
    ):
        self._writers = Writers(Path(run_dir), config)
        self._file = MetricsFile(Path(run_dir) / "metrics.jsonl")
        self._clock = clock
        self._reductions: dict[str, Mean | Maximum | Last | Total | Rate] = {}
        self._nonfinite = 0
        self._first_step = 0
        self._earlier_seconds = 0.0
        self._start = self._last = clock()

    def mean(self, name: str, value: float, weight: float = 1.0) -> None:
        """Adds a value to the mean over the current interval."""
        reduction = self._get(name, Mean)
        reduction.total += float(value) * weight
        reduction.weight += weight

    def maximum(self, name: str, value: float) -> None:
        """Keeps the largest value of the interval."""
        reduction = self._get(name, Maximum)
        value = float(value)
        reduction.largest = value if reduction.largest is None else max(reduction.largest, value)

    def last(self, name: str, value: float) -> None:
        """Keeps the most recent value of the interval."""
        self._get(name, Last).newest = value

    def total(self, name: str, amount: float = 1) -> None:
        """Adds to a sum over the whole run."""
        self._get(name, Total).total += amount

    def rate(self, name: str, amount: float) -> None:
        """Adds to an amount that is logged per second of wall time."""
        self._get(name, Rate).amount += float(amount)

    def means(self, values: Mapping[str, float], weight: float = 1.0) -> None:
        """Calls `mean` for each value."""
        for name, value in values.items():
            self.mean(name, value, weight)

    def lasts(self, values: Mapping[str, float]) -> None:
        """Calls `last` for each value."""
        for name, value in values.items():
            self.last(name, value)

    def write(self, learner_step: int, env_steps: int) -> Row:
        """Reduces all metrics to a log record, writes it and returns it."""
        now = self._clock()
        elapsed, self._last = now - self._last, now
        values: Row = {}
        for name in sorted(self._reductions):
            value = self._reductions[name].take(elapsed)
            if value is not None:
                values[name] = finite_or_none(value)
        self._nonfinite += sum(value is None for value in values.values())
        values[NONFINITE] = self._nonfinite
        values[ELAPSED] = self._earlier_seconds + now - self._start
        row: Row = {"learner_step": learner_step, "env_steps": env_steps, **values}
        self._file.append(row)
        finite = {name: value for name, value in values.items() if value is not None}
        self._writers.write({"env_steps": env_steps, **finite}, learner_step, self._first_step)
        return row

    @property
    def shows_images(self) -> bool:
        """Whether `image` has an effect, that is, whether TensorBoard is enabled."""
        return self._writers.shows_images

    def image(self, name: str, image: npt.NDArray[np.uint8], learner_step: int) -> None:
        """Writes an image `[H, W, 3]` immediately, if TensorBoard is enabled."""
        self._writers.write_image(name, image, learner_step, self._first_step)

    def state(self) -> dict[str, Any]:
        """Returns the JSON state to checkpoint: sums, the open interval and the record count."""
        return {
            "num_rows": self._file.num_rows,
            "nonfinite": self._nonfinite,
            "elapsed_seconds": self._earlier_seconds + self._clock() - self._start,
            "reductions": {
                name: {"kind": reduction.kind, **asdict(reduction)}
                for name, reduction in self._reductions.items()
            },
        }

    def restore(self, state: Mapping[str, Any], learner_step: int) -> None:
        """Resumes from a checkpoint, dropping the records that were written after it."""
        self.rewind(learner_step, state["num_rows"])
        kinds = {reduction.kind: reduction for reduction in _REDUCTIONS}
        self._reductions = {
            name: kinds[fields["kind"]](**{key: fields[key] for key in fields if key != "kind"})
            for name, fields in state["reductions"].items()
        }
        for reduction in self._reductions.values():
            if isinstance(reduction, Rate):
                # The interval's wall time was lost with the process that measured it.
                reduction.amount = 0.0
        self._nonfinite = state["nonfinite"]
        self._earlier_seconds = state["elapsed_seconds"]
        self._start = self._last = self._clock()

    def rewind(self, learner_step: int, num_rows: int | None = None) -> None:
        """Drops the records after a learner step and those beyond the first `num_rows`.

        A run that restarts from scratch drops all of them.
        """

        def keeps(index: int, row: Row) -> bool:
            step = row.get("learner_step")
            in_time = isinstance(step, int) and step <= learner_step
            return in_time and (num_rows is None or index < num_rows)

        self._file.keep(keeps)
        self._first_step = learner_step + 1

    def close(self) -> None:
        """Closes the file and the writers."""
        self._file.close()
        self._writers.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _get[R: (Mean, Maximum, Last, Total, Rate)](self, name: str, kind: type[R]) -> R:
        reduction = self._reductions.get(name)
        if reduction is None:
            reduction = self._reductions[name] = kind()
        if not isinstance(reduction, kind):
            raise TypeError(
                f"metric {name} is a {reduction.kind} and cannot be a {kind.kind} as well"
            )
        return reduction
