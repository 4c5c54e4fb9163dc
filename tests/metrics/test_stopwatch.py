"""The stopwatch splits wall time by activity."""

import pytest

from muzero.metrics import (
    Stopwatch,
    time_metrics,
    wait_metrics,
)
from tests.clock import Clock


def test_stopwatch_splits_wall_time():
    clock = Clock()
    stopwatch = Stopwatch(clock)
    with stopwatch.measure("learner"):
        clock.now += 5
        with stopwatch.measure("sampling"):
            clock.now += 2
        clock.now += 1
    clock.now += 2
    assert stopwatch.fractions() == {"learner": 0.6, "sampling": 0.2}
    clock.now += 1
    with stopwatch.measure("learner"):
        clock.now += 3
        assert stopwatch.fractions() == {"learner": 0.75, "sampling": 0.0}
        clock.now += 1
    assert stopwatch.fractions() == {"learner": 1.0, "sampling": 0.0}
    assert stopwatch.fractions() == {"learner": 0.0, "sampling": 0.0}
    assert stopwatch.total_seconds == {"learner": 10.0, "sampling": 2.0}


def test_stopwatch_survives_exceptions():
    clock = Clock()
    stopwatch = Stopwatch(clock)
    with pytest.raises(KeyError), stopwatch.measure("a"), stopwatch.measure("b"):
        clock.now += 1
        raise KeyError
    clock.now += 1
    assert stopwatch.fractions() == {"a": 0.0, "b": 0.5}


def test_fractions_are_reported_under_metric_names():
    assert time_metrics({"selfplay": 0.5}) == {"time/selfplay_fraction": 0.5}
    assert wait_metrics({"selfplay": 0.25, "sampling": 0.125}) == {
        "learner/wait_fraction": 0.375,
        "learner/wait_selfplay_fraction": 0.25,
        "learner/wait_sampling_fraction": 0.125,
    }
