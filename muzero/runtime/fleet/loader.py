"""Loads batches ahead of the learner, and attributes its waiting time to causes."""

import math
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

import numpy as np

from muzero.replay.batch import Batch
from muzero.runtime.fleet.messages import Samples, ShardAddress, ShardLost

LIMITER, ASSEMBLY, TRANSFER, REANALYZE = "limiter", "assembly", "transfer", "reanalyze"
CAUSES = (LIMITER, ASSEMBLY, TRANSFER, REANALYZE)
MAX_THREADS = 8
_PAUSE_SECONDS = 0.25  # after a shard was lost or had nothing to sample
_QUEUE_PAUSES = (0.002, 0.005, 0.01, 0.02)  # between polls of an empty batch queue
_MAX_REQUESTS = 64  # per shard, after which a shard's mass is refreshed by asking it


class WaitAccount:
    """Attributes the time that the learner is blocked to what the loader threads are doing.

    The threads report their stage with `enter` and `leave`. A wait counts as `transfer` if a batch
    is being copied to the device, else as `assembly` if a shard is building one, else as
    `reanalyze` if no searched batch is queued, and otherwise as `limiter`. The class is
    thread-safe.
    """

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock, self._lock = clock, threading.Lock()
        self._active = dict.fromkeys(CAUSES, 0)
        self._seconds = dict.fromkeys(CAUSES, 0.0)
        self._since: float | None = None

    def enter(self, stage: str) -> None:
        """Records that a loader thread starts a stage."""
        self._change(stage, 1)

    def leave(self, stage: str) -> None:
        """Records that a loader thread ends a stage."""
        self._change(stage, -1)

    def begin(self) -> None:
        """Records that the learner starts to wait."""
        with self._lock:
            self._since = self._clock()

    def end(self) -> None:
        """Records that the learner stops waiting."""
        with self._lock:
            self._charge()
            self._since = None

    def take(self) -> dict[str, float]:
        """Returns the seconds per cause since the last call, including a wait in progress."""
        with self._lock:
            self._charge()
            seconds, self._seconds = self._seconds, dict.fromkeys(CAUSES, 0.0)
            return seconds

    def _change(self, stage: str, by: int) -> None:
        with self._lock:
            self._charge()
            self._active[stage] += by

    def _charge(self) -> None:
        if self._since is None:
            return
        now = self._clock()
        cause = next((c for c in (TRANSFER, ASSEMBLY, REANALYZE) if self._active[c]), LIMITER)
        self._seconds[cause] += now - self._since
        self._since = now


class SampleCalls(Protocol):
    """The learner's call to a shard, which raises `ShardLost` if that does not respond."""

    def sample(
        self, shard: ShardAddress, batch_size: int, count: int, newest_version: int
    ) -> Samples:
        """Fetches up to `count` batches from a shard."""


class Ready(NamedTuple):
    """A batch that is ready for the learner."""

    batch: Batch
    inputs: Any
    """The result of `prepare`."""
    shard: ShardAddress


class Loader:
    """Threads that fetch batches from the shards, within the allowance and the queue depth.

    Args:
        prepare: Converts a batch to inputs on the learner's device.
        depth: Number of batches to keep ready.
        threads: Number of concurrent requests.
        seed: Seeds the choice of shards.
        max_weights_age: Batches that were searched with older weights are discarded.
    """

    def __init__(
        self,
        calls: SampleCalls,
        prepare: Callable[[Batch], tuple[Batch, Any]],
        waits: WaitAccount,
        *,
        batch_size: int,
        depth: int,
        threads: int,
        seed: np.random.SeedSequence,
        max_weights_age: float = math.inf,
    ) -> None:
        self._max_weights_age = max_weights_age
        self.num_discarded = 0
        """Batches that became too stale while they waited here."""
        self._calls, self._prepare, self._waits = calls, prepare, waits
        self._batch_size, self._rng = batch_size, np.random.default_rng(seed)
        self._lock = threading.Lock()
        # Every needless wake-up takes the GIL from the learner, so there are two conditions, and
        # threads start only on demand.
        self._filled, self._room = (threading.Condition(self._lock) for _ in range(2))
        self._ready: deque[tuple[Ready, float]] = deque()  # with the last version that may use it
        self._shards: list[ShardAddress] = []
        self._mass: dict[int, float] = {}  # as last reported, by shard
        self._asked: dict[int, int] = {}  # number of the last request to each shard
        self._requests = 0
        self._allowance = self._requested = self.sampled = 0
        self._in_flight = 0
        self._version = 0
        self._is_queue_empty = False  # the shards have no searched batches to spare
        self._stopped = False
        self._error: BaseException | None = None
        self._threads: list[threading.Thread] = []
        self._depth = self._active_threads = 0
        self.tune(depth, threads)

    @property
    def num_ready(self) -> int:
        """Number of ready batches."""
        return len(self._ready)

    def allow(self, total: int) -> None:
        """Allows `total` positions to be sampled in all. The allowance never shrinks."""
        with self._lock:
            self._allowance = max(self._allowance, total)
            self._room.notify_all()

    def connect(self, shards: list[ShardAddress]) -> None:
        """Sets the shards to sample from."""
        with self._lock:
            self._shards = list(shards)
            self._mass = {s.index: self._mass[s.index] for s in shards if s.index in self._mass}
            self._asked = {s.index: self._asked[s.index] for s in shards if s.index in self._asked}
            self._room.notify_all()

    def tune(self, depth: int, threads: int) -> None:
        """Sets the queue depth and the number of concurrent requests."""
        with self._lock:
            self._depth, self._active_threads = depth, min(threads, MAX_THREADS)
            for number in range(len(self._threads), self._active_threads):
                thread = threading.Thread(
                    target=self._serve, args=(number,), name="loader", daemon=True
                )
                self._threads.append(thread)
                thread.start()
            self._room.notify_all()

    def note_version(self, version: int) -> None:
        """Sets the learner's current version, from which the ages of data are measured."""
        self._version = version

    def next(self, interrupted: Callable[[], bool]) -> Ready | None:
        """Waits for the oldest ready batch. Returns None once `interrupted` is true; see `wake`."""
        with self._lock:
            if not self._has_usable_batch() and self._error is None:
                self._waits.begin()
                try:
                    while not self._has_usable_batch() and self._error is None:
                        if interrupted():
                            return None
                        self._filled.wait(1.0)
                finally:
                    self._waits.end()
            if self._error is not None:
                raise self._error
            ready, _ = self._ready.popleft()
            self._room.notify_all()
            return ready

    def _has_usable_batch(self) -> bool:
        """Discards stale batches at the front of the queue and returns their allowance."""
        while self._ready and self._version > self._ready[0][1]:
            self._ready.popleft()
            self.num_discarded += 1
            self._requested -= self._batch_size
            self.sampled -= self._batch_size
            self._room.notify_all()
        return bool(self._ready)

    def wake(self) -> None:
        """Makes a blocked `next` check `interrupted` immediately."""
        with self._lock:
            self._filled.notify_all()

    def close(self) -> None:
        """Stops the threads."""
        with self._lock:
            self._stopped = True
            self._room.notify_all()
        for thread in self._threads:
            thread.join(5.0)

    def _serve(self, number: int) -> None:
        num_misses = 0  # consecutive requests that found the batch queue empty
        try:
            while (job := self._next_job(number)) is not None:
                num_misses = self._load(*job, num_misses)
        except BaseException as error:  # re-raised in the learner's thread
            with self._lock:
                self._error = error
                self._filled.notify_all()

    def _next_job(self, number: int) -> tuple[ShardAddress, int] | None:
        """Waits for room and returns a shard and a number of batches; None after `close`."""
        with self._lock:
            while not self._stopped:
                room = self._depth - len(self._ready) - self._in_flight
                allowed = (self._allowance - self._requested) // self._batch_size
                half = max(1, self._depth // 2)
                count = min(room, allowed, half)
                # Request half a queue per message, to save round trips.
                is_due = room >= half or not self._ready
                # One thread is enough to poll an empty batch queue; more would only slow the shard.
                threads = 1 if self._is_queue_empty else self._active_threads
                if number < threads and count > 0 and is_due and self._shards:
                    self._in_flight += count
                    self._requested += count * self._batch_size
                    return self._choose(), count
                self._room.wait()
            return None

    def _choose(self) -> ShardAddress:
        """Samples a shard in proportion to its mass, or returns one that is overdue for a check."""
        self._requests += 1
        longest = _MAX_REQUESTS * len(self._shards)
        chosen = min(self._shards, key=lambda shard: self._asked.get(shard.index, -longest))
        if self._requests - self._asked.get(chosen.index, -longest) < longest:
            mass = np.array([self._mass.get(shard.index, 0.0) for shard in self._shards]) + 1e-12
            chosen = self._shards[int(self._rng.choice(len(mass), p=mass / mass.sum()))]
        self._asked[chosen.index] = self._requests
        return chosen

    def _load(self, shard: ShardAddress, count: int, num_misses: int) -> int:
        """Fetches up to `count` batches and returns the new `num_misses`."""
        samples: Samples | None = None
        stage = REANALYZE if num_misses else ASSEMBLY
        self._waits.enter(stage)
        try:
            samples = self._calls.sample(shard, self._batch_size, count, self._version)
        except ShardLost:
            pass
        finally:
            self._waits.leave(stage)
        batches = [] if samples is None else samples.batches
        versions = None if samples is None else samples.versions
        for number, batch in enumerate(batches):
            last_version = (
                math.inf if versions is None else versions[number] + self._max_weights_age
            )
            self._waits.enter(TRANSFER)
            try:
                augmented, inputs = self._prepare(batch)
            finally:
                self._waits.leave(TRANSFER)
            with self._lock:
                self._in_flight -= 1
                self.sampled += self._batch_size
                self._ready.append((Ready(augmented, inputs, shard), last_version))
                self._filled.notify_all()
        missing = count - len(batches)
        with self._lock:
            if samples is not None and shard in self._shards:
                self._mass[shard.index] = samples.mass
            self._is_queue_empty = versions is not None and missing > 0
            self._in_flight -= missing
            self._requested -= missing * self._batch_size
            self._room.notify_all()
        if missing and versions is None:
            time.sleep(_PAUSE_SECONDS)
        elif missing:
            num_misses = 0 if batches else min(num_misses, len(_QUEUE_PAUSES) - 1)
            self._waits.enter(REANALYZE)
            time.sleep(_QUEUE_PAUSES[num_misses])
            self._waits.leave(REANALYZE)
            return num_misses + 1
        return 0
