"""Schedules the evaluations of a run, records their results and marks the best checkpoint."""

import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager, Part
from muzero.config.schema import EvaluationConfig
from muzero.metrics import MetricsLogger
from muzero.runtime.assembly.components import Builder
from muzero.runtime.child import ChildDied
from muzero.runtime.periodic_evaluation.evaluator import (
    PICTURE,
    as_metrics,
    cut_short,
    objective,
    too_few_distinct,
)
from muzero.runtime.periodic_evaluation.rating import (
    ELO,
    ELO_ERROR,
    INITIAL_ELO,
    Rated,
    RatedWeights,
    Rating,
)
from muzero.runtime.periodic_evaluation.worker import (
    BackgroundEvaluation,
    BlockingEvaluation,
    Evaluated,
    Evaluation,
    Task,
)
from muzero.runtime.revision import Revision
from muzero.weights import Arrays, to_arrays


def make_evaluation(builder: Builder) -> Evaluation | None:
    """Returns the evaluation runner of a local run; None if evaluation is off.

    With `runtime.overlap` it runs in a separate process, and otherwise in this one.

    Raises:
        ValueError: An opponent is not supported for this game. With a separate process, `prepare`
            raises this instead.
    """
    if builder.config.evaluation.games == 0:
        return None
    overlaps = builder.config.runtime.overlap
    return BackgroundEvaluation(builder.config) if overlaps else BlockingEvaluation(builder)


class Evaluations:
    """Tracks the finished and pending evaluations of a run.

    A checkpoint stores the results so far and the steps that were still pending. A resumed run
    evaluates those steps first, and keeps comparing with the best result of the whole run.

    Args:
        log: Logs a message to the user at the given log level.
        evaluation: The evaluation runner; None if evaluation is off.
        budget_used: Returns the fraction of the run that is over at a learner step.
    """

    def __init__(
        self,
        config: EvaluationConfig,
        run_dir: Path,
        checkpoints: CheckpointManager,
        metrics: MetricsLogger,
        log: Callable[[str, int], None],
        evaluation: Evaluation | None,
        budget_used: Callable[[int], float],
    ) -> None:
        self._config, self._run_dir, self._log = config, run_dir, log
        self._checkpoints, self._metrics = checkpoints, metrics
        self._evaluation, self._budget_used = evaluation, budget_used
        self._rated = RatedWeights()
        self._pending: dict[int, Arrays] = {}
        self.newest_step = -1
        """Learner step of the newest result."""
        self.newest: dict[str, float] = {}
        """Metrics of the newest result."""
        self.best: float | None = None
        """Objective of the best result, or its rating with `evaluation.elo`."""
        self.is_best = False
        """Whether the learner's current weights are the best and have not been saved yet."""
        self.has_news = False
        """Whether there is a result that no checkpoint holds yet. The saver resets it."""
        self.revision: Revision | None = None
        """Set if the run has withdrawn a guess since it started."""

    @property
    def due(self) -> list[int]:
        """Learner steps with pending results."""
        return [] if self._evaluation is None else self._evaluation.due

    def prepare(self) -> None:
        """Waits until evaluations can start."""
        if self._evaluation is not None:
            self._evaluation.prepare()

    def begin(self, step: int, weights: Arrays) -> None:
        """Submits a learner step's weights. Its checkpoint is kept until the result arrives."""
        if self._evaluation is None:
            return
        self._log(f"evaluating learner step {step}", logging.INFO)
        folder = self._run_dir / "evaluation" / f"step_{step:08d}"
        draws = self._metrics.shows_images
        task = Task(
            step, weights, folder, draws, self.revision, budget_used=self._budget_used(step)
        )
        if self._config.elo:
            task = task._replace(opponents=self._rated.opponents)
            self._pending = {each: self._pending[each] for each in self.due} | {step: weights}
        try:
            lost = self._evaluation.begin(task)
            if lost is not None:
                self._log(
                    f"learner step {lost} is not evaluated: evaluations take longer than "
                    "evaluation.interval",
                    logging.WARNING,
                )
        except ChildDied as error:
            self._log(str(error), logging.WARNING)
        self._checkpoints.awaited = frozenset(self.due)

    def take(
        self, learner_step: int | None = None, *, waits: bool = False
    ) -> dict[str, float] | None:
        """Returns the metrics of a finished evaluation; None if there is none.

        With `waits`, blocks until a pending evaluation finishes.

        Args:
            learner_step: The learner's current step, whose weights may not be saved yet. None if
                all evaluated weights have been saved.
        """
        if self._evaluation is None:
            return None
        found = None
        try:
            found = self._evaluation.take(waits=waits)
        except ChildDied as error:
            self._log(str(error), logging.WARNING)
        if found is not None:
            self.has_news = True
            if self._record(*found):
                if found[0] == learner_step:
                    self.is_best = True
                else:
                    self._mark_best(found[0])
            if self._config.elo:
                self._evaluation.set_opponents(self._rated.opponents)
        self._checkpoints.awaited = frozenset(self.due)
        return None if found is None else self.newest

    def close(self) -> None:
        """Abandons pending evaluations."""
        if self._evaluation is not None:
            self._evaluation.close()

    def state(self) -> dict[str, Any]:
        """Returns the JSON state for `restore`."""
        return {
            "evaluated_step": self.newest_step,
            "evaluation": self.newest,
            "best_objective": self.best,
            "evaluations_due": self.due,
        }

    def parts(self) -> dict[str, Part]:
        """Returns its other parts of a checkpoint."""
        return self._rated.parts()

    def restore(self, state: Mapping[str, Any], checkpoint: Checkpoint) -> None:
        """Restores `state` and restarts the pending evaluations from their saved weights."""
        self.newest_step, self.newest = state["evaluated_step"], state["evaluation"]
        self.best = state["best_objective"]
        if (ELO in self.newest) != self._config.elo and len(self.newest) > 1:
            self.best = None  # the resumed run has another measure
        self._rated.restore(checkpoint)
        for step in state["evaluations_due"]:
            try:
                saved = checkpoint if step == checkpoint.step else self._checkpoints.load(step)
                self.begin(step, to_arrays(saved.tensors("acting")))
            except CheckpointError as error:
                self._log(f"learner step {step} is not evaluated: {error}", logging.WARNING)

    def _record(self, step: int, evaluated: Evaluated) -> bool:
        """Records the result of a learner step and returns whether it is the best so far."""
        self.newest_step = step
        self.newest = as_metrics(evaluated.reports) | {"evaluation/learner_step": float(step)}
        if evaluated.picture is not None:
            self._metrics.image(PICTURE, evaluated.picture, step)
        for problem in (
            *(cut_short(report) for report in evaluated.reports),
            too_few_distinct(evaluated.reports, self._config),
            _undecided_rating(evaluated.rating),
            evaluated.warning,
            *evaluated.conversion_warnings,
        ):
            if problem is not None:
                self._log(problem, logging.WARNING)
        reached = objective(self.newest)
        if (rating := evaluated.rating) is not None:
            self.newest |= {ELO: rating.elo, ELO_ERROR: rating.error}
            if rating.initial_elo:
                self.newest[INITIAL_ELO] = rating.initial_elo
            self._rated.add(Rated(step, rating.elo, self._pending[step], evaluated.dynamics))
            reached = rating.elo
        if reached is None or (self.best is not None and reached <= self.best):
            return False
        self.best = reached
        return True

    def _mark_best(self, step: int) -> None:
        """Marks a step's checkpoint as the best, if it exists. Write errors are only logged."""
        try:
            self._checkpoints.wait()  # it may still be being written
        except CheckpointError as error:
            self._log(str(error), logging.WARNING)
        try:
            if step in self._checkpoints.steps():
                self._checkpoints.mark_best(step)
        except CheckpointError as error:
            self._log(str(error), logging.WARNING)


def _undecided_rating(rating: Rating | None) -> str | None:
    if rating is None or rating.num_undecided == 0:
        return None
    return (
        f"{rating.num_undecided} games against earlier weights were truncated without a result, "
        "so the Elo rating is less certain"
    )
