"""Ray actors that play matches concurrently with training: the evaluator and the gatekeeper.

They run at normal priority. Search workers fill every core of a fleet, so a process with a low
priority would hardly run at all. They are set up by their first task, because loading opponents
or solving a game can take longer than an actor has to get ready.
"""

from functools import cached_property

import ray

from muzero.config.schema import Config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.actors import Actor
from muzero.runtime.fleet.process import prepare_process
from muzero.runtime.periodic_evaluation.gatekeeping import Candidate, Gatekeeper, Match, Verdict
from muzero.runtime.periodic_evaluation.worker import Evaluated, EvaluationWorker, Task
from muzero.runtime.revision import Revision
from muzero.weights import Arrays, to_tensors


class EvaluatorActor(Actor):
    """Evaluates weights.

    Args:
        run_node: The node with the run directory, if that may be another. It then saves no games.
    """

    def __init__(self, config: Config, run_node: str | None = None) -> None:
        prepare_process(config)
        self._writes = run_node is None or run_node == ray.get_runtime_context().get_node_id()
        self._config = config

    def evaluate(self, task: Task) -> Evaluated:
        """Evaluates the weights of a task with an `EvaluationWorker`."""
        return self._worker.evaluate(task if self._writes else task._replace(folder=None))

    @cached_property
    def _worker(self) -> EvaluationWorker:
        return EvaluationWorker(Builder.of(self._config))


class GatekeeperActor(Actor):
    """Plays candidates against the weights in use."""

    def __init__(self, config: Config) -> None:
        prepare_process(config)
        self._config = config

    def judge(
        self,
        version: int,
        weights: Arrays,
        version_in_use: int,
        weights_in_use: Arrays,
        revision: Revision | None,
    ) -> Verdict:
        """Plays a match between the candidate and the weights in use."""
        if revision is not None and revision != Revision.of(self._config):
            revision.apply(self._config)
            vars(self).pop("_gatekeeper", None)
        candidate = Candidate(version, to_tensors(weights))
        in_use = Candidate(version_in_use, to_tensors(weights_in_use))
        return self._gatekeeper.judge(Match(candidate, in_use))

    @cached_property
    def _gatekeeper(self) -> Gatekeeper:
        return Gatekeeper(Builder.of(self._config))
