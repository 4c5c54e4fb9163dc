"""Detects repeated failures and stalls. The CLI imports these errors, so Ray is not imported."""

import time
from collections import deque
from collections.abc import Callable

WINDOW_SECONDS = 600.0
_FIRST_DELAY, _LONGEST_DELAY = 1.0, 60.0


class RoleFailed(RuntimeError):
    """A role has failed too often to continue. The message includes its last error."""


class Failures:
    """Counts one role's failures, with exponential back-off and a circuit breaker.

    Args:
        name: The role's name, for the error message.
        limit: Number of failures within ten minutes that ends the run.
        clock: Returns the time in seconds.
    """

    def __init__(self, name: str, limit: int, clock: Callable[[], float] = time.monotonic) -> None:
        self._name, self._limit, self._clock = name, limit, clock
        self._times: deque[float] = deque()
        self.total = 0

    def note(self, reason: str) -> float:
        """Records a failure and returns the seconds until the restart: 1, 2, 4, at most 60.

        Raises:
            RoleFailed: The limit is reached.
        """
        now = self._clock()
        self._times.append(now)
        while now - self._times[0] > WINDOW_SECONDS:
            self._times.popleft()
        self.total += 1
        recent = len(self._times)
        if recent >= self._limit:
            raise RoleFailed(
                f"{self._name} failed {recent} times within {WINDOW_SECONDS / 60:.0f} minutes, "
                f"which ends the run (runtime.max_failures={self._limit}); its last "
                f"error:\n{reason}"
            )
        return float(min(_LONGEST_DELAY, _FIRST_DELAY * 2 ** (recent - 1)))


class FleetStalled(RuntimeError):
    """The fleet has made no progress for too long. The message describes each role's state."""


COMPILING_SECONDS = 600.0
"""The first run on a machine compiles kernels, which takes minutes if the CPU is busy."""


class Watchdog:
    """Ends a run whose progress counters stop changing.

    Args:
        seconds: How long they may stay unchanged.
    """

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._last: tuple[int, ...] | None = None
        self._since = 0.0

    def check(
        self,
        now: float,
        counters: Callable[[], tuple[int, ...]] | None,
        explain: Callable[[], str],
        *,
        may_compile: bool = False,
    ) -> None:
        """Compares the counters with their previous values.

        Args:
            now: The time in seconds.
            counters: None while no progress can be expected.
            may_compile: Whether roles may still be compiling, which allows `COMPILING_SECONDS`.

        Raises:
            FleetStalled: They have not changed for `seconds`.
        """
        current = None if counters is None else counters()
        if current is None or current != self._last:
            self._last, self._since = current, now
        elif now - self._since > max(self._seconds, COMPILING_SECONDS * may_compile):
            raise FleetStalled(
                f"no progress for {now - self._since:.0f} s "
                f"(runtime.watchdog_seconds={self._seconds:g}): {explain()}"
            )
