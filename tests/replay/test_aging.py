"""EfficientZero's two age-based value target corrections, compared with a naive reference."""

import numpy as np
import pytest

from tests.reanalyze.test_reanalyze import make
from tests.selfplay.playing import fill

K, TD = 2, 4


def naive_target(game: dict, at: int, td_steps: int, searched: bool, *, stored: bool) -> float:
    """Return the undiscounted value target at move `at`, without bootstrap unless `stored`."""
    if at >= len(game["reward"]):
        return 0.0
    if searched:
        return float(game["value"][at])
    total, sign = 0.0, 1.0
    for i in range(at, min(at + td_steps, len(game["reward"]))):
        total += sign * game["reward"][i]
        sign = -sign
    if stored and at + td_steps < len(game["reward"]):
        total += sign * game["value"][at + td_steps]
    return total


@pytest.mark.parametrize("bootstrap", ["search", "target_network"])
@pytest.mark.parametrize(
    ("step_age", "search_age", "start", "num_cases"),
    [
        (30, None, 0, 4),
        (None, 40, 0, 2),
        (None, 40, 150, 2),
        (None, 40, 10**6, 1),
        (25, 90, 0, 5),
    ],
)
def test_targets_of_old_positions_match_the_reference(
    bootstrap: str, step_age: int | None, search_age: int | None, start: int, num_cases: int
) -> None:
    _, replay, selfplay, _ = make(
        f"targets.td_steps={TD}",
        f"targets.bootstrap={bootstrap}",
        "targets.td_lambda=1",
        "targets.discount=1",
        f"targets.td_step_age={'null' if step_age is None else step_age}",
        f"targets.search_value_age={'null' if search_age is None else search_age}",
        f"targets.search_value_start={start}",
        f"learner.num_unroll_steps={K}",
        "selfplay.opening_fraction=0",
    )
    fill(selfplay, replay, 150)
    storage = replay.storage
    inserted = sum(segment.length for segment in storage.segments)
    assert inserted == replay.size >= 150  # whole games, without context
    batch = replay.sample(200)
    seen = set()
    for b, slot in enumerate(batch.slot):
        segment = next(s for s in storage.segments if s.row <= slot < s.row + s.length)
        rows = slice(segment.row, segment.row + segment.length)
        game = {"reward": storage.targets.reward[rows], "value": storage.targets.root_value[rows]}
        age = inserted - 1 - slot
        td_steps = TD if step_age is None else max(1, TD - age // step_age)
        searched = search_age is not None and inserted >= start and age >= search_age
        for k in range(K + 1):
            at = slot - segment.row + k
            expected = naive_target(game, at, td_steps, searched, stored=bootstrap == "search")
            assert batch.value[b, k] == pytest.approx(expected, abs=1e-6)
            if bootstrap == "target_network":
                ends = searched or at + td_steps >= segment.length
                assert batch.bootstrap_discount[b, k] == (0 if ends else (-1) ** td_steps)
        seen.add((td_steps, searched))
    assert len(seen) == num_cases  # distinct combinations of horizon and target type


def test_outdated_rows_follow_the_age_corrections() -> None:
    """Old samples do not need the bootstrap values that their shortened returns no longer use."""
    options = ("targets.td_steps=3", "learner.num_unroll_steps=1", "selfplay.opening_fraction=0")
    for setting, expected in (
        ("targets.search_value_age=20", [0, 1]),
        ("targets.td_step_age=20", [0, 1, 2]),
        ("targets.td_step_age=1000", [0, 1, 3, 4]),
    ):
        _, replay, selfplay, _ = make(*options, setting)
        fill(selfplay, replay, 100)
        oldest = replay.storage.segments[0]
        assert oldest.length >= 5
        rows = replay.outdated_rows(np.array([oldest.row]), 1)
        assert (rows - oldest.row).tolist() == expected
