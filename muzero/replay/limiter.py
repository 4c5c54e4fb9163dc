"""Rate limiter with Reverb's semantics, the only throttle between self-play and the learner.

It keeps `inserts * samples_per_insert - samples` within `error_buffer` of its value at the end of
the filling stage, `min_size * samples_per_insert`. Inserts and samples are counted in positions.
The filling stage counts the positions inserted rather than those stored, so training starts even if
context rows leave space for fewer than `min_size`.
"""

import math
import time
from collections.abc import Callable
from fractions import Fraction
from typing import Any


def smallest_error_buffer(
    *, samples_per_insert: float, batch_size: int, insert_quantum: int
) -> float:
    """Return the smallest `error_buffer` with which inserting and sampling cannot deadlock.

    After the filling stage, both are blocked only if `insert_quantum * samples_per_insert +
    batch_size` exceeds the width of the band, `2 * error_buffer`. During it, they are blocked if
    the last insert would overshoot the upper bound. Reverb also requires a width of at least `2 *
    max(1, samples_per_insert)`.
    """
    ahead = insert_quantum * samples_per_insert
    half_width = (ahead + batch_size) / 2
    # Round up. Rounding is monotonic, so if the exact inequality holds, the limiter's
    # floating-point comparisons never block both sides.
    if 2 * Fraction(half_width) < Fraction(ahead) + batch_size:
        half_width = math.nextafter(half_width, math.inf)
    return max(1.0, samples_per_insert, half_width, ahead - samples_per_insert)


def default_error_buffer(
    *, samples_per_insert: float, batch_size: int, insert_quantum: int
) -> float:
    """Return an `error_buffer` that allows one insert plus one batch in either direction."""
    return insert_quantum * samples_per_insert + batch_size


class _WaitTimer:
    """Tracks how often and how long one side has been blocked."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._since: float | None = None
        self._total_seconds = 0.0
        self.times = 0

    def update(self, allowed: bool) -> bool:
        if allowed and self._since is not None:
            self._total_seconds += self._clock() - self._since
            self._since = None
        elif not allowed and self._since is None:
            self._since = self._clock()
            self.times += 1
        return allowed

    @property
    def seconds(self) -> float:
        """Total time blocked, including a wait in progress."""
        running = 0.0 if self._since is None else self._clock() - self._since
        return self._total_seconds + running

    def state(self) -> dict[str, Any]:
        return {"times": self.times, "seconds": self.seconds}

    def restore(self, state: dict[str, Any]) -> None:
        self._since, self._total_seconds = None, float(state["seconds"])
        self.times = int(state["times"])


class RateLimiter:
    """Decides whether positions may be inserted or sampled, and measures the time spent waiting.

    A wait lasts from the first denied request until the next granted one. The limiter is advisory:
    operations that ignore it are still counted. It is not thread-safe; its owner must serialize
    calls.
    """

    def __init__(
        self,
        *,
        samples_per_insert: float,
        min_size: int,
        batch_size: int,
        insert_quantum: int,
        error_buffer: float | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Create a limiter for batches of `batch_size` and inserts of up to `insert_quantum`.

        Args:
            error_buffer: Allowed deviation in samples. None uses `default_error_buffer`.
            clock: Returns seconds. Used only to measure waits, never for decisions.

        Raises:
            ValueError: If a setting is out of range or could cause a deadlock.
        """
        if not (math.isfinite(samples_per_insert) and samples_per_insert > 0):
            raise ValueError(
                f"replay.samples_per_insert is {samples_per_insert}; "
                "it must be a finite number above 0"
            )
        for name, number in (
            ("replay.min_size", min_size),
            ("batch_size", batch_size),
            ("insert_quantum", insert_quantum),
        ):
            if number < 1:
                raise ValueError(f"{name} is {number}; it must be at least 1")
        sizes: dict[str, Any] = {
            "samples_per_insert": samples_per_insert,
            "batch_size": batch_size,
            "insert_quantum": insert_quantum,
        }
        if error_buffer is None:
            error_buffer = default_error_buffer(**sizes)
        least = smallest_error_buffer(**sizes)
        if not error_buffer >= least:
            raise ValueError(
                f"replay.error_buffer is {error_buffer}, which could deadlock self-play and the "
                f"learner: batches of {batch_size}, inserts of up to {insert_quantum} and "
                f"samples_per_insert {samples_per_insert} need at least {least:g}; raise it, or "
                "set it to null to choose it automatically"
            )
        self.samples_per_insert = samples_per_insert
        self.min_size = min_size
        self.error_buffer = error_buffer
        self.inserts = 0
        """Positions inserted."""
        self.samples = 0
        """Positions sampled."""
        self.starved = False
        """Set by the buffer when nothing is left to sample. Allows inserts and blocks samples."""
        self.ended = False
        """Set by the producer when no more positions will come. Samples are then unthrottled."""
        self._unowed_inserts = 0  # inserts made while starved, for which no samples are due
        # Offset that keeps `due` continuous when a run resumes with different settings.
        self._credit = 0.0
        self._insert_waiting = _WaitTimer(clock)
        self._sample_waiting = _WaitTimer(clock)

    @property
    def error(self) -> float:
        """Samples by which the learner lags (+) or leads (-) the exact ratio; 0 once `ended`."""
        return 0.0 if self.ended else self.due - self.samples

    @property
    def due(self) -> float:
        """Total number of samples that the exact ratio calls for so far."""
        owed = self.inserts - self._unowed_inserts - self.min_size
        return owed * self.samples_per_insert + self._credit

    @property
    def achieved_samples_per_insert(self) -> float:
        """Positions sampled per position inserted after the filling stage; 0 until it ends."""
        return self.samples / max(1, self.inserts - self.min_size)

    @property
    def insert_wait_seconds(self) -> float:
        """Total time that inserting has been blocked, including a wait in progress."""
        return self._insert_waiting.seconds

    @property
    def sample_wait_seconds(self) -> float:
        """Total time that sampling has been blocked, including a wait in progress."""
        return self._sample_waiting.seconds

    @property
    def insert_waits(self) -> int:
        """Number of times that inserting had to wait."""
        return self._insert_waiting.times

    @property
    def sample_waits(self) -> int:
        """Number of times that sampling had to wait."""
        return self._sample_waiting.times

    def can_insert(self, count: int) -> bool:
        """Return whether `count` more positions may be inserted now."""
        filling = self.inserts + count <= self.min_size
        ahead = self.error + count * self.samples_per_insert
        allowed = not self.ended and (filling or self.starved or ahead <= self.error_buffer)
        return self._insert_waiting.update(allowed)

    def can_sample(self, count: int) -> bool:
        """Return whether `count` positions may be sampled now."""
        ready = self.inserts >= self.min_size and self.error - count >= -self.error_buffer
        return self._sample_waiting.update(not self.starved and (ready or self.ended))

    def record_insert(self, count: int) -> None:
        """Record `count` inserted positions.

        Inserts made while starved replace positions whose samples are still due, so they add no new
        samples to `due`.
        """
        if self.starved and self.inserts >= self.min_size:
            self._unowed_inserts += count
        self.inserts += count

    def record_prefill(self, count: int) -> None:
        """Record `count` positions of recorded data, which only shorten the filling stage."""
        self.inserts = max(self.inserts, min(self.inserts + count, self.min_size))

    def grant_samples(self, count: int) -> None:
        """Make `count` further samples due, which hold back inserts after the filling stage."""
        self._credit += count

    def record_sample(self, count: int) -> None:
        """Record `count` sampled positions."""
        self.samples += count

    def state(self) -> dict[str, Any]:
        """Return the JSON-serializable counters for `restore`."""
        return {
            "inserts": self.inserts,
            "samples": self.samples,
            "unowed_inserts": self._unowed_inserts,
            "credit": self._credit,
            "samples_per_insert": self.samples_per_insert,
            "min_size": self.min_size,
            "insert_waiting": self._insert_waiting.state(),
            "sample_waiting": self._sample_waiting.state(),
        }

    def restore(self, state: dict[str, Any]) -> None:
        """Restore the result of `state`. This limiter's settings apply to future inserts."""
        self.inserts, self.samples = int(state["inserts"]), int(state["samples"])
        self._unowed_inserts = int(state["unowed_inserts"])
        self._credit = float(state["credit"])
        ratio = float(state["samples_per_insert"])
        min_size = int(state["min_size"])
        has_changed = (ratio, min_size) != (self.samples_per_insert, self.min_size)
        if has_changed and self.inserts >= min_size:
            # Applying the new ratio to all past inserts would block one side until the other caught
            # up.
            owed = self.inserts - self._unowed_inserts - min_size
            was_due = owed * ratio + self._credit
            owed = max(self.inserts, self.min_size) - self._unowed_inserts - self.min_size
            self._credit = was_due - owed * self.samples_per_insert
        self._insert_waiting.restore(state["insert_waiting"])
        self._sample_waiting.restore(state["sample_waiting"])
