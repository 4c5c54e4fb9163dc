"""All-reduce: all replicas take each step together, each on its part of the batch."""

import logging
from dataclasses import fields, replace
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.learner import Learner, LearnerReport
from muzero.learner.device.replication import LOOPBACK, AllReduce, Alone, MeetingPlace, join_group
from muzero.learner.inputs import Inputs
from muzero.replay.batch import Batch
from muzero.runtime.replicas.base import Finished, ReplicaGroup
from muzero.runtime.replicas.pool import ReplicaHandle, ReplicaPool

logger = logging.getLogger(__name__)

Rows = npt.NDArray[np.int64]

_MAX_TRIES = 3


class Lockstep(ReplicaGroup):
    """Trains like a single learner on the same batches, up to floating-point summation order.

    BatchNorm is the exception: in training, each part of the batch is normalized with its own
    statistics.

    On CPUs (gloo), a replica that dies or hangs costs only its part of one step. The others form a
    new process group, and its replacement joins as a copy of the first learner. On GPUs, NCCL's
    watchdog aborts the other replicas' processes when a collective fails or times out. A local run
    then ends and has to be resumed, and a fleet restarts its learner from the latest checkpoint.

    Args:
        host: This machine's address, for process groups.
    """

    def __init__(self, learner: Learner, pool: ReplicaPool, host: str = LOOPBACK) -> None:
        super().__init__(learner, pool)
        self._host = host
        self._meeting_place = MeetingPlace(host)
        self._group: list[ReplicaHandle] | None = None  # None if a new group must be formed

    def learn(
        self, batch: Batch, inputs: Inputs | None = None, origin: Any = None
    ) -> list[Finished]:
        """Splits the batch over the replicas and takes one synchronized step."""
        self._pool.admit()
        if self._group != self._pool.present:
            self._form()
        replicas, size = list(self._pool.present), len(batch.slot)
        own, *others = np.array_split(np.arange(size), 1 + len(replicas))
        step, last_step = self.learner.num_steps_done, self.learner.last_step
        asked = [
            (replica, rows)
            for replica, rows in zip(replicas, others, strict=True)
            if self._pool.ask(
                replica, "share", take_rows(batch, rows), len(rows) / size, step, last_step
            )
        ]
        group = self.learner.synchronization
        if isinstance(group, AllReduce):
            group.share = len(own) / size
        parts = [(own, self.learner.step(take_rows(batch, own)))]
        if isinstance(group, AllReduce) and group.has_failed:
            self._group = None
        answers = self._pool.answers([replica for replica, _ in asked], of_step=True)
        for (replica, rows), answer in zip(asked, answers, strict=True):
            if answer is None:
                continue
            replica.is_warm = True
            report, was_reduced = answer
            if was_reduced:
                parts.append((rows, report))
            else:
                self._group = None
        if len(parts) == 1 + len(replicas):
            return [Finished(batch, _joined(parts), origin)]
        rows = np.concatenate([rows for rows, _ in parts])
        return [Finished(take_rows(batch, rows), _joined(parts), origin)]

    def _form(self) -> None:
        """Forms a process group of the live replicas, all as copies of the first learner."""
        self.learner.synchronization = Alone()  # closes the previous group
        num_tries = 0
        while num_tries < _MAX_TRIES:
            replicas = list(self._pool.present)
            if not self._pool.begin(replicas, self.learner):
                continue  # retry with the remaining replicas
            if not replicas or self._join(replicas):
                self._group = replicas
                return
            num_tries += self._pool.present == replicas  # a lost replica explains the failure
        raise RuntimeError(
            f"the replicas of the learner do not reach each other at {self._host}, tried "
            f"{_MAX_TRIES} times; train with learner.replicas=1 or learner.sync=gossip, which "
            "need no connections among them"
        )

    def _join(self, replicas: list[ReplicaHandle]) -> bool:
        meeting, size = self._meeting_place.next_meeting(), 1 + len(replicas)
        seconds = self._pool.timeout_seconds
        asked = [
            replica
            for number, replica in enumerate(replicas, 1)
            if self._pool.ask(replica, "join", meeting, number, size, seconds)
        ]
        group = None
        try:
            group = join_group(
                meeting, 0, size, self.learner.device, host=self._host, seconds=seconds
            )
        except RuntimeError as error:
            logger.debug("the replicas of the learner found no group: %s", error)
        came = self._pool.answers(asked)
        if group is None or not all(came):
            return False
        self.learner.synchronization = AllReduce(group)
        return True


def take_rows(batch: Batch, rows: Rows) -> Batch:
    """Returns the samples of `batch` at the indices `rows`."""
    if len(rows) == len(batch.slot):
        return batch
    arrays = {field.name: getattr(batch, field.name) for field in fields(batch)}
    return replace(
        batch, **{name: array[rows] for name, array in arrays.items() if array is not None}
    )


def _joined(parts: list[tuple[Rows, LearnerReport]]) -> LearnerReport:
    """Merges the replicas' reports of one step, weighted by their sample counts."""
    reports = [report for _, report in parts]
    weights = np.array([len(rows) for rows, _ in parts], np.float64)
    weights /= weights.sum()
    metrics = {
        name: float(sum(w * r.metrics[name] for w, r in zip(weights, reports, strict=True)))
        for name in reports[0].metrics
    }
    priorities = np.concatenate([report.priorities for report in reports])
    return LearnerReport(metrics, priorities, reports[0].skipped)
