"""Checkpoints and evaluations take a bounded fraction of the time."""

import pytest

from muzero.config.compose import compose
from muzero.runtime.intervals import MAX_EVALUATIONS, Intervals
from tests.clock import Clock

LIMITS = "runtime.checkpoint_time_fraction=0.02", "evaluation.time_fraction=0.25"


def starts(*settings, saving=4, evaluating=100, seconds=60_000):
    """Returns the times of the checkpoints and of the evaluations, at one step per second."""
    clock = Clock()
    often = "runtime.checkpoint_interval=10", "evaluation.interval=25"
    intervals = Intervals(compose(["experiment=tictactoe", *often, *settings]), clock)
    saves, evaluations = [-1e9], [-1e9]
    for clock.now in range(1, seconds + 1):
        now = clock.now
        intervals.update(
            now - 1,
            now,
            is_saving=now < saves[-1] + saving,
            is_evaluating=now < evaluations[-1] + evaluating,
        )
        due = intervals.take()
        saves += [now] * due.saves
        evaluations += [now] * due.evaluates
    return saves[1:], evaluations[1:]


def test_without_limits_the_intervals_are_exact():
    assert starts(seconds=50) == ([10, 20, 30, 40, 50], [25, 50])


def test_limits_bound_both_fractions():
    saves, evaluations = starts(*LIMITS)
    assert 4 * len(saves) / 60_000 == pytest.approx(0.02)
    assert 100 * len(evaluations) / 60_000 == pytest.approx(0.25)
    assert set(evaluations) <= set(saves)


def test_slow_checkpoints_do_not_starve_evaluations():
    saves, evaluations = starts(*LIMITS, saving=100, evaluating=1)
    assert evaluations == saves[1:]


def test_fast_evaluations_are_spread_over_the_time_limit():
    _, evaluations = starts(*LIMITS, "runtime.minutes=1000", evaluating=1)
    assert len(evaluations) == MAX_EVALUATIONS
