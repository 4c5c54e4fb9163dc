"""Runs in which self-play ends before learning does (`replay.max_env_steps`)."""

import re
from pathlib import Path

import pytest

import muzero
from muzero.metrics import read_rows
from muzero.runtime.players import open_checkpoint
from tests.runtime.runs import SMOKE, make_run

BASE = (
    "evaluation.games=0",
    "runtime.log_interval=10",
    "learner.num_steps=120",
    "learner.batch_size=16",
    "replay.min_size=32",
    "replay.samples_per_insert=4",
    "selfplay.num_games=4",
    "replay.max_env_steps=203",
    "reanalyze.fresh_fraction=0.9",
    "reanalyze.max_target_age=4",
    "reanalyze.batch_size=16",
)


@pytest.mark.medium
@pytest.mark.parametrize("overlap", [False, True], ids=["in turn", "overlapped"])
def test_learning_continues_after_the_step_budget(tmp_path: Path, overlap: bool) -> None:
    runtime = make_run(tmp_path / "run", *BASE, f"runtime.overlap={overlap}")
    runtime.train()
    rows = read_rows(tmp_path / "run" / "metrics.jsonl")
    last = rows[-1]
    assert last["learner_step"] == 120
    # Four environments step at once, so up to three steps may remain unused.
    assert 200 <= last["selfplay/env_steps"] <= 203
    ended = [row["replay/is_complete"] for row in rows]
    assert ended == sorted(ended) and ended[0] == 0.0 and ended[-1] == 1.0
    # At 4 samples per position and 16 per step, 200 positions allow about 42 steps.
    assert 30 <= next(row["learner_step"] for row in rows if row["replay/is_complete"]) <= 60
    assert last["replay/inserted"] > 150 and last["replay/limiter_error"] == 0.0
    # Reanalyze continues at its previous rate, so that targets stay fresh.
    at_end = next(row for row in rows if row["replay/is_complete"])
    refreshed = last["reanalyze/positions"] - at_end["reanalyze/positions"]
    assert refreshed > 0.5 * at_end["reanalyze/positions"] > 0
    assert last["learner/target_age"] < 0.7 * last["learner/behaviour_age"]


@pytest.mark.medium
def test_resume_without_enough_budget_to_refill_is_rejected(tmp_path: Path) -> None:
    """Otherwise neither the learner nor self-play could continue."""
    settings = [
        *("experiment=tictactoe", *SMOKE, *BASE),
        *("replay.save_with_checkpoint=false", "learner.num_steps=60"),
    ]
    run = muzero.train(*settings, f"run_dir={tmp_path / 'run'}").folder
    muzero.train(f"resume={run}")  # a finished run needs no data
    with pytest.raises(ValueError, match=r"has no usable replay") as caught:
        muzero.train(f"resume={run}", "learner.num_steps=90")
    needed = re.search(r"set max_env_steps to at least (\d+)", str(caught.value))
    assert needed is not None
    muzero.train(f"resume={run}", "learner.num_steps=90", f"replay.max_env_steps={needed[1]}")
    assert open_checkpoint(run).step == 90
