"""A search worker, which runs self-play or reanalyze as its lease specifies."""

import logging
import socket
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import asdict, fields
from functools import partial
from typing import Any, Protocol

import numpy as np
import psutil

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.envs.task.conversion import deferred_warnings
from muzero.inference import ServerLost
from muzero.replay.episode import Segment
from muzero.replay.segment_block import SegmentBlock
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_seed
from muzero.runtime.fleet.insert_log import Stamp
from muzero.runtime.fleet.leases import Lease, LeaseReport
from muzero.runtime.fleet.messages import (
    SELFPLAY,
    InsertAck,
    Positions,
    ShardAddress,
    ShardLost,
    StoreLost,
)
from muzero.runtime.fleet.models import OwnModels
from muzero.runtime.revision import Revision
from muzero.selfplay import BEGUN_ANEW, SelfPlay, Totals
from muzero.selfplay.interface import Games
from muzero.selfplay.selfplay import copy_failure_of
from muzero.weights import Arrays, to_tensors
from reanalyze import Refreshed
from reanalyze.batch_queue import Assignment
from reanalyze.batches import search_request

logger = logging.getLogger(__name__)

# Larger messages are hard to fit into an object store that is nearly full.
_BLOCK_BYTES = 16_000_000
_MAX_UNSENT = 64  # blocks
_PAUSE_SECONDS = 0.25  # after a failed insert; a shard takes seconds to restart
# Sleeps between attempts while the batch queue is full. The lease ends after the last one, so
# that the worker is free for self-play if that is what the learner is waiting for.
_QUEUE_PAUSES = (0.005, 0.01, 0.02, 0.04, 0.04, 0.04)


class WorkerCalls(Protocol):
    """A worker's calls to other roles. A shard that misses the deadline raises `ShardLost`."""

    def pull_weights(self, store: Any, version: int | None) -> tuple[int, Arrays] | None:
        """Returns the version and the acting weights if newer than `version`, else None.

        Raises:
            StoreLost: The weight store does not respond.
        """

    def pull_target(self, store: Any, version: int | None) -> tuple[int, Arrays] | None:
        """Like `pull_weights`, for the learner's target network."""

    def begin_batch(self, shard: ShardAddress, worker: int, version: int) -> Assignment | None:
        """Gets a batch to search from a shard; None if its queue has no room."""

    def finish_batch(
        self, shard: ShardAddress, worker: int, ticket: int, result: Refreshed | None
    ) -> bool:
        """Returns the result of a batch's search, which queues it for the learner."""

    def insert(self, shard: ShardAddress, stamp: Stamp, block: SegmentBlock) -> InsertAck:
        """Inserts segments into a shard."""

    def take(
        self, shard: ShardAddress, count: int, version: int, learner_step: int
    ) -> Positions | None:
        """Leases a shard's stalest positions; None if none is older than `version`."""

    def give_back(self, shard: ShardAddress, ticket: int, refreshed: Refreshed) -> bool:
        """Returns the new targets of leased positions."""


class SearchWorker:
    """Processes one lease at a time, with the latest weights at its start.

    Self-play and reanalyze are both batched searches, so a worker switches between them at no cost.
    Segments that a lost shard did not confirm are kept and resent with the same stamp.

    Args:
        incarnation: Number of earlier starts of this worker. Each gets different random numbers.
        models: Provides the models for self-play, one per group of environments.
    """

    def __init__(
        self, config: Config, index: int, incarnation: int, calls: WorkerCalls, models: OwnModels
    ) -> None:
        self._builder = builder = Builder.of(config)
        self._config, self._calls, self._models = config, calls, models
        self.index, self.incarnation = index, incarnation
        self._group_models = models.groups(builder)
        self._refreshing_model = models.refreshing(builder)
        self._build()
        self._threads = ThreadPoolExecutor(len(self._groups), thread_name_prefix="games")
        self.store: Any = None
        """The weight store of the current lease."""
        self._weights: tuple[int, Arrays] | None = None
        self._sequence = 0
        self._unsent: deque[tuple[int, Stamp, SegmentBlock]] = deque()
        self._process = psutil.Process()
        self._split: dict[str, float] = {}

    def _build(self) -> None:
        """Creates self-play and reanalyze, whose own networks have yet to load weights."""
        self._groups = [
            self._builder.selfplay(
                num_games=num_games,
                model=model,
                seed=role_seed(self._config, Role.WORKER, self.index, self.incarnation, group),
            )
            for group, (num_games, model) in enumerate(self._group_models)
        ]
        self._refresher = self._builder.refresher(self._refreshing_model)
        self._target_version: int | None = None

    def _revise(self, revision: Revision | None) -> None:
        """Continues the episodes with the revised settings, if they are new to this worker."""
        if revision is None or revision == Revision.of(self._builder.config):
            return
        revision.apply(self._builder.config)
        arrays, meta = self.state()
        for group in self._groups:
            group.env.close()
        self._build()
        if reason := self.restore(arrays, meta):
            logger.warning(BEGUN_ANEW, f"search worker {self.index}", reason)

    def work(self, lease: Lease) -> LeaseReport:
        """Processes a lease.

        Raises:
            RuntimeError: The environment or the search failed. The message names the worker, its
                seed, its host and the cause.
        """
        start = time.monotonic()
        self._split = {"search": 0.0, "insert": 0.0, "weights": 0.0}
        report = LeaseReport(lease=lease)
        self.store = lease.store
        try:
            self._revise(lease.revision)
            if lease.kind == SELFPLAY:
                self._pull(lease)
                with deferred_warnings() as report.warnings:
                    self._play(lease, report)
            elif self._config.reanalyze.searches_samples:
                self._fill_queue(lease, report)
            else:
                self._pull(lease)
                self._reanalyze_stalest(lease, report)
        except StoreLost:
            # There are no weights to work with. The next lease names the restarted store.
            return report
        except Exception as error:
            seed = role_seed(self._config, Role.WORKER, self.index, self.incarnation)
            raise RuntimeError(
                f"search worker {self.index} (incarnation {self.incarnation}, seed "
                f"{seed.entropy} branch {list(seed.spawn_key)}, host {socket.gethostname()}) "
                f"failed in a {lease.kind} lease: {error!r}"
            ) from error
        report.split, report.seconds = self._split, time.monotonic() - start
        report.memory_bytes = self._process.memory_info().rss
        report.used_local_inference = self._models.is_substituted
        return report

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns the unfinished episodes as arrays and JSON, for a checkpoint."""
        arrays: Arrays = {}
        meta: dict[str, Any] = {"groups": []}
        for number, group in enumerate(self._groups):
            own, state = group.state()
            arrays |= {f"{number}/{name}": array for name, array in own.items()}
            meta["groups"].append(state)
        return arrays, meta

    def records(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns only the best episodes of `state`."""
        kept = [each.best_episode.record() for each in self._groups if isinstance(each, SelfPlay)]
        return {}, {"groups": [{"best_episode": each} for each in kept if each]}

    def restore(self, arrays: Arrays, meta: dict[str, Any]) -> str | None:
        """Restores saved episodes. Returns why some had to be restarted, or None."""
        if len(meta["groups"]) != len(self._groups):
            return (
                f"the number of environment groups changed from {len(meta['groups'])} to "
                f"{len(self._groups)}"
            )
        reasons = []
        for number, (group, state) in enumerate(zip(self._groups, meta["groups"], strict=True)):
            prefix = f"{number}/"
            own = {
                name.removeprefix(prefix): array
                for name, array in arrays.items()
                if name.startswith(prefix)
            }
            reasons.append(group.restore(own, state))
        return next(filter(None, reasons), None)

    def close(self) -> None:
        """Closes the models and the environments."""
        self._threads.shutdown()
        self._models.close()
        for group in self._groups:
            group.env.close()

    def _pull(self, lease: Lease) -> None:
        with self._measured("weights"):
            self._load_newest(lease)

    def _load_newest(self, lease: Lease) -> None:
        known = None if self._weights is None else self._weights[0]
        try:
            self._weights = self._calls.pull_weights(lease.store, known) or self._weights
        except StoreLost:
            if known is None:
                raise
        if self._weights is None:
            raise StoreLost("the weight store has no weights yet")
        version, arrays = self._weights
        self._models.prepare(version, arrays, lease.servers)
        for model in self._local_models():
            if model.version != version:
                model.load(to_tensors(arrays), version)

    def _local_models(self) -> list[Any]:
        models: list[Any] = [group.model for group in self._groups]
        if self._refresher is not None and self._config.reanalyze.takes_leases:
            models.append(self._refresher.model)
        return [model for model in models if self._models.takes_weights(model)]

    def _play(self, lease: Lease, report: LeaseReport) -> None:
        before = [asdict(group.totals) for group in self._groups]

        def play(group: Games) -> list[Segment]:
            return [
                segment
                for _ in range(lease.amount)
                for segment in self._retry(lambda: group.play(lease.learner_step), group.model)
            ]

        with self._measured("search"):
            if len(self._groups) == 1:
                segments = play(self._groups[0])
            else:  # while one group waits for its network, the other steps
                segments = [s for part in self._threads.map(play, self._groups) for s in part]
        report.totals = _difference(self._groups, before)
        report.copy_failure = next(filter(None, map(copy_failure_of, self._groups)), None)
        report.version = min(group.model.version for group in self._groups)
        report.metrics = _means([group.report() for group in self._groups])
        for chunk in _chunks(segments):
            self._sequence += 1
            stamp = Stamp(self.index, self.incarnation, self._sequence)
            self._unsent.append((lease.shard.index, stamp, SegmentBlock.of(chunk)))
        with self._measured("insert"):
            self._send(lease.shard, report)

    def _send(self, shard: ShardAddress, report: LeaseReport) -> None:
        """Sends the unconfirmed blocks for `shard` in order, and keeps those for other shards."""
        waiting: deque[tuple[int, Stamp, SegmentBlock]] = deque()
        lost = False
        for index, stamp, block in self._unsent:
            if lost or index != shard.index:
                waiting.append((index, stamp, block))
                continue
            try:
                report.inserted += self._calls.insert(shard, stamp, block).inserted
            except ShardLost:
                lost = True
                waiting.append((index, stamp, block))
                time.sleep(_PAUSE_SECONDS)
        while len(waiting) > _MAX_UNSENT:
            report.lost += waiting.popleft()[2].num_sampled
        self._unsent = waiting

    def _reanalyze_stalest(self, lease: Lease, report: LeaseReport) -> None:
        refresher = self._refresher
        if refresher is None:
            raise AssertionError("got a reanalyze lease, but reanalyze is off")
        assert self._weights is not None
        # A server's weights may be slightly older. Targets that are not newer are not written.
        report.version = self._weights[0]
        for _ in range(lease.amount):
            try:
                with self._measured("insert"):
                    taken = self._calls.take(
                        lease.shard,
                        self._config.reanalyze.batch_size,
                        report.version,
                        lease.learner_step,
                    )
                if taken is None:
                    return
                with self._measured("search"):
                    refreshed = self._retry(
                        partial(refresher.refresh, taken.positions), refresher.model
                    )
                with self._measured("insert"):
                    self._calls.give_back(lease.shard, taken.ticket, refreshed)
            except ShardLost:
                return
            report.searched += len(refreshed.root_value)

    def _fill_queue(self, lease: Lease, report: LeaseReport) -> None:
        """Searches sampled batches with the target network until the lease's time is up."""
        runtime = self._config.runtime
        assert isinstance(runtime, RayRuntimeConfig)
        self._split["queue"] = 0.0
        deadline, num_misses = time.monotonic() + runtime.lease_seconds, 0
        while num_misses < len(_QUEUE_PAUSES):
            if self._search_batch(lease, report):
                num_misses = 0
            else:
                with self._measured("queue"):
                    time.sleep(_QUEUE_PAUSES[num_misses])
                num_misses += 1
            if time.monotonic() >= deadline:
                return

    def _search_batch(self, lease: Lease, report: LeaseReport) -> bool:
        """Adds one batch to the shard's queue; returns False if that is not possible right now."""
        refresher = self._refresher
        assert refresher is not None
        # The target network can change several times during a lease.
        with self._measured("weights"), suppress(StoreLost):
            if (newer := self._calls.pull_target(lease.store, self._target_version)) is not None:
                self._target_version, weights = newer
                refresher.model.load(to_tensors(weights), self._target_version)
        if self._target_version is None:
            return False
        try:
            with self._measured("insert"):
                assignment = self._calls.begin_batch(lease.shard, self.index, self._target_version)
            if assignment is None:
                return False
            with self._measured("search"):
                result = search_request(
                    assignment.request, refresher.refresh, self._config.reanalyze.batch_size
                )
            with self._measured("insert"):
                self._calls.finish_batch(lease.shard, self.index, assignment.ticket, result)
        except ShardLost:
            return False
        report.searched += len(assignment.request)
        return True

    def _retry[T](self, search: Callable[[], T], model: Any) -> T:
        """Returns the result of `search`, restarting it whenever its inference server is lost."""
        while True:
            try:
                return search()
            except ServerLost as error:
                logger.warning("worker %d: an inference server is lost: %s", self.index, error)
                self._models.lost(model)

    @contextmanager
    def _measured(self, what: str) -> Iterator[None]:
        start = time.monotonic()
        try:
            yield
        finally:
            self._split[what] += time.monotonic() - start


def _difference(groups: Sequence[Games], before: Sequence[dict[str, int]]) -> Totals:
    """Returns the increase of the counters since `before`, summed over the groups."""
    return Totals(
        **{
            field.name: sum(
                getattr(group.totals, field.name) - old[field.name]
                for group, old in zip(groups, before, strict=True)
            )
            for field in fields(Totals)
        }
    )


def _means(reports: Sequence[dict[str, float]]) -> dict[str, float]:
    """Averages metrics over the groups, except for the totals that the supervisor counts."""
    totals = {f"selfplay/{field.name}" for field in fields(Totals)}
    names = {name for report in reports for name in report} - totals
    return {
        name: float(np.mean([report[name] for report in reports if name in report]))
        for name in sorted(names)
    }


def _chunks(segments: Sequence[Segment]) -> list[list[Segment]]:
    """Groups segments into messages of at most 16 MB."""
    chunks: list[list[Segment]] = []
    size = _BLOCK_BYTES
    for segment in segments:
        nbytes = segment.frame.nbytes + segment.policy.nbytes + segment.legal.nbytes
        if size + nbytes > _BLOCK_BYTES:
            chunks.append([])
            size = 0
        chunks[-1].append(segment)
        size += nbytes
    return chunks
