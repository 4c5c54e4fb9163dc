"""The estimate of the last learner step, which the schedules use."""

from muzero.learner.pace import Pace
from tests.clock import Clock


def test_step_limit_ignores_time():
    clock = Clock()
    pace = Pace(100, clock=clock)
    clock.now = 1e6
    assert pace.last_step(7) == 100


def test_time_limit_extrapolates_the_speed_so_far():
    clock = Clock()
    pace = Pace(10_000, minutes=2.0, clock=clock)
    pace.last_step(0)
    clock.now = 20.0  # spent on filling the replay
    assert pace.last_step(0) == 10_000
    clock.now = 30.0
    assert pace.last_step(50) == 50 + 5 * 90
    clock.now = 70.0
    assert pace.last_step(100) == 100 + 2 * 50  # training has slowed down
    clock.now = 119.9
    assert pace.last_step(180) == 181
    clock.now = 120.0
    assert pace.last_step(180) == 180


def test_time_between_stop_and_resume_is_not_counted():
    clock = Clock()
    before = Pace(10, minutes=1.0, clock=clock)
    before.last_step(0)
    clock.now = 45.0
    saved = before.seconds
    clock.now = 5_000.0
    after = Pace(10, minutes=1.0, clock=clock)
    after.add_elapsed(saved)
    after.last_step(2)
    clock.now = 5_014.0
    assert after.last_step(3) > 3
    clock.now = 5_015.0
    assert after.last_step(3) == 3
