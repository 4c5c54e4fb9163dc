"""Keeps a learner that an error or an overflow has damaged out of checkpoints."""

from collections.abc import Callable

from muzero.learner import Learner
from muzero.runtime.replicas import Finished


class UpdateGuard:
    """Runs a learner's steps, and knows whether its state may be saved."""

    def __init__(self, learner: Learner) -> None:
        self._learner = learner
        self._is_updating = False

    def run(self, update: Callable[[], list[Finished]]) -> list[Finished]:
        """Returns the result of `update`. If it raises, the learner can no longer be saved."""
        self._is_updating = True
        finished = update()
        self._is_updating = False
        return finished

    def problem(self) -> str | None:
        """Returns why the learner must not be saved, or None."""
        if self._is_updating:
            return "a learner step has failed, which may have left half an update"
        if not all(each.isfinite().all() for each in self._learner.network.parameters()):
            return "the weights are NaN or infinite"
        return None
