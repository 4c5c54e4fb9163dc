"""Who evaluates a run's weights: this process, in turn with training, or one of its own beside it; a fleet has an actor for it."""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

from muzero.config.schema import Config
from muzero.evaluation.drawing import Image
from muzero.evaluation.pictures import PolicyPictures
from muzero.runtime.build import Builder
from muzero.runtime.child import Child, ChildDied
from muzero.runtime.evaluating.doubt import Doubt
from muzero.runtime.evaluating.evaluator import RunEvaluator, make_pictures
from muzero.runtime.signals import interruptible
from muzero.weights import Arrays, to_tensors

NICENESS = 10
"""Niceness of a local run's evaluation process, which uses the CPU time that training leaves."""

_ADVICE = "what it evaluated stays without a result, and the next evaluation gets another process"


@dataclass(frozen=True, slots=True)
class Evaluated:
    """What was found out about weights."""

    reports: list[dict[str, Any]]
    """See `RunEvaluator.evaluate`."""
    picture: Image | None
    """`[H, W, 3]` their policies; None if they were not to be drawn, or the game cannot be."""
    doubt: str | None = None
    """See `Doubt`."""


class Task(NamedTuple):
    """Weights to evaluate."""

    step: int
    """Learner step that made them."""
    weights: Arrays
    folder: Path
    """Where the games are written."""
    draws: bool
    """Whether a picture is wanted."""


class Examiner:
    """Evaluates weights and draws their policies.

    Raises:
        ValueError: If an opponent cannot be had for this game.
    """

    def __init__(self, builder: Builder) -> None:
        self._builder = builder
        self._evaluator, self._doubt = RunEvaluator(builder), Doubt(builder)

    def evaluate(self, task: Task) -> Evaluated:
        """See `RunEvaluator`."""
        weights = to_tensors(task.weights)
        reports = self._evaluator.evaluate(weights, task.step, task.folder)
        pictures = self._pictures if task.draws else None
        picture = None if pictures is None else pictures.draw(weights, task.step)
        return Evaluated(reports, picture, self._doubt.look(task.step, reports))

    @cached_property
    def _pictures(self) -> PolicyPictures | None:
        return make_pictures(self._builder)


class Evaluation:
    """Evaluates one task at a time: `begin`, then `take` until it gives the outcome. Of those that come meanwhile the newest waits."""

    def __init__(self) -> None:
        self._working: Task | None = None
        self._waiting: Task | None = None

    @property
    def due(self) -> list[int]:
        """Learner steps whose outcome has not been taken: the one that is worked at, and one that waits for it."""
        return [task.step for task in (self._working, self._waiting) if task is not None]

    def prepare(self) -> None:
        """Wait until it is able to begin.

        Raises:
            ValueError: An opponent cannot be had for this game.
        """

    def begin(self, task: Task) -> int | None:
        """Begin, or wait until the one before is done.

        Returns the learner step of a task that waited already and is given up for this one.

        Raises:
            ChildDied: The process is gone; the next task gets another.
        """
        lost = None if self._waiting is None else self._waiting.step
        self._waiting = task
        self._go_on()
        return lost

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """An outcome and its learner step; None if there is none yet, or with `waits`, none is due.

        Raises:
            StopRequested: The run is to end: what is due stays so.
            ChildDied: The process is gone, and with it the task that it worked at; the next one gets another.
        """
        raise NotImplementedError

    def close(self) -> None:
        """Free what it holds; what is due is given up."""

    def _go_on(self) -> None:
        """Begin the task that waits, if there is nothing else to do."""
        if self._working is None and self._waiting is not None:
            self._hand_over(self._waiting)

    def _hand_over(self, task: Task) -> None:
        """Have `task` worked at, which then no longer waits; it goes on waiting if there is nobody yet."""
        self._working, self._waiting = task, None


class EvaluationInTurn(Evaluation):
    """Evaluates when the outcome is asked for, while all else stands still."""

    def __init__(self, builder: Builder) -> None:
        super().__init__()
        self._examiner = Examiner(builder)

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """See `Evaluation`."""
        self._go_on()
        if self._working is None:
            return None
        with interruptible():
            evaluated = self._examiner.evaluate(self._working)
        step, self._working = self._working.step, None
        return step, evaluated


class EvaluationBeside(Evaluation):
    """Evaluates in a process of its own, which gives way to training for the processor."""

    def __init__(self, config: Config) -> None:
        super().__init__()
        self._config = config
        self.child: Child | None = self._make()

    def prepare(self) -> None:
        """See `Evaluation`."""
        self.child = self.child or self._make()
        self.child.get_ready()

    def take(self, *, waits: bool = False) -> tuple[int, Evaluated] | None:
        """See `Evaluation`."""
        self._go_on()
        if self._working is None or self.child is None:
            return None
        if waits:
            with interruptible():
                self.child.wait()
        elif not self.child.has_answered():
            return None
        step, self._working = self._working.step, None
        try:
            return step, self.child.receive()
        except ChildDied:
            self.child = None
            raise

    def close(self) -> None:
        """See `Evaluation`."""
        if self.child is not None:
            self.child.close(at_once=True)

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


def service(config: Config) -> Examiner:
    """What the process beside training does; see `Child`."""
    return Examiner(Builder.of(config))
