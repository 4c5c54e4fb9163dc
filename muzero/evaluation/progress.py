"""Progress lines of a long evaluation.

The loops that play games note how far they are, and a thread prints that. A line therefore appears
on time even if one move of a slow opponent takes minutes.
"""

import logging
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import timedelta

logger = logging.getLogger(__name__)

FIRST_SECONDS, LONGEST_SECONDS = 5.0, 30.0
"""The time between two lines grows from the first to the second."""


@dataclass(slots=True)
class _Status:
    stage: str = ""
    detail: str = ""


_status: ContextVar[_Status | None] = ContextVar("status", default=None)


@contextmanager
def showing_progress(title: str, show: Callable[[str], None] = logger.info) -> Iterator[None]:
    """Passes a line to `show` every few seconds, in another thread, until the block ends."""
    status = _Status()
    is_over = threading.Event()
    start = time.monotonic()

    def repeat() -> None:
        elapsed = 0.0
        while not is_over.wait(min(max(FIRST_SECONDS, elapsed / 4), LONGEST_SECONDS)):
            elapsed = time.monotonic() - start
            parts = status.stage, status.detail, f"{timedelta(seconds=round(elapsed))} so far"
            with suppress(OSError):  # a closed pipe or a full disk must not cost the result
                show(f"{title}: {', '.join(filter(None, parts))}")

    thread = threading.Thread(target=repeat, name="evaluation progress", daemon=True)
    thread.start()
    token = _status.set(status)
    try:
        yield
    finally:
        _status.reset(token)
        is_over.set()
        thread.join()


def print_progress(line: str) -> None:
    """Prints a command's progress to the standard error, so that its output holds only results."""
    sys.stdout.flush()
    print(line, file=sys.stderr, flush=True)


def note_stage(name: str) -> None:
    """Names the part of the evaluation that begins now, such as `against random`."""
    if (status := _status.get()) is not None:
        status.stage = name
        status.detail = ""


def note_games(num_finished: int, num_games: int, moves: int) -> None:
    """Records how many games of the current stage are over, and the move of the others."""
    if (status := _status.get()) is not None:
        status.detail = f"{num_finished:,} of {num_games:,} games finished, move {moves:,}"
