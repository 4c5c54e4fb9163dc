"""The request handlers that run in a replica's process, one call at a time."""

import logging
from typing import Any

import torch

from muzero.config.schema import Config
from muzero.learner import Learner, LearnerReport
from muzero.learner.device.replication import (
    LOOPBACK,
    AllReduce,
    Gossip,
    Meeting,
    Vector,
    join_group,
    to_vector,
    write_vector,
)
from muzero.replay.batch import Batch
from muzero.runtime.assembly.components import Builder
from muzero.weights import Arrays, to_arrays, to_tensors

logger = logging.getLogger(__name__)


class Replica:
    """A learner that executes the first learner's requests.

    Args:
        host: This machine's address, for process groups.
    """

    def __init__(self, learner: Learner, host: str = LOOPBACK) -> None:
        self._learner, self._host = learner, host

    def begin(self, tensors: Arrays, meta: dict[str, Any]) -> bool:
        """Loads the first learner's state."""
        self._learner.restore(to_tensors(tensors), meta)
        return True

    def join(self, meeting: Meeting, rank: int, size: int, seconds: float) -> bool:
        """Joins a process group with the timeout `seconds`; returns False if that fails."""
        try:
            group = join_group(
                meeting, rank, size, self._learner.device, host=self._host, seconds=seconds
            )
        except RuntimeError as error:
            logger.debug("replica %d found no group: %s", rank, error)
            return False
        self._learner.synchronization = AllReduce(group)
        return True

    def share(
        self, batch: Batch, share: float, step: int, last_step: int
    ) -> tuple[LearnerReport, bool]:
        """Takes all-reduce step `step` on part of a batch; also returns whether it synchronized."""
        synchronization = self._learner.synchronization
        assert isinstance(synchronization, AllReduce)
        synchronization.share = share
        self._learner.keep_up(step, last_step)
        return self._learner.step(batch), not synchronization.has_failed

    def gossip(
        self, batch: Batch, theirs: Vector | None, step: int, last_step: int
    ) -> tuple[LearnerReport, Vector]:
        """Takes a local step, averages with a peer's weights, and returns the new weights too."""
        synchronization = Gossip()
        synchronization.received = theirs
        self._learner.synchronization = synchronization
        self._learner.keep_up(step, last_step)
        return self._learner.step(batch), to_vector(self._learner.shared)

    def differentiate(
        self, batch: Batch, weights: Vector, step: int, last_step: int
    ) -> tuple[LearnerReport, Arrays, Vector]:
        """Returns the gradients at `weights`, and the normalization statistics after the batch."""
        learner = self._learner
        write_vector(learner.shared, torch.tensor(weights).to(learner.device))
        learner.keep_up(step, last_step)
        gradients, report = learner.gradients(batch)
        arrays = to_arrays({name: gradient.cpu() for name, gradient in gradients.items()})
        return report, arrays, to_vector(learner.statistics)


def service(config: Config) -> Replica:
    """Creates the object that serves requests in a replica's process; see `Child`."""
    return Replica(Builder.of(config).learner())
