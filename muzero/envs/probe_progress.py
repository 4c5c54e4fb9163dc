"""Reports the random moves that inspect a task, which take minutes in a slow environment."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

INTERVAL_SECONDS = 10.0


@dataclass(slots=True)
class _Progress:
    name: str
    shown_at: float
    num_moves: int = 0


_current: ContextVar[_Progress | None] = ContextVar("probe_progress", default=None)


@contextmanager
def showing_progress(name: str) -> Iterator[None]:
    """Lets `count_moves` print the progress in the environment `name`."""
    token = _current.set(_Progress(name, time.monotonic()))
    try:
        yield
    finally:
        _current.reset(token)


def count_moves(purpose: str, count: int = 1) -> None:
    """Counts moves that test something, such as `the symmetries`, and prints a line when due."""
    if (progress := _current.get()) is None:
        return
    progress.num_moves += count
    if time.monotonic() - progress.shown_at >= INTERVAL_SECONDS:
        progress.shown_at = time.monotonic()
        # A dry run has no log, and its standard output may be a config.
        text = f"{progress.name}: testing {purpose} ({progress.num_moves:,} random moves so far)"
        print(text, file=sys.stderr, flush=True)
