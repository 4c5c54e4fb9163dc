"""Run metrics: collected over a logging interval, reduced once, and written by one logger."""

from muzero.metrics.file import Row, read_rows
from muzero.metrics.logger import (
    Last,
    Maximum,
    Mean,
    MetricsLogger,
    Rate,
    Total,
    is_timing,
    strip_timing,
)
from muzero.metrics.stopwatch import Stopwatch, time_metrics, wait_metrics

__all__ = [
    "Last",
    "Maximum",
    "Mean",
    "MetricsLogger",
    "Rate",
    "Row",
    "Stopwatch",
    "Total",
    "is_timing",
    "read_rows",
    "strip_timing",
    "time_metrics",
    "wait_metrics",
]
