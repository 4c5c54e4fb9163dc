"""`reanalyze=sampled` on a real Ray cluster."""

import signal

import pytest

from muzero.metrics import read_rows
from tests.runtime.fleet.chaos import ENDLESS, FLEET, ROLES, back, end_in, kill, make, train_with
from tests.runtime.fleet.test_ray_failures import start_command, wait_for_step

pytestmark = [*FLEET, pytest.mark.slow]


def test_batches_stay_fresh_when_every_role_is_killed(tmp_path) -> None:
    runtime = make(
        tmp_path / "run",
        *ENDLESS,
        "reanalyze=sampled",
        "learner.target_network_interval=10",
        "reanalyze.max_lag=10",
        "reanalyze.max_target_age=20",
        "runtime.num_workers=2",
        "replay.max_env_steps=10000",  # only one of the workers plays
        "runtime.checkpoint_interval=50",
    )
    steps = [step for role in ROLES for step in (kill(role, at_step=60), back(role))]
    train_with(runtime, *steps, end_in(60))
    rows = read_rows(tmp_path / "run" / "metrics.jsonl")
    assert rows[-1]["fleet/restarts"] == len(ROLES)
    assert {row.get("reanalyze/fresh_fraction", 1.0) for row in rows} == {1.0}
    assert rows[-1]["reanalyze/written"] > 0


def test_atari_100k_trains_is_killed_and_resumes(tmp_path) -> None:
    pytest.importorskip("ale_py")
    run_dir = tmp_path / "run"
    process = start_command(
        "experiment=atari_100k",
        "runtime=ray",
        "debug=smoke",
        "network.num_channels=8",
        "network.projection_size=16",
        "selfplay.segment_length=10",
        "replay.max_env_steps=200",
        "learner.batch_size=4",
        "learner.num_steps=100000",
        "learner.target_network_interval=5",
        "reanalyze.max_lag=5",
        "reanalyze.max_target_age=10",
        "evaluation.games=0",
        "logger.progress=none",
        "logger.tensorboard=false",
        f"run_dir={run_dir}",
    )
    try:
        wait_for_step(run_dir, 20, process)
        process.kill()
        process.communicate(timeout=60)
        saved = max(int(path.name[5:]) for path in run_dir.glob("checkpoints/step_????????"))
        process = start_command(f"resume={run_dir}")
        wait_for_step(run_dir, saved + 20, process)
        process.send_signal(signal.SIGTERM)
        _, errors = process.communicate(timeout=120)
        assert process.returncode == 0, errors
    finally:
        process.kill()
    rows = read_rows(run_dir / "metrics.jsonl")
    assert rows[-1]["learner_step"] >= saved + 20 and rows[-1]["env_steps"] <= 200
    assert {row.get("reanalyze/fresh_fraction", 1.0) for row in rows} == {1.0}
    before = [row for row in rows if row["learner_step"] <= saved][-1]
    assert rows[-1]["reanalyze/written"] > before["reanalyze/written"] > 0
