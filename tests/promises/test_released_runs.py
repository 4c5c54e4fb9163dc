"""Runs in the first released format can be inspected, evaluated, played and resumed."""

from pathlib import Path

import pytest

from muzero.metrics import read_rows
from tests.typed import type_command


def test_a_run_is_inspected_and_played(released: Path) -> None:
    run_dir = released / "tictactoe"
    summary = type_command("muzero-inspect", f"run={run_dir}", folder=released).out
    assert "checkpoint 12: intact" in summary and "marked best" in summary
    assert "learner/loss: " in summary
    played = type_command("muzero-play", f"run={run_dir}", folder=released, keys="4\nq\n")
    assert "The agent plays o(" in played.out


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("tictactoe", {"opponent": "perfect", "wins": 0, "draws": 1, "losses": 3}),
        ("cartpole", {"episodes": 4, "scores": [10.0, 10.0, 9.0, 10.0]}),
    ],
)
def test_an_agent_plays_as_it_did(released: Path, name: str, expected: dict) -> None:
    """The expected numbers were printed by the version that saved the runs."""
    arguments = (f"run={name}", "games=4")
    report = type_command("muzero-evaluate", *arguments, folder=released).result
    assert report | expected == report


@pytest.mark.parametrize(
    ("name", "num_steps"),
    [
        ("tictactoe", 22),
        ("cartpole", 22),
        # The fleet's rate limiter allows 20 more steps on the stored data; after that it needs new
        # games.
        pytest.param("tictactoe_fleet", 60, marks=[pytest.mark.ray, pytest.mark.slow]),
    ],
)
def test_a_run_goes_on(released: Path, name: str, num_steps: int) -> None:
    run_dir = released / name
    before = read_rows(run_dir / "metrics.jsonl")
    further = (
        f"learner.num_steps={num_steps}",
        "runtime.log_interval=5",
        "runtime.overlap=false",
    )
    printed = type_command("muzero-train", f"resume={run_dir}", *further, folder=released)
    assert printed.result["learner_step"] == num_steps
    rows = read_rows(run_dir / "metrics.jsonl")
    assert rows[: len(before)] == before
    added = rows[len(before) :]
    assert added[-1]["learner_step"] == num_steps
    assert added[-1]["env_steps"] > before[-1]["env_steps"]
    if name != "tictactoe_fleet":  # a fleet's log records depend on timing
        assert set().union(*before) - set().union(*added) == set()
