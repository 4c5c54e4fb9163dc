"""Evaluation in a fleet, by an actor that runs concurrently with training."""

import math

from muzero.runtime.fleet.actor_manager import EVALUATOR, ActorManager, ManagedActor
from muzero.runtime.fleet.tasks import ActorLost, begin
from muzero.runtime.periodic_evaluation.worker import Evaluated, Evaluation, Task


class EvaluationByActor(Evaluation):
    """Evaluates in an actor that starts on first use.

    An opponent that cannot be loaded is an error of that actor. If the actor is lost, its
    evaluation is repeated unless a newer one is queued, so an error that recurs ends the run.
    """

    def __init__(self, actors: ActorManager) -> None:
        super().__init__()
        self._actors = actors
        self._outcome: Evaluated | None = None

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """Returns a finished evaluation, if there is one, and starts the next."""
        assert not waits, "the supervisor must not block"
        self.relay_progress()
        found = None
        if self._outcome is not None and self._working is not None:
            found = self._working.step, self._outcome
            self._working = self._outcome = None
        if found is None or found[1].rating is None:  # otherwise the next gets a new opponent first
            self._go_on()
        return found

    def _hand_over(self, task: Task) -> None:
        actor = next(iter(self._actors.all(EVALUATOR)), None) or self._actors.add(EVALUATOR, 0)
        if actor.handle is None:  # it is restarting
            return
        super()._hand_over(task)
        begin(self._evaluate(actor, task))

    async def _evaluate(self, actor: ManagedActor, task: Task) -> None:
        evaluated = actor.handle.evaluate.remote(task)
        try:
            self._outcome = await self._actors.ask(actor, "evaluate", evaluated, seconds=math.inf)
        except ActorLost:
            self._working, self._waiting = None, self._waiting or task
