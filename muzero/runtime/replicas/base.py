"""The interface of learners whose steps may finish later: several replicas, or one on a GPU."""

from abc import ABC, abstractmethod
from typing import Any, NamedTuple

from muzero.learner import Learner, LearnerReport
from muzero.learner.inputs import Inputs
from muzero.replay.batch import Batch
from muzero.runtime.replicas.pool import ReplicaPool


class Finished(NamedTuple):
    """A completed learner step."""

    batch: Batch
    """The batch that it trained on."""
    report: LearnerReport
    origin: Any
    """The value that was passed to `learn`."""


class Replicas(ABC):
    """Takes batches, and returns their steps when they have finished.

    With several replicas, `learner` counts the steps of all, and its weights are the ones that act
    and are saved.
    """

    def __init__(self, learner: Learner) -> None:
        self.learner = learner

    @property
    def wants_batch(self) -> bool:
        """Whether any steps remain beyond those in progress."""
        return True

    def prepare(self, batch: Batch) -> Inputs | None:
        """Converts a batch to learner inputs ahead of `learn`; see `Learner.prepare`."""
        return self.learner.prepare(batch)

    @abstractmethod
    def learn(
        self, batch: Batch, inputs: Inputs | None = None, origin: Any = None
    ) -> list[Finished]:
        """Submits a batch and returns the steps finished meanwhile, possibly for earlier batches.

        Raises:
            TrainingDiverged: As `Learner` does.
        """

    def settle(self) -> list[Finished]:
        """Waits for the steps in progress and returns them."""
        return []

    def report(self) -> dict[str, float]:
        """Returns the metrics of the replicas; empty for a single learner."""
        return {}

    def close(self) -> None:  # noqa: B027  (optional)
        """Stops the processes of the other replicas."""


class ReplicaGroup(Replicas):
    """A learner with the additional replicas `pool`."""

    def __init__(self, learner: Learner, pool: ReplicaPool) -> None:
        super().__init__(learner)
        self._pool = pool

    def prepare(self, batch: Batch) -> Inputs | None:
        """Returns None: only `learn` knows which replica gets the batch, or which part of it."""
        return None

    def report(self) -> dict[str, float]:
        """Returns the number of live replicas."""
        return {"learner/replicas": 1.0 + len(self._pool.present)}

    def close(self) -> None:
        """Stops the processes of the other replicas."""
        self._pool.close()
