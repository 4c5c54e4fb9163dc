"""The fleet's rate limiter, which grants credit in advance to self-play and to the learner.

The supervisor owns it. A self-play lease reserves the positions that it may insert, and the learner
gets an allowance: a total number of samples that it may reach. Neither has to ask before each
insert or sample.
"""

import math
import time
from collections.abc import Callable
from typing import Any

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.replay.limiter import RateLimiter, smallest_error_buffer

# Fraction of the buffer's capacity. More would replace the training data in large bursts.
_SHARE_IN_FLIGHT = 0.05
_MAX_BURST = 0.5  # fraction of the capacity by which a burst may put self-play ahead
_UNLIMITED = 1 << 60  # of positions


class FleetLimiter(RateLimiter):
    """Keeps the replay ratio at its target while other processes insert and sample.

    It cannot deadlock. A reservation counts as inserted, but every lease ends and returns what it
    did not use. Without reservations it behaves like `RateLimiter`, with a band wide enough for the
    longest lease.

    Games of similar length end together, so their positions arrive in bursts that exceed the band.
    Self-play would then wait while the learner uses them, and the learner until the next games end.
    A burst therefore counts against self-play only as fast as further moves are played.

    Args:
        capacity: Capacity of the replay buffer, which bounds the length of leases.
        num_games: Positions in the shortest lease: one step of each of a worker's environments.
        num_leases: Maximum number of concurrent leases.
        num_batches: Batches that the learner samples ahead.
        error_buffer: None chooses a width that accommodates all of these.

    Raises:
        ValueError: `error_buffer` is too narrow for the shortest lease.
    """

    def __init__(
        self,
        *,
        samples_per_insert: float,
        min_size: int,
        batch_size: int,
        capacity: int,
        num_games: int,
        num_leases: int,
        num_batches: int,
        error_buffer: float | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        super().__init__(
            samples_per_insert=samples_per_insert,
            min_size=min_size,
            batch_size=batch_size,
            insert_quantum=num_games,
            error_buffer=error_buffer,
            clock=clock,
        )
        self._batch_size, self._num_games = batch_size, num_games
        self._capacity, self._num_batches = capacity, num_batches
        self._own_width = error_buffer is None
        self._burst = self._max_burst = 0
        self.reserved = 0
        """Positions reserved by leases in progress."""
        self.held: int | None = None
        """Positions in the buffer at the last count, plus those inserted since. Inserts are not
        throttled while this is below `min_size`."""
        self.longest_lease = num_games
        """Maximum reservation of one lease, a multiple of `num_games`."""
        self.resize(num_leases)

    @classmethod
    def of(cls, config: Config, clock: Callable[[], float] = time.monotonic) -> "FleetLimiter":
        """Returns the limiter of a run, for one lease until it is resized."""
        assert isinstance(config.runtime, RayRuntimeConfig)
        replay = config.replay
        return cls(
            samples_per_insert=replay.samples_per_insert,
            min_size=replay.min_size,
            batch_size=config.learner.batch_size,
            capacity=min(replay.min_window or replay.capacity, replay.capacity),
            num_games=config.selfplay.num_games,
            num_leases=1,
            num_batches=config.runtime.prefetch,
            error_buffer=replay.error_buffer,
            clock=clock,
        )

    @property
    def allowance(self) -> int:
        """Total number of positions that the learner may sample."""
        if self.ended:
            return _UNLIMITED
        if self.inserts < self.min_size:
            return self.samples
        return max(self.samples, math.floor(self.due + self.error_buffer))

    def resize(self, num_leases: int, max_in_flight: int | None = None) -> None:
        """Adapts the lease length and the band to a new number of concurrent leases.

        Args:
            max_in_flight: An additional limit on the positions of all leases together. Bursts then
                count in full, so that self-play keeps to it.
        """
        in_flight = int(self._capacity * _SHARE_IN_FLIGHT)
        may_burst = self._own_width and max_in_flight is None
        self._max_burst = int(self._capacity * _MAX_BURST) if may_burst else 0
        if max_in_flight is not None:
            in_flight = min(in_flight, max_in_flight)
        share = in_flight // max(1, num_leases)
        longest = max(1, share // self._num_games) * self._num_games
        if self._own_width:
            ahead = longest * max(1, num_leases) * self.samples_per_insert
            ahead += self._batch_size * self._num_batches
            self.error_buffer = max(self._least_width(longest), ahead)
        else:
            while longest > self._num_games and self.error_buffer < self._least_width(longest):
                longest -= self._num_games
        self.longest_lease = longest

    def _least_width(self, lease: int) -> float:
        return smallest_error_buffer(
            samples_per_insert=self.samples_per_insert,
            batch_size=self._batch_size,
            insert_quantum=lease,
        )

    def reserve(self, count: int) -> bool:
        """Reserves `count` positions; returns False if self-play is too far ahead."""
        if count > self.longest_lease:
            raise ValueError(
                f"a lease of {count} positions; the limiter's band allows {self.longest_lease}"
            )
        fits = self.can_insert(self.reserved + count - self._burst)
        # A buffer that lost or retired its positions must refill, however far ahead self-play is.
        refills = self.held is not None and self.held + self.reserved < self.min_size
        if not (fits or refills):
            return False
        self.reserved += count
        return True

    def settle(self, reserved: int, inserted: int) -> None:
        """Ends a lease that reserved `reserved` positions and inserted `inserted`."""
        self.reserved -= reserved
        self.record_insert(inserted)
        if self.held is not None:  # otherwise refilling would continue until the next count
            self.held += inserted

    def note_burst(self, played: int, inserted: int) -> None:
        """Records the moves of a lease, and the positions of the segments that it completed."""
        self._burst = min(max(self._burst + inserted - played, 0), self._max_burst)

    def record_sample(self, count: int) -> None:
        """Records `count` sampled positions."""
        super().record_sample(count)
        self.can_sample(self._batch_size)  # updates the wait timer

    def restore(self, state: dict[str, Any]) -> None:
        """Restores the result of `state`, dropping the reservations of unfinished leases."""
        super().restore(state)
        self.reserved = 0
