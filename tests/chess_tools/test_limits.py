"""The time that a UCI engine takes for a move."""

import math

import pytest

from muzero.play.uci.limits import Limits


@pytest.mark.parametrize(
    ("arguments", "seconds"),
    [
        ("nodes 5", math.inf),
        ("movetime 250", 0.25),
        ("wtime 1 btime 30000 winc 0 binc 500", 1.48),
        ("btime 30000 movestogo 10", 2.98),
        ("btime 1000 movestogo 1", 0.48),
        ("btime 100 binc 5000", 0.03),
        ("btime -5", 0.0),
    ],
)
def test_blacks_time_for_a_move(arguments, seconds):
    limits = Limits.parse(arguments.split())
    assert limits.seconds(is_white=False, overhead=20) == pytest.approx(seconds)
    assert not limits.ignored
