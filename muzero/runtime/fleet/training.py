"""The learner of a fleet: a training loop, with threads that load batches and publish weights."""

import threading
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

import numpy as np
import psutil

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.learner import Learner
from muzero.replay.batch import Batch
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_seed
from muzero.runtime.fleet.loader import Loader, SampleCalls, WaitAccount
from muzero.runtime.fleet.messages import LearnerStatus, PriorityUpdate, ShardAddress
from muzero.runtime.replicas import Finished, Replicas, make_replicas
from muzero.runtime.report import step_metrics
from muzero.runtime.update_guard import UpdateGuard
from muzero.weights import Arrays, to_arrays, to_tensors
from reanalyze.batch_queue import max_weights_age

_PRIORITY_STEPS = 8  # priorities are sent for this many steps at once


class LearnerCalls(SampleCalls, Protocol):
    """The learner's calls to other roles."""

    def update_priorities(self, shard: ShardAddress, updates: list[PriorityUpdate]) -> None:
        """Sends new priorities to a shard. They are dropped if it does not respond."""

    def publish(self, version: int, weights: Arrays) -> None:
        """Sends the acting weights to the weight store."""

    def publish_target(self, version: int, weights: Arrays) -> None:
        """Sends the target network's weights to the weight store."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The learner's part of a checkpoint, as arrays."""

    step: int
    tensors: Arrays
    meta: dict[str, Any]
    acting: Arrays
    version_offset: int
    problem: str | None = None
    """Why it must not be saved."""


class Training:
    """Trains to the last step. Other threads may query, throttle and stop it meanwhile.

    A version is the learner step plus an offset. If the learner restarts from a checkpoint after
    the fleet has seen newer versions, the offset places its versions above those, so that none
    repeats.

    Args:
        incarnation: Number of earlier starts of the learner. Each gets different random numbers.
        replicate: Adds the replicas that `learner.replicas` specifies; see `make_replicas`.
    """

    def __init__(
        self,
        config: Config,
        incarnation: int,
        calls: LearnerCalls,
        replicate: Callable[[Learner, Config], Replicas | None] = make_replicas,
    ) -> None:
        assert isinstance(config.runtime, RayRuntimeConfig)
        builder = Builder.of(config)
        self._config, self._calls = config, calls
        self._publish_seconds = config.runtime.publish_seconds
        self._learner, self._augmenter = builder.learner(), builder.augmenter(incarnation)
        self._replicas = replicate(self._learner, config)
        self._guard = UpdateGuard(self._learner)
        self._offset = 0
        self._waits = WaitAccount()
        self._loader = Loader(
            calls,
            self._prepare,
            self._waits,
            batch_size=config.learner.batch_size,
            depth=config.runtime.prefetch,
            threads=1,
            seed=role_seed(config, Role.AUGMENTATION, incarnation, 0),
            max_weights_age=max_weights_age(config),
        )
        self._first_version = 0  # of this incarnation
        self._target_version: int | None = None  # the newest that was handed to the publisher
        self._unsent_target: deque[tuple[int, Arrays]] = deque(maxlen=1)
        self._sending_target: Future[None] | None = None
        self._updates: dict[ShardAddress, list[PriorityUpdate]] = {}
        self._publisher = ThreadPoolExecutor(1, thread_name_prefix="publisher")
        self._publishing: Future[None] | None = None
        self._published_at = -float("inf")
        self._must_republish = False
        self._stop = threading.Event()
        self._has_ended = False
        self._snapshots: list[Future[Snapshot]] = []
        self._lock = threading.Lock()
        self._process = psutil.Process()
        self._reset_window()

    @property
    def version(self) -> int:
        """Version of the newest weights."""
        return self._learner.num_steps_done + self._offset

    def restore(
        self, tensors: Arrays, meta: dict[str, Any], *, offset: int, newest_version: int
    ) -> None:
        """Restores a snapshot, and continues with versions above `newest_version`."""
        copies = to_tensors(tensors)
        self._learner.restore(copies, meta)
        self._offset = max(offset, newest_version + 1 - self._learner.num_steps_done)
        self._first_version = newest_version + 1

    def start_over(self, newest_version: int) -> None:
        """Starts from untrained weights, with versions above `newest_version`."""
        self._offset = self._first_version = newest_version + 1

    def run(self) -> int:
        """Trains to the end or until `stop`, and returns the number of completed steps.

        Raises:
            TrainingDiverged: Too many consecutive steps had a non-finite loss.
        """
        learner = self._learner
        replicas = self._replicas
        self._loader.note_version(self.version)
        self._publish(wait=True)
        try:
            while learner.num_steps_done < learner.last_step and not self._stop.is_set():
                self._answer_snapshots()
                if replicas is not None and not replicas.wants_batch:
                    self._learn(replicas.settle)
                elif (ready := self._loader.next(self._is_interrupted)) is not None:
                    batch, inputs, shard = ready
                    self._learn(partial(self._update, batch, inputs, shard))
                self._publish()
            self._send_priorities()
            self._publish(wait=True)
        finally:
            self._loader.close()
            if replicas is not None:
                replicas.close()
            with self._lock:
                self._has_ended = True
            self._answer_snapshots()
            self._publisher.shutdown()
        return self._learner.num_steps_done

    def allow(self, total: int) -> None:
        """Allows this incarnation to sample `total` positions in all."""
        self._loader.allow(total)

    def connect(self, shards: list[ShardAddress]) -> None:
        """Sets the shards to sample from."""
        self._loader.connect(shards)

    def tune(self, prefetch: int, assembly_threads: int) -> None:
        """Sets the depth of the queue of ready batches and the number of concurrent requests."""
        self._loader.tune(prefetch, assembly_threads)

    def stop(self) -> None:
        """Stops after the current step."""
        self._stop.set()
        self._loader.wake()

    def snapshot(self, timeout_seconds: float) -> Snapshot:
        """Returns the state between two steps. Raises TimeoutError if a step takes too long."""
        future: Future[Snapshot] = Future()
        with self._lock:
            has_ended = self._has_ended
            if not has_ended:
                self._snapshots.append(future)
        if has_ended:
            return self._take_snapshot()
        self._loader.wake()
        return future.result(timeout_seconds)

    def status(self) -> LearnerStatus:
        """Returns the progress and the metrics since the last call."""
        with self._lock:
            seconds = time.monotonic() - self._window_start
            status = LearnerStatus(
                step=self._learner.num_steps_done,
                last_step=self._learner.last_step,
                seconds_left=self._learner.seconds_left,
                version=self.version,
                sampled=self._loader.sampled,
                means=self._means,
                lasts=self._lasts,
                steps=self._steps,
                seconds=seconds,
                busy_seconds=self._busy_seconds,
                wait_seconds=self._waits.take(),
                ready_batches=self._loader.num_ready,
                memory_bytes=self._process.memory_info().rss,
                target_age=float(np.median(self._target_ages or [0.0])),
            )
            self._reset_window()
            return status

    def republish(self) -> None:
        """Sends the weights again at the next opportunity, because the store was restarted."""
        self._must_republish = True
        self._loader.wake()

    def _reset_window(self) -> None:
        self._window_start = time.monotonic()
        self._means: dict[str, tuple[float, float]] = {}
        self._lasts: dict[str, float] = {}
        self._target_ages: list[float] = []
        self._steps, self._busy_seconds = 0, 0.0

    def _prepare(self, batch: Batch) -> tuple[Batch, Any]:
        if self._augmenter is not None:
            with self._lock:  # all loader threads share its generator
                batch = self._augmenter(batch)
        return batch, (self._replicas or self._learner).prepare(batch)

    def _update(self, batch: Batch, inputs: Any, shard: ShardAddress) -> list[Finished]:
        """Returns the steps that have finished, which with replicas may be earlier ones."""
        if self._replicas is not None:
            return self._replicas.learn(batch, inputs, shard)
        return [Finished(batch, self._learner.step(batch, inputs), shard)]

    def _learn(self, work: Callable[[], list[Finished]]) -> None:
        start = time.monotonic()
        finished = self._guard.run(work)
        busy = time.monotonic() - start
        self._loader.note_version(self.version)
        with self._lock:
            self._busy_seconds += busy
        for done in finished:
            self._note(done)

    def _note(self, done: Finished) -> None:
        """Records a step's metrics and queues its priorities for the shard."""
        batch, report, shard = done
        means, lasts = step_metrics(batch, report, self.version, self._config)
        with self._lock:
            for name, value in means.items():
                total, weight = self._means.get(name, (0.0, 0.0))
                self._means[name] = total + value, weight + 1.0
            self._lasts |= lasts
            self._target_ages.append(float(np.median(self.version - batch.target_version)))
            self._steps += 1
        if self._config.replay.prioritized and not report.skipped:
            update = batch.slot, batch.generation, report.priorities
            self._updates.setdefault(shard, []).append(update)
            if self._learner.num_steps_done % _PRIORITY_STEPS == 0:
                self._send_priorities()

    def _send_priorities(self) -> None:
        updates, self._updates = self._updates, {}
        for shard, batches in updates.items():
            self._calls.update_priorities(shard, batches)

    def _publish(self, *, wait: bool = False) -> None:
        """Publishes the weights, unless the previous ones are too recent or still being sent."""
        is_forced = self._must_republish
        # Cleared before sending and only if it was set, so that a new request is not lost.
        if is_forced:
            self._must_republish = False
        if self._config.reanalyze.searches_samples:
            self._publish_target(force=is_forced)
        if wait or is_forced:
            if self._publishing is not None:
                self._publishing.result()
            self._calls.publish(self.version, to_arrays(self._learner.acting_weights()))
            self._published_at = time.monotonic()
            return
        if time.monotonic() - self._published_at < self._publish_seconds:
            return
        if self._publishing is not None:
            if not self._publishing.done():
                return
            self._publishing.result()
        self._published_at = time.monotonic()
        metrics = {} if self._replicas is None else self._replicas.report()
        if self._config.reanalyze.searches_samples:
            metrics["learner/discarded_batches"] = self._loader.num_discarded
        with self._lock:
            self._lasts |= metrics
        weights = to_arrays(self._learner.acting_weights())
        self._publishing = self._publisher.submit(self._calls.publish, self.version, weights)

    def _publish_target(self, *, force: bool) -> None:
        """Sends the target network in the background whenever it changes."""
        target = self._learner.target
        assert target is not None
        # A restarted learner's target network must supersede the one that the workers hold.
        version = target.version(self._learner.num_steps_done) + self._offset
        version = max(version, self._first_version)
        if version == self._target_version and not force:
            return
        if self._sending_target is not None and self._sending_target.done():
            self._sending_target.result()  # raises its error
        self._target_version = version
        # Only the newest copy is kept, so a slow store cannot fill the memory.
        self._unsent_target.append((version, to_arrays(target.weights())))
        self._sending_target = self._publisher.submit(self._send_target)

    def _send_target(self) -> None:
        if self._unsent_target:
            self._calls.publish_target(*self._unsent_target.pop())

    def _is_interrupted(self) -> bool:
        return self._stop.is_set() or self._must_republish or bool(self._snapshots)

    def _answer_snapshots(self) -> None:
        with self._lock:
            waiting, self._snapshots = self._snapshots, []
        if waiting:
            snapshot = self._take_snapshot()
            for future in waiting:
                future.set_result(snapshot)

    def _take_snapshot(self) -> Snapshot:
        tensors, meta = self._learner.state()
        acting = to_arrays(self._learner.acting_weights())
        step = self._learner.num_steps_done
        return Snapshot(step, to_arrays(tensors), meta, acting, self._offset, self._guard.problem())
