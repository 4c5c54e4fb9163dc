"""Recorded data on a real Ray cluster."""

from pathlib import Path

import pytest

from muzero.metrics import read_rows
from tests.data.records import board_game, random_history
from tests.runtime.fleet.chaos import ENDLESS, FLEET, Script, back, end_in, kill, make

pytestmark = [*FLEET, pytest.mark.slow]


def write_games(path: Path) -> int:
    """Returns the number of moves."""
    games = [random_history(board_game("tic_tac_toe"), seed) for seed in range(40)]
    path.write_text("\n".join(map(str, games)))
    return sum(map(len, games))


def test_offline_fleet_reloads_a_lost_shard_and_resumes_without_the_files(tmp_path: Path) -> None:
    num_moves, run_dir = write_games(path := tmp_path / "games.txt"), tmp_path / "run"
    settings = (
        *(f"data.paths={path}", "data.offline=true", "reanalyze=sampled", *ENDLESS),
        *("learner.target_network_interval=5", "runtime.checkpoint_interval=100000"),
        *("runtime.num_replay_shards=2", "runtime.num_workers=1"),
    )
    runtime = make(run_dir, *settings)
    script = Script(runtime, [kill("replay shard", at_step=10), back("replay shard"), end_in(20)])
    script.start()
    runtime.train()
    script.assert_done()
    first = read_rows(run_dir / "metrics.jsonl")[-1]
    path.unlink()
    runtime = make(run_dir, *settings, resumes=True)
    runtime.stop_after(runtime.learner_step + 10)
    runtime.train()
    last = read_rows(run_dir / "metrics.jsonl")[-1]
    assert last["learner_step"] > first["learner_step"] and last["reanalyze/written"] > 0
    for row in (first, last):
        assert (row["replay/size"], row["env_steps"]) == (num_moves, 0)


def test_fleet_pretrains_and_then_plays(tmp_path: Path) -> None:
    num_moves, run_dir = write_games(path := tmp_path / "games.txt"), tmp_path / "run"
    settings = (f"data.paths={path}", "data.pretrain_steps=200", "learner.num_steps=300")
    make(run_dir, *settings, "runtime.num_workers=1").train()
    log = read_rows(run_dir / "metrics.jsonl")
    assert log[-1]["replay/size"] == num_moves + log[-1]["replay/inserted"] > num_moves
    # Without pretraining, 300 steps of 32 samples would take 2,400 environment steps.
    assert log[-1]["env_steps"] < 1_700
