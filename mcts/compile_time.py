"""Logs the compilation of kernels and measures its duration, which time limits exclude."""

import logging
import time
from functools import cache
from typing import Any

from numba.core import event

logger = logging.getLogger(__name__)


@cache
def announce_compilation() -> None:
    """Log that kernels are being compiled, once per process."""
    logger.info("Compiling kernels. This can take a minute or two; later runs load them from disk")


class _Compilations(event.Listener):
    """Follows Numba's compilations, which are nested and never concurrent."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self._depth = 0
        self._start = 0.0

    def on_start(self, started: Any) -> None:
        self._depth += 1
        if self._depth > 1:
            return
        self._start = time.monotonic()
        dispatcher = started.data["dispatcher"]
        if dispatcher.stats.cache_path is not None:
            announce_compilation()
            logger.debug("compiling %s", dispatcher.py_func.__name__)

    def on_end(self, ended: Any) -> None:
        self._depth -= 1
        if self._depth == 0:
            self.seconds += time.monotonic() - self._start

    def add_wait(self, seconds: float) -> None:
        if self._depth == 0:  # otherwise it is part of the enclosing compilation
            self.seconds += seconds


_COMPILATIONS = _Compilations()
event.register("numba:compile", _COMPILATIONS)


def compile_seconds() -> float:
    """Return the time that this process has spent compiling, or waiting for another to do so."""
    return _COMPILATIONS.seconds


def add_wait(seconds: float) -> None:
    """Count time that this process has waited for a compilation in another."""
    _COMPILATIONS.add_wait(seconds)
