"""The shipped recipes learn within minutes, to a level that an untrained agent never reaches."""

import json
import subprocess
import sys
from statistics import median

import pytest

from muzero.metrics import read_rows

pytestmark = pytest.mark.slow


def train(tmp_path, *overrides: str) -> list[dict]:
    """Rows of the metrics of a whole run of the command."""
    command = [sys.executable, "-m", "muzero.train", *overrides, "logger.progress=none"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=1800)
    assert done.returncode == 0, done.stdout + done.stderr
    run_dir = json.loads(done.stdout.strip().splitlines()[-1])["run_dir"]
    return list(read_rows(tmp_path / run_dir / "metrics.jsonl"))


def test_cartpole_reaches_475(tmp_path):
    # The first regular evaluation can come after the task has been learned.
    barely = "learner.num_steps=2", "learner.warmup_steps=0", "run_dir=untrained"
    assert final_score(train(tmp_path, "experiment=cartpole", *barely, "seed=1")) < 475.0

    rows = train(tmp_path, "experiment=cartpole", "learner.num_steps=6000", "seed=1")
    scores = [row["evaluation/score_mean"] for row in rows if "evaluation/score_mean" in row]
    assert min(scores[-3:]) >= 475.0


def test_pendulum_holds_minus_200(tmp_path):
    rows = train(tmp_path, "experiment=pendulum", "seed=0")
    scores = [row["evaluation/score_mean"] for row in rows if "evaluation/score_mean" in row]
    assert min(scores[-2:]) >= -200.0


def test_half_cheetah_holds_3500(tmp_path):
    rows = train(tmp_path, "experiment=half_cheetah", "seed=0")
    scores = [row["evaluation/score_mean"] for row in rows if "evaluation/score_mean" in row]
    assert min(scores[-2:]) >= 3_500.0


def test_tictactoe_leaves_no_losing_line(tmp_path):
    rows = train(tmp_path, "experiment=tictactoe", "seed=1")
    last = [row for row in rows if "evaluation/losing_lines" in row][-1]
    assert last["evaluation/losing_lines"] == 0
    assert last["evaluation/optimal_move_rate"] >= 0.98
    assert last["evaluation/perfect/loss_rate"] <= 0.02


def final_score(rows: list[dict]) -> float:
    return [row["evaluation/score_mean"] for row in rows if "evaluation/score_mean" in row][-1]


def test_lunarlander_lands_after_10_000_decisions(tmp_path):
    rows = train(tmp_path, "experiment=lunarlander_10k", "seed=1", "evaluation.interval=0")
    assert rows[-1]["env_steps"] == 10_000
    assert final_score(rows) >= 170.0


def test_budget_alone_solves_cartpole(tmp_path):
    overrides = ("env=gym", "env.id=CartPole-v1", "replay.max_env_steps=5000", "seed=1")
    assert final_score(train(tmp_path, *overrides)) >= 400.0


def test_budget_alone_solves_pendulum(tmp_path):
    overrides = ("env=gym", "env.id=Pendulum-v1", "replay.max_env_steps=4000", "seed=1")
    assert final_score(train(tmp_path, *overrides)) >= -300.0


@pytest.mark.parametrize(
    ("task", "least"),
    [
        # Random play never reaches the flag, and a greedy agent learns to stand still.
        ("MountainCar-v0 replay.max_env_steps=6000", -140.0),
        # 500 one-hot inputs, which get an embedding. An agent that delivers nobody scores -200.
        # The optimum of these episodes is 7.94. In only ten, a single detour decides the result.
        ("Taxi-v4 learner.num_steps=6000 evaluation.games=200", 7.25),
        ("MinAtar/Breakout-v1 learner.num_steps=4000 env.max_episode_steps=2500", 12.0),
    ],
)
def test_default_algorithm_learns_without_tuning(tmp_path, task, least):
    rows = train(tmp_path, "env=gym", *f"env.id={task}".split(), "seed=1")
    assert final_score(rows) >= least


@pytest.mark.parametrize(
    ("task", "least"),
    [
        ("MountainCarContinuous-v0 learner.num_steps=3000", 80.0),
        ("InvertedDoublePendulum-v5 replay.max_env_steps=5000", 7_000.0),
        # Falling forward earns at most 500, and standing still about 1,000.
        ("Hopper-v5 learner.num_steps=7000", 1_100.0),
    ],
)
def test_continuous_control_is_learned_with_most_seeds(tmp_path, task, least):
    command = "env=gym", *f"env.id={task}".split()
    scores = [final_score(train(tmp_path, *command, f"seed={seed}")) for seed in (1, 2, 3)]
    assert median(scores) >= least, scores


def test_default_algorithm_finds_the_path_along_the_cliff(tmp_path):
    """Penalties of -100 lie next to steps of -1, and the optimum is -13."""
    task = ("env.id=CliffWalking-v1", "env.max_episode_steps=200", "replay.max_env_steps=6000")
    rows = train(tmp_path, "env=gym", *task, "seed=1")
    assert final_score(rows) >= -19.0


def test_reanalyze_with_a_convolutional_encoder_learns_minatar_breakout(tmp_path):
    pytest.importorskip("minatar")
    overrides = ("replay.max_env_steps=130_000", "learner.num_steps=3500", "seed=1")
    rows = train(tmp_path, "experiment=minatar", "env.id=MinAtar/Breakout-v1", *overrides)
    assert rows[-1]["reanalyze/written"] > 0
    assert rows[-1]["learner/policy_entropy"] > 0.25  # the policy has not collapsed
    assert final_score(rows) >= 9.0  # a flattened feature map plateaus below 7
