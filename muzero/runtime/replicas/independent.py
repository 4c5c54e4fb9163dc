"""Gossip and asynchronous gradients: each replica steps independently, without waiting."""

import time
from abc import ABC, abstractmethod
from typing import Any, NamedTuple

import torch

from muzero.learner import Learner, LearnerReport
from muzero.learner.device.replication import (
    Gossip,
    Vector,
    in_peer,
    spread,
    to_vector,
    write_vector,
)
from muzero.learner.inputs import Inputs
from muzero.replay.batch import Batch
from muzero.runtime.replicas.base import Finished, ReplicaGroup
from muzero.runtime.replicas.pool import ReplicaHandle, ReplicaPool
from muzero.weights import to_tensors


class _Task(NamedTuple):
    batch: Batch
    origin: Any
    step: int
    """Learner step at which the batch was assigned."""


class IndependentReplicas(ReplicaGroup, ABC):
    """Assigns each batch to the idle replica with the fewest so far, including the first learner.

    The batch of a replica that dies or hangs is dropped.
    """

    def __init__(self, learner: Learner, pool: ReplicaPool) -> None:
        super().__init__(learner, pool)
        self._begun: list[ReplicaHandle] = []
        self._num_batches = 0  # of the first learner
        self._step_seconds = 0.0  # duration of its latest step

    @property
    def wants_batch(self) -> bool:
        """Whether any steps remain beyond those in progress."""
        num_out = sum(replica.task is not None for replica in self._pool.present)
        return self.learner.num_steps_done + num_out < self.learner.last_step

    def learn(
        self, batch: Batch, inputs: Inputs | None = None, origin: Any = None
    ) -> list[Finished]:
        """Assigns the batch to a replica and returns the steps finished meanwhile."""
        self._admit()
        finished = self._collect(waits=False)
        free = [replica for replica in self._pool.present if replica.task is None]
        chosen = min(free, key=lambda replica: replica.num_batches, default=None)
        task = _Task(batch, origin, self.learner.num_steps_done)
        if chosen is not None and chosen.num_batches <= self._num_batches:
            chosen.num_batches += 1
            chosen.task = task
            self._give(chosen, task)
            return finished
        self._num_batches += 1
        start = time.monotonic()
        report = self._step(batch)
        self._step_seconds = time.monotonic() - start
        return [*finished, Finished(batch, report, origin)]

    def settle(self) -> list[Finished]:
        """Waits for the steps in progress and returns them."""
        return self._collect(waits=True)

    def _admit(self) -> None:
        self._pool.admit()
        newcomers = [replica for replica in self._pool.present if replica not in self._begun]
        if newcomers:
            self._pool.begin(newcomers, self.learner)
            for replica in newcomers:
                replica.task, replica.num_batches = None, self._num_batches
                self._on_started(replica)
            self._begun = list(self._pool.present)

    def _collect(self, *, waits: bool) -> list[Finished]:
        """Collects the results that are ready, or all of them with `waits`."""
        finished = []
        for replica in list(self._pool.present):
            task: _Task | None = replica.task
            if task is None or not (waits or self._pool.is_due(replica, self._step_seconds)):
                continue
            answer = self._pool.result(replica, self._step_seconds)
            replica.task, replica.is_warm = None, True
            report = None if answer is None else self._take(replica, task, answer)
            if report is not None:
                finished.append(Finished(task.batch, report, task.origin))
        return finished

    @abstractmethod
    def _on_started(self, replica: ReplicaHandle) -> None:
        """Called after a replica has started as a copy of the first learner."""

    @abstractmethod
    def _give(self, replica: ReplicaHandle, task: _Task) -> None:
        """Sends a batch to a replica."""

    @abstractmethod
    def _take(self, replica: ReplicaHandle, task: _Task, answer: Any) -> LearnerReport | None:
        """Turns a replica's response into a learner step; returns None if it is discarded."""

    @abstractmethod
    def _step(self, batch: Batch) -> LearnerReport:
        """Takes a step on the first learner."""


class GossipReplicas(IndependentReplicas):
    """Gossip averaging (GALA): after each step, a replica averages its weights with a peer's.

    Each replica has its own weights and optimizer. Peers rotate through a directed graph of the
    live replicas, and the same weights from a peer are never averaged in twice.
    """

    def __init__(self, learner: Learner, pool: ReplicaPool) -> None:
        super().__init__(learner, pool)
        self._gossip = Gossip()
        learner.synchronization = self._gossip
        self._weights: dict[int, Vector] = {}  # newest by rank
        self._unseen: dict[int, set[int]] = {}  # by rank: peers whose weights it has not seen
        self._turns: dict[int, int] = {}

    def report(self) -> dict[str, float]:
        """Adds the spread of the replicas' weights to the metrics."""
        weights = [self._weights[m.rank] for m in self._pool.present if m.rank in self._weights]
        own = to_vector(self.learner.shared)
        return super().report() | {"learner/replica_spread": spread([own, *weights])}

    def _on_started(self, replica: ReplicaHandle) -> None:
        """Discards the outdated weights that the replica's predecessor sent."""
        self._weights.pop(replica.rank, None)
        for news in self._unseen.values():
            news.discard(replica.rank)

    def _give(self, replica: ReplicaHandle, task: _Task) -> None:
        theirs = self._peer_weights(replica.rank)
        last_step = self.learner.last_step
        self._pool.ask(replica, "gossip", task.batch, theirs, task.step, last_step)

    def _take(self, replica: ReplicaHandle, task: _Task, answer: Any) -> LearnerReport | None:
        report, weights = answer
        self._note(replica.rank, weights)
        self.learner.keep_up(self.learner.num_steps_done + 1)
        return report

    def _step(self, batch: Batch) -> LearnerReport:
        self._gossip.received = self._peer_weights(0)
        report = self.learner.step(batch)
        self._note(0, to_vector(self.learner.shared))
        return report

    def _note(self, rank: int, weights: Vector) -> None:
        self._weights[rank] = weights
        for other in [0, *(replica.rank for replica in self._pool.present)]:
            self._unseen.setdefault(other, set()).add(rank)

    def _peer_weights(self, rank: int) -> Vector | None:
        """Returns the weights of the replica's current peer; None if it has already seen them."""
        turn = self._turns.get(rank, 0)
        self._turns[rank] = turn + 1
        peer = in_peer(rank, turn, [0, *(replica.rank for replica in self._pool.present)])
        news = self._unseen.setdefault(rank, set())
        if peer is None or peer not in news:
            return None
        news.remove(peer)
        return self._weights[peer]


class AsynchronousReplicas(IndependentReplicas):
    """Asynchronous gradients (A3C): the first learner applies each replica's as they arrive.

    Replicas compute gradients at the first learner's weights. Those of weights more than
    `learner.max_gradient_lag` steps old are dropped.
    """

    def __init__(self, learner: Learner, pool: ReplicaPool) -> None:
        super().__init__(learner, pool)
        self._lags: list[int] = []
        self._num_dropped = 0

    def report(self) -> dict[str, float]:
        """Adds the mean gradient lag and the number of dropped gradients to the metrics."""
        lags, self._lags = self._lags, []
        return super().report() | {
            "learner/gradient_lag": sum(lags) / max(1, len(lags)),
            "learner/dropped_gradients": float(self._num_dropped),
        }

    def _on_started(self, replica: ReplicaHandle) -> None:
        """Does nothing, since replicas receive the weights with every batch."""

    def _give(self, replica: ReplicaHandle, task: _Task) -> None:
        weights, last_step = to_vector(self.learner.shared), self.learner.last_step
        self._pool.ask(replica, "differentiate", task.batch, weights, task.step, last_step)

    def _take(self, replica: ReplicaHandle, task: _Task, answer: Any) -> LearnerReport | None:
        report, gradients, statistics = answer
        lag = self.learner.num_steps_done - task.step
        if lag > self.learner.config.max_gradient_lag:
            self._num_dropped += 1
            return None
        self._lags.append(lag)
        if not report.skipped:
            write_vector(self.learner.statistics, torch.tensor(statistics))
        return self.learner.apply(to_tensors(gradients), report)

    def _step(self, batch: Batch) -> LearnerReport:
        self._lags.append(0)
        return self.learner.step(batch)
