"""A single learner on a GPU, whose results are read one step late."""

from collections.abc import Callable
from typing import Any

from muzero.learner import Learner, LearnerReport
from muzero.learner.inputs import Inputs
from muzero.replay.batch import Batch
from muzero.runtime.replicas.base import Finished, Replicas


class Pipelined(Replicas):
    """Returns from `learn` while the GPU works, so that the host can prepare the next batch."""

    def __init__(self, learner: Learner) -> None:
        super().__init__(learner)
        self._running: tuple[Batch, Callable[[], LearnerReport], Any] | None = None

    def learn(
        self, batch: Batch, inputs: Inputs | None = None, origin: Any = None
    ) -> list[Finished]:
        """Launches a step and returns the previous one.

        The last step of a run is returned at once, so that the final log record includes it.
        """
        report = self.learner.submit(batch, inputs)
        finished = self.settle()
        self._running = batch, report, origin
        if self.learner.num_steps_done >= self.learner.last_step:
            finished += self.settle()
        return finished

    def settle(self) -> list[Finished]:
        """Waits for the running step, if there is one, and returns it."""
        if self._running is None:
            return []
        (batch, report, origin), self._running = self._running, None
        return [Finished(batch, report(), origin)]
