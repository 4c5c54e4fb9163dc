"""The batch queue of a fleet: many workers search, and their results arrive in any order."""

from collections import deque
from typing import NamedTuple

from muzero.config.schema import Config
from muzero.replay.batch import Batch
from muzero.replay.buffer import ReplayBuffer
from reanalyze.batches import PlannedBatch, SearchRequest, plan_batch
from reanalyze.leases import ReanalyzeWorker, Refreshed


class Assignment(NamedTuple):
    """The search that one batch needs."""

    ticket: int
    """Identifies the batch in `BatchQueue.finish`."""
    request: SearchRequest


def max_weights_age(config: Config) -> int:
    """Returns the age in learner steps up to which a search's weights are still acceptable.

    The current target network is never older than this, so fresh batches are always possible.
    """
    return config.learner.target_network_interval - 1 + config.reanalyze.max_lag


class BatchQueue:
    """Holds searched batches until the learner takes them.

    Each worker has at most `reanalyze.prefetch` batches here, including the one that it is
    searching. No batch depends on another, so a lost worker blocks nothing and needs no timeout.
    The price is that two workers occasionally search the same position.

    The queue holds buffer indices only. It is not saved: after a restart it refills from the
    buffer, which keeps the refreshed targets.

    Args:
        counters: Counts the work done.
    """

    def __init__(self, replay: ReplayBuffer, counters: ReanalyzeWorker, config: Config) -> None:
        self._replay, self._counters = replay, counters
        self._batch_size = config.learner.batch_size
        self._fraction = config.reanalyze.fresh_fraction
        self._per_worker = max(1, config.reanalyze.prefetch)
        self._max_age = max_weights_age(config)
        self._searching: dict[int, tuple[int, PlannedBatch]] = {}  # ticket and batch, by worker
        self._ready: deque[tuple[int, PlannedBatch]] = deque()  # worker and batch
        self._num_tickets = 0

    def __len__(self) -> int:
        """Returns the number of batches that are ready."""
        return len(self._ready)

    def begin(self, worker: int, version: int) -> Assignment | None:
        """Samples a batch for `worker` to search with the weights of `version`.

        This abandons any batch that the worker, or a lost predecessor, has not finished.

        Returns:
            None if the worker has used its part of the queue, or if the buffer is empty.
        """
        self._searching.pop(worker, None)
        num_ready = sum(owner == worker for owner, _ in self._ready)
        if num_ready >= self._per_worker or self._replay.size == 0:
            return None
        ticket = self._num_tickets = self._num_tickets + 1
        planned, request = plan_batch(
            self._replay, self._batch_size, version=version, fraction=self._fraction, seed=ticket
        )
        self._searching[worker] = ticket, planned
        return Assignment(ticket, request)

    def finish(
        self, worker: int, ticket: int, result: Refreshed | None, *, learner_step: int
    ) -> bool:
        """Writes back a result and queues its batch; returns False if that was abandoned.

        Args:
            result: None if the request was empty.
        """
        if worker not in self._searching or self._searching[worker][0] != ticket:
            return False
        _, planned = self._searching.pop(worker)
        if result is not None:
            self._counters.write_back(
                self._replay, planned.rows, planned.generation, result, learner_step=learner_step
            )
        self._ready.append((worker, planned))
        return True

    def pop(self, learner_version: int) -> tuple[Batch, int] | None:
        """Returns the oldest usable batch and the version that searched it, if there is one."""
        while self._ready:
            _, planned = self._ready.popleft()
            age = max(0, learner_version - planned.version)
            batch = self._replay.assemble(planned.draw) if age <= self._max_age else None
            self._counters.note_batch(age, is_discarded=batch is None)
            if batch is not None:
                return batch, planned.version
        return None
