"""Measures where a thread's time goes, and what the learner waits for."""

import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager


def working_seconds() -> float:
    """Returns a monotonic time that pauses while this process waits for a compilation."""
    from mcts.compile_time import compile_seconds  # reading metrics needs no Numba

    return time.monotonic() - compile_seconds()


class Stopwatch:
    """Attributes the wall time of one thread to labels.

    Time under a nested label is subtracted from the outer one, so the fractions never sum to more
    than 1. The stopwatch is not thread-safe.
    """

    def __init__(self, clock: Callable[[], float] = working_seconds):
        self._clock = clock
        self._window_start = self._last = clock()
        self._labels: list[str] = []
        self._window: dict[str, float] = defaultdict(float)
        self.total_seconds: dict[str, float] = defaultdict(float)
        """Seconds per label since the start."""

    @contextmanager
    def measure(self, label: str) -> Iterator[None]:
        """Attributes the time inside the `with` block to `label`."""
        self._charge()
        self._labels.append(label)
        try:
            yield
        finally:
            self._charge()
            self._labels.pop()

    def fractions(self) -> dict[str, float]:
        """Returns each label's fraction of the wall time since the last call."""
        self._charge()
        elapsed = self._last - self._window_start
        fractions = {
            label: seconds / elapsed if elapsed else 0.0 for label, seconds in self._window.items()
        }
        # Keep reporting every label seen so far, so that the set of metrics stays stable.
        self._window.update(dict.fromkeys(self._window, 0.0))
        self._window_start = self._last
        return fractions

    def _charge(self) -> None:
        now = self._clock()
        if self._labels:
            self._window[self._labels[-1]] += now - self._last
            self.total_seconds[self._labels[-1]] += now - self._last
        self._last = now


def time_metrics(fractions: dict[str, float]) -> dict[str, float]:
    """Converts fractions to metrics: `{"selfplay": 0.6}` gives `time/selfplay_fraction`."""
    return {f"time/{role}_fraction": fraction for role, fraction in fractions.items()}


def wait_metrics(fractions: dict[str, float]) -> dict[str, float]:
    """Converts wait fractions to `learner/wait_<cause>_fraction` metrics and their sum."""
    metrics = {f"learner/wait_{cause}_fraction": fraction for cause, fraction in fractions.items()}
    return {"learner/wait_fraction": sum(fractions.values()), **metrics}
