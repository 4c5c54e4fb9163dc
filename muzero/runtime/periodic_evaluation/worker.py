"""The evaluation worker, which blocks training or runs concurrently in its own process.

A fleet runs it in a Ray actor.
"""

import logging
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

from muzero.config.schema import Config
from muzero.envs.task.conversion import deferred_warnings
from muzero.evaluation.drawing import Image
from muzero.evaluation.pictures import PolicyPictures
from muzero.evaluation.progress import note_stage, showing_progress
from muzero.host.engine_command import EngineError
from muzero.runtime.assembly.components import Builder
from muzero.runtime.child import Child, ChildDied
from muzero.runtime.periodic_evaluation.constant import constant_score
from muzero.runtime.periodic_evaluation.evaluator import (
    RunEvaluator,
    for_evaluation,
    for_training,
    make_pictures,
)
from muzero.runtime.periodic_evaluation.gatekeeping import Candidate, Gatekeeper
from muzero.runtime.periodic_evaluation.no_progress import ProgressCheck
from muzero.runtime.periodic_evaluation.rating import Rated, Rating, make_judge, rate
from muzero.runtime.revision import Revision
from muzero.runtime.signals import interruptible
from muzero.weights import Arrays, to_tensors

logger = logging.getLogger(__name__)

RELAY_SECONDS = 1.0
NICENESS = 10
"""Niceness of a local run's evaluation process, so that it uses only spare CPU time."""

_ADVICE = "its evaluation has no result, and the next evaluation starts a new process"


@dataclass(frozen=True, slots=True)
class Evaluated:
    """The results of evaluating one set of weights."""

    reports: list[dict[str, Any]]
    """The reports of `RunEvaluator.evaluate`."""
    picture: Image | None
    """`[H, W, 3]` image of the policies; None if not requested or the game has no grid."""
    warning: str | None = None
    """The no-progress warning, or the engine failure that left `reports` empty."""
    conversion_warnings: Sequence[str] = ()
    """Those of `ConversionCheck`, for the log of the run."""
    rating: Rating | None = None
    """With `evaluation.elo`."""
    dynamics: str | None = None
    """What the weights searched."""


class Task(NamedTuple):
    """Weights to evaluate."""

    step: int
    """Learner step of the weights."""
    weights: Arrays
    folder: Path | None
    """Directory to write the games to."""
    draws: bool
    """Whether to render the policy image."""
    revision: Revision | None = None
    """Set if the run has withdrawn a guess or switched its dynamics since it started."""
    opponents: Sequence[Rated] = ()
    """With `evaluation.elo`: the earlier weights to play."""
    budget_used: float = 0.0
    """The fraction of the run's time or steps that the weights have had."""

    @property
    def progress_file(self) -> Path | None:
        """Holds the newest progress line of a worker in another process."""
        return None if self.folder is None else self.folder.with_name("progress.txt")


class EvaluationWorker:
    """Evaluation worker: evaluates weights and renders their policies.

    Args:
        is_remote: Whether it runs in another process than the run's log.

    Raises:
        ValueError: An opponent is not supported for this game.
    """

    def __init__(self, builder: Builder, *, is_remote: bool = True) -> None:
        self._is_remote = is_remote
        self._builder = builder = for_training(for_evaluation(builder))
        self._evaluator, self._progress = RunEvaluator(builder), ProgressCheck(builder)
        self._revision: Revision | None = None

    def evaluate(self, task: Task) -> Evaluated:
        """Runs the evaluation, renders the policy image if requested, and checks for progress."""
        with _progress_of(task, self._is_remote):
            return self._evaluate(task)

    def _evaluate(self, task: Task) -> Evaluated:
        if task.revision is not None and task.revision != self._revision:
            self._revision = task.revision
            task.revision.apply(self._builder.config)
            vars(self).pop("_judge", None)
            vars(self).pop("_pictures", None)
            self._evaluator = RunEvaluator(for_training(self._builder))
        weights = to_tensors(task.weights)
        try:
            with deferred_warnings() as warnings:
                reports = self._evaluator.evaluate(weights, task.step, task.folder)
                note_stage("baselines")
                reports = [report | self._constant_score for report in reports]
        except EngineError as error:  # another program's fault must not end a long run
            return Evaluated([], None, f"learner step {task.step} is not evaluated: {error}")
        pictures = self._pictures if task.draws else None
        picture = None if pictures is None else pictures.draw(weights, task.step)
        rating = None
        if self._builder.config.evaluation.elo:
            rating = rate(self._builder, self._judge, Candidate(task.step, weights), task.opponents)
        warning = self._progress.warning(task.step, reports, task.budget_used)
        dynamics = self._builder.config.search.dynamics
        return Evaluated(reports, picture, warning, warnings, rating, dynamics)

    @cached_property
    def _constant_score(self) -> dict[str, float]:
        return constant_score(self._builder)

    @cached_property
    def _judge(self) -> Gatekeeper:
        return make_judge(self._builder)

    @cached_property
    def _pictures(self) -> PolicyPictures | None:
        return make_pictures(self._builder)


@contextmanager
def _progress_of(task: Task, is_remote: bool) -> Iterator[None]:
    title = f"evaluating learner step {task.step}"
    file = task.progress_file if is_remote else None

    def show(line: str) -> None:
        if file is None:
            logger.info("%s", line)
        else:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(line, encoding="utf-8", errors="replace")

    try:
        with showing_progress(title, show):
            yield
    finally:
        _remove_progress(task)


def _remove_progress(task: Task | None) -> None:
    if task is not None and task.progress_file is not None:
        with suppress(OSError):
            task.progress_file.unlink()


class Evaluation:
    """Evaluates one task at a time: call `begin`, then `take` until it returns the result.

    Of the tasks that arrive in the meantime, only the newest is queued.
    """

    def __init__(self) -> None:
        self._working: Task | None = None
        self._waiting: Task | None = None
        self._relayed = ""
        self._next_relay = 0.0

    @property
    def due(self) -> list[int]:
        """Learner steps with pending results: the running task and the queued one."""
        return [task.step for task in (self._working, self._waiting) if task is not None]

    def prepare(self) -> None:
        """Waits until evaluation can start.

        Raises:
            ValueError: An opponent is not supported for this game.
        """

    def begin(self, task: Task) -> int | None:
        """Starts a task, or queues it until the running one is done.

        Returns:
            The learner step of a queued task that this one replaced, or None.

        Raises:
            ChildDied: The process died; the next task starts a new one.
        """
        lost = None if self._waiting is None else self._waiting.step
        self._waiting = task
        self._go_on()
        return lost

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """Returns a learner step and its result; None if none is ready (with `waits`: pending).

        Raises:
            StopRequested: The run must stop. Pending tasks stay pending.
            ChildDied: The process died and its task is lost; the next task starts a new one.
        """
        raise NotImplementedError

    def relay_progress(self) -> None:
        """Logs the progress of a worker in another process, if it has written a new line."""
        file = None if self._working is None else self._working.progress_file
        if file is None or time.monotonic() < self._next_relay:
            return
        self._next_relay = time.monotonic() + RELAY_SECONDS
        with suppress(OSError):  # the first line is written after a few seconds
            line = file.read_text(encoding="utf-8", errors="replace")
            if line and line != self._relayed:
                self._relayed = line
                logger.info("%s", line)

    def set_opponents(self, opponents: Sequence[Rated]) -> None:
        """Gives the queued task opponents that were rated while it waited."""
        if self._waiting is not None:
            self._waiting = self._waiting._replace(opponents=opponents)

    def close(self) -> None:
        """Releases resources and abandons pending tasks."""

    def _go_on(self) -> None:
        """Starts the queued task if none is running."""
        if self._working is None and self._waiting is not None:
            self._hand_over(self._waiting)

    def _hand_over(self, task: Task) -> None:
        """Starts `task` and removes it from the queue. Without a worker it stays queued."""
        self._working, self._waiting = task, None


class BlockingEvaluation(Evaluation):
    """Evaluates in this process when the result is requested, blocking training."""

    def __init__(self, builder: Builder) -> None:
        super().__init__()
        self._worker = EvaluationWorker(builder, is_remote=False)

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """Runs the pending task, if there is one, and returns its learner step and result."""
        self._go_on()
        if self._working is None:
            return None
        with interruptible():
            evaluated = self._worker.evaluate(self._working)
        step, self._working = self._working.step, None
        return step, evaluated


class BackgroundEvaluation(Evaluation):
    """Evaluates concurrently with training, in a process with lower CPU priority."""

    def __init__(self, config: Config) -> None:
        super().__init__()
        self._config = config
        self.child: Child | None = self._make()

    def prepare(self) -> None:
        """Starts the process if necessary and waits until it is ready."""
        self.child = self.child or self._make()
        self.child.get_ready()

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """Returns the running task's step and result if it is ready; `waits` blocks until it is."""
        self._go_on()
        if self._working is None or self.child is None:
            return None
        if waits:
            with interruptible():
                while not self.child.wait(RELAY_SECONDS):
                    self.relay_progress()
        elif not self.child.has_answered():
            self.relay_progress()
            return None
        step, self._working = self._working.step, None
        try:
            return step, self.child.receive()
        except ChildDied:
            self.child = None
            raise

    def close(self) -> None:
        """Stops the process immediately."""
        if self.child is not None:
            self.child.close(at_once=True)
        _remove_progress(self._working)

    def _hand_over(self, task: Task) -> None:
        self._waiting = None
        try:
            self.prepare()
            assert self.child is not None
            self.child.send("evaluate", task)
        except ChildDied:
            self.child = None
            raise
        self._working = task

    def _make(self) -> Child:
        return Child(
            __name__, self._config, who="the evaluation", advice=_ADVICE, niceness=NICENESS
        )


def service(config: Config) -> EvaluationWorker:
    """Creates the object that serves requests in the evaluation process; see `Child`."""
    return EvaluationWorker(Builder.of(config))
