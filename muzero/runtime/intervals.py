"""Decides when a checkpoint or an evaluation starts."""

import time
from collections.abc import Callable
from typing import NamedTuple

from muzero.config.runtime import RuntimeConfig
from muzero.config.schema import Config

MAX_EVALUATIONS = 50
"""Of a run with a time limit. A rating adds up the errors of all matches before it."""
INTERIM_FRACTION = 0.05
"""Of the time, for interim checkpoints. One that takes 15 s is still saved every five minutes."""


def is_overdue(runtime: RuntimeConfig, age_seconds: float, write_seconds: float) -> bool:
    """Returns whether an interim checkpoint is due, given the latest one's age and duration."""
    if runtime.checkpoint_seconds is None:
        return False
    fraction = runtime.checkpoint_time_fraction or INTERIM_FRACTION
    return age_seconds >= max(runtime.checkpoint_seconds, write_seconds / fraction)


class Due(NamedTuple):
    """The tasks to start now."""

    evaluates: bool
    saves: bool


class _Task:
    """Is due after `interval` learner steps, and rests in proportion to its last duration."""

    def __init__(self, interval: int, fraction: float | None, min_seconds: float = 0.0) -> None:
        self._interval = interval
        self._fraction = fraction
        self._min_seconds = min_seconds
        self._began: float | None = None
        self._rests_until = 0.0
        self.is_due = False
        self.is_rested = True

    def update(self, before: int, step: int, now: float, is_running: bool) -> None:
        self.is_due |= self._interval > 0 and step // self._interval > before // self._interval
        if self._fraction is None:
            return
        if self._began is not None and not is_running:
            period = max((now - self._began) / self._fraction, self._min_seconds)
            self._rests_until = self._began + period
            self._began = None
        self.is_rested = self._began is None and now >= self._rests_until

    def begin(self, now: float) -> None:
        self._began = now
        self.is_due = False


class Intervals:
    """Applies the intervals in learner steps, and any limits on their fractions of the time."""

    def __init__(self, config: Config, clock: Callable[[], float] = time.monotonic) -> None:
        runtime = config.runtime
        evaluation = config.evaluation
        self._clock = clock
        self._checkpoint = _Task(runtime.checkpoint_interval, runtime.checkpoint_time_fraction)
        self._evaluation = _Task(
            evaluation.interval if evaluation.games else 0,
            evaluation.time_fraction,
            60.0 * (runtime.minutes or 0.0) / MAX_EVALUATIONS,
        )
        # Evaluated weights are saved, so a postponed evaluation waits for the next checkpoint.
        self._is_joint = None not in (evaluation.time_fraction, runtime.checkpoint_time_fraction)

    def update(self, before: int, step: int, *, is_saving: bool, is_evaluating: bool) -> None:
        """Notes the learner's steps since `before`, and the tasks that are still running."""
        now = self._clock()
        self._checkpoint.update(before, step, now, is_saving)
        self._evaluation.update(before, step, now, is_evaluating)

    def take(self) -> Due:
        """Returns the tasks that the caller has to start now."""
        evaluates = self._evaluation.is_due and self._evaluation.is_rested
        saves = self._checkpoint.is_due and self._checkpoint.is_rested
        if self._is_joint:
            evaluates &= self._checkpoint.is_rested
            saves |= evaluates
        if evaluates:
            self._evaluation.begin(self._clock())
        if saves:
            self._checkpoint.begin(self._clock())
        return Due(evaluates, saves)
