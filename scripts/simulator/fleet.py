"""Runs the real scheduler, rate limiter and replay shards on a virtual clock.

It omits failures, checkpoints, evaluations, the controller and the speed of the network.
"""

import heapq
import itertools
import math
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.replay.batch import Batch
from muzero.replay.episode import Segment
from muzero.replay.segment_block import SegmentBlock
from muzero.replay.storage import RootPositions
from muzero.runtime.fleet.insert_log import Stamp
from muzero.runtime.fleet.leases import Lease, LeaseReport
from muzero.runtime.fleet.limiter import FleetLimiter
from muzero.runtime.fleet.messages import SELFPLAY, ShardAddress
from muzero.runtime.fleet.scheduler import LEASES_AHEAD, Scheduler
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.hardware import num_workers
from muzero.selfplay import Totals
from reanalyze import Refreshed

EXCHANGE_SECONDS = 0.05
"""Between two reports of the learner, which also renew its allowance."""
Process = Iterator[float]
"""Yields the seconds that each of its activities takes."""


class Costs(NamedTuple):
    """Seconds per position."""

    move: float
    sample: float
    """Of a learner step."""
    target: float = 0.0
    """Of reanalyze."""
    shard: float = 0.0
    """Of a shard, for each position that it stores or samples."""


class Played(NamedTuple):
    """The result of a self-play lease."""

    segments: list[Segment]
    totals: Totals


class Work(Protocol):
    """What the workers and the learner compute."""

    spec: EnvSpec

    def publish(self, version: int) -> None:
        """Makes the learner's weights those of the following leases."""

    def play(self, worker: int, num_moves: int) -> Played:
        """Makes moves in all games of a worker."""

    def refresh(self, positions: RootPositions) -> Refreshed:
        """Reanalyzes positions."""

    def learn(self, batch: Batch, shard: ReplayShard) -> None:
        """Takes a learner step, and sends any priorities."""


@dataclass(slots=True)
class Counters:
    """Totals since the last `SimulatedFleet.run` began."""

    seconds: float = 0.0
    worker_seconds: float = 0.0
    learner_seconds: float = 0.0
    shard_seconds: float = 0.0
    moves: int = 0
    steps: int = 0
    age: float = 0.0
    """The sum over the steps of their samples' mean age, in learner steps."""
    in_flight: int = 0
    """The sum over the steps of the positions that had been played, but not inserted."""


class SimulatedFleet:
    """The workers, shards and learner of a config with `runtime=ray`."""

    def __init__(self, config: Config, costs: Costs, work: Work) -> None:
        runtime = config.runtime
        assert isinstance(runtime, RayRuntimeConfig)
        reanalyzes = config.reanalyze.fresh_fraction > 0.0
        if reanalyzes and not config.paces_reanalyze:
            raise ValueError(
                "the simulator has no controller; use algorithm=muzero or reanalyze=off"
            )
        self._config = config
        self._publish_seconds = runtime.publish_seconds
        self._costs = costs
        self._work = work
        self.now = 0.0
        self.step = 0
        self._version = 0
        self._published_at = 0.0
        self._allowance = 0
        self._is_learning = False
        self._counters = Counters()

        self.limiter = FleetLimiter.of(config, lambda: self.now)
        self.scheduler = Scheduler(
            config, self.limiter, lease_seconds=runtime.lease_seconds, reanalyzes=reanalyzes
        )
        self._queues: list[deque[Lease]] = [deque() for _ in range(num_workers(config))]
        self._free = deque(list(range(len(self._queues))) * LEASES_AHEAD)
        self.scheduler.resize(len(self._queues))
        count = runtime.num_replay_shards
        self.shards = [
            ReplayShard(config, work.spec, i, count, 0, None, True) for i in range(count)
        ]
        self._addresses = {i: ShardAddress(i, 0, shard) for i, shard in enumerate(self.shards)}
        self._shard_free_at = [0.0] * count
        self._turns = itertools.cycle(range(count))

        self._events: list[tuple[float, int, Process]] = []
        self._order = itertools.count()
        self._schedule(self._supervise())

    def run(self, is_done: Callable[[], bool]) -> Counters:
        """Advances the clock until `is_done()`, and returns what has happened meanwhile."""
        self._counters = Counters(seconds=-self.now)
        while not is_done():
            self.now, _, process = heapq.heappop(self._events)
            if (seconds := next(process, None)) is not None:
                self._schedule(process, seconds)
        self._counters.seconds += self.now
        return self._counters

    def _schedule(self, process: Process, seconds: float = 0.0) -> None:
        heapq.heappush(self._events, (self.now + seconds, next(self._order), process))

    def _supervise(self) -> Process:
        batch_size = self._config.learner.batch_size
        while True:
            self.limiter.record_sample(self.step * batch_size - self.limiter.samples)
            self._allowance = self.limiter.allowance // batch_size
            if not self._is_learning and self.step < self._allowance:
                self._is_learning = True
                self._schedule(self._learn())
            self._grant()
            if not self._events:
                raise RuntimeError(f"the fleet is deadlocked at learner step {self.step}")
            # Nothing changes before the next event.
            waits = math.ceil((self._events[0][0] - self.now) / EXCHANGE_SECONDS)
            yield EXCHANGE_SECONDS * max(waits, 1)

    def _grant(self) -> None:
        while self._free:
            lease = self.scheduler.next_lease(
                self.now,
                learner_step=self.step,
                version=self._version,
                shards=self._addresses,
                store=None,
                servers=(),
            )
            if lease is None:
                return
            # As in the supervisor, idle workers come first, in the order of their indices.
            worker = min(self._free, key=lambda each: (len(self._queues[each]), each))
            self._free.remove(worker)
            self._queues[worker].append(lease)
            if len(self._queues[worker]) == 1:
                self._schedule(self._serve(worker))

    def _serve(self, worker: int) -> Process:
        queue = self._queues[worker]
        report = LeaseReport(lease=queue[0])
        start = self.now
        yield from (
            self._play(worker, report) if queue[0].kind == SELFPLAY else self._refresh(report)
        )
        report.seconds = self.now - start
        self.scheduler.done(report, self.now)

        queue.popleft()
        self._free.append(worker)
        if queue:
            self._schedule(self._serve(worker))
        self._grant()

    def _play(self, worker: int, report: LeaseReport) -> Process:
        lease = report.lease
        segments, report.totals = self._work.play(worker, lease.amount)
        yield from self._search(report.totals.env_steps * self._costs.move)
        self._counters.moves += report.totals.env_steps
        if segments:
            block = SegmentBlock.of(segments)
            yield self._use_shard(lease.shard.index, block.num_sampled)
            stamp = Stamp(worker, 0, next(self._order))
            report.inserted = lease.shard.handle.insert(stamp, block).inserted

    def _refresh(self, report: LeaseReport) -> Process:
        shard = report.lease.shard
        for _ in range(report.lease.amount):
            taken = shard.handle.take(self._config.reanalyze.batch_size, self._version, self.step)
            if taken is None:
                yield EXCHANGE_SECONDS
                return
            refreshed = self._work.refresh(taken.positions)
            yield from self._search(len(refreshed.root_value) * self._costs.target)
            shard.handle.give_back(taken.ticket, refreshed)
            report.searched += len(refreshed.root_value)

    def _search(self, seconds: float) -> Process:
        yield seconds
        self._counters.worker_seconds += seconds

    def _use_shard(self, index: int, num_positions: int) -> float:
        """Queues work for a shard, and returns the seconds until it is done."""
        seconds = num_positions * self._costs.shard
        self._counters.shard_seconds += seconds
        self._shard_free_at[index] = max(self._shard_free_at[index], self.now) + seconds
        return self._shard_free_at[index] - self.now

    def _learn(self) -> Process:
        size = self._config.learner.batch_size
        while self.step < self._allowance:
            shard = self.shards[next(self._turns)]
            for batch in shard.sample(size, 1, self.step).batches:
                self._work.learn(batch, shard)
                # Batches are prefetched from all shards while the learner computes.
                assembly = self._use_shard(shard.index, size) / len(self.shards)
                yield max(size * self._costs.sample, assembly)
                self._note_step(batch)
        self._is_learning = False

    def _note_step(self, batch: Batch) -> None:
        counters = self._counters
        counters.learner_seconds += len(batch.slot) * self._costs.sample
        counters.steps += 1
        counters.age += self.step - float(batch.behaviour_version.mean())
        counters.in_flight += self.scheduler.totals.env_steps - self.limiter.inserts
        self.step += 1
        if self.now - self._published_at >= self._publish_seconds:
            self._published_at = self.now
            self._version = self.step
            self._work.publish(self.step)
