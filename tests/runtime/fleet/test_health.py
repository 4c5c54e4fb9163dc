import pytest

from muzero.runtime.fleet.health import (
    COMPILING_SECONDS,
    WINDOW_SECONDS,
    Failures,
    FleetStalled,
    RoleFailed,
    Watchdog,
)
from tests.clock import Clock


def test_back_off_doubles_up_to_a_minute() -> None:
    failures = Failures("search worker 3", 100, Clock())
    delays = [failures.note("x") for _ in range(9)]
    assert delays == [1, 2, 4, 8, 16, 32, 60, 60, 60] and failures.total == 9


def test_failures_are_forgotten_after_the_window() -> None:
    clock = Clock()
    failures = Failures("learner 0", 3, clock)
    assert failures.note("x") == 1
    clock.now = WINDOW_SECONDS
    assert failures.note("x") == 2  # still within
    clock.now = WINDOW_SECONDS + 1.0
    assert failures.note("x") == 2  # the first is not
    clock.now = 3 * WINDOW_SECONDS
    assert failures.note("x") == 1 and failures.total == 4


def test_failure_limit_ends_the_run_with_the_last_error() -> None:
    failures = Failures("search worker 3", 5, Clock())
    for number in range(4):
        failures.note(f"error {number}")
    with pytest.raises(RoleFailed) as raised:
        failures.note("Traceback ...\nZeroDivisionError: in my_game.py")
    message = str(raised.value)
    assert message.startswith("search worker 3 failed 5 times within 10 minutes")
    assert "runtime.max_failures=5" in message
    assert message.endswith("its last error:\nTraceback ...\nZeroDivisionError: in my_game.py")
    assert "error 3" not in message


def unexpected() -> str:
    raise AssertionError("nothing is to be explained")


def test_one_changing_counter_counts_as_progress() -> None:
    watchdog = Watchdog(10.0)
    watchdog.check(0.0, lambda: (1, 5), unexpected)
    watchdog.check(9.0, lambda: (1, 6), unexpected)
    watchdog.check(19.0, lambda: (1, 6), unexpected)  # 10 s are allowed


def test_stall_raises_with_a_description() -> None:
    watchdog = Watchdog(10.0)
    watchdog.check(1000.0, lambda: (3, 4), unexpected)  # a late start is not a stall
    watchdog.check(1005.0, lambda: (3, 4), unexpected)
    with pytest.raises(FleetStalled) as raised:
        watchdog.check(1011.0, lambda: (3, 4), lambda: "learner 0 is running")
    assert str(raised.value) == (
        "no progress for 11 s (runtime.watchdog_seconds=10): learner 0 is running"
    )


def test_decreasing_counter_counts_as_progress() -> None:
    """A restarted learner counts from an earlier step."""
    watchdog = Watchdog(10.0)
    watchdog.check(0.0, lambda: (9,), unexpected)
    watchdog.check(8.0, lambda: (2,), unexpected)
    watchdog.check(17.0, lambda: (2,), unexpected)
    with pytest.raises(FleetStalled, match="for 11 s"):
        watchdog.check(19.0, lambda: (2,), lambda: "")


def test_no_progress_is_expected_while_roles_start() -> None:
    watchdog = Watchdog(10.0)
    watchdog.check(0.0, lambda: (1,), unexpected)
    watchdog.check(9.0, None, unexpected)
    watchdog.check(50.0, None, unexpected)
    watchdog.check(51.0, lambda: (1,), unexpected)  # from here on
    watchdog.check(61.0, lambda: (1,), unexpected)
    with pytest.raises(FleetStalled):
        watchdog.check(62.0, lambda: (1,), lambda: "")


def test_there_is_time_to_compile_before_the_first_step() -> None:
    watchdog = Watchdog(10.0)
    watchdog.check(0.0, lambda: (0,), unexpected, may_compile=True)
    watchdog.check(COMPILING_SECONDS, lambda: (0,), unexpected, may_compile=True)
    with pytest.raises(FleetStalled):
        watchdog.check(COMPILING_SECONDS + 1, lambda: (0,), lambda: "", may_compile=True)
