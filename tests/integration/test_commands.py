"""The commands as a user types them: train, stop, kill, resume, evaluate, inspect, export."""

import json
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.typed import Printed, type_command

pytestmark = pytest.mark.medium

# No second process, which would take seconds to start.
SMOKE = ("debug=smoke", "logger.tensorboard=false", "runtime.overlap=false")


@pytest.fixture(scope="module")
def trained(tmp_path_factory) -> Path:
    """A finished run of tic-tac-toe, with checkpoints of its middle and its end."""
    folder = tmp_path_factory.mktemp("trained")
    settings = ("experiment=tictactoe", *SMOKE, "runtime.checkpoint_interval=10")
    printed = type_command("muzero-train", *settings, folder=folder)
    assert printed.result["learner_step"] == 20
    assert "muzero-evaluate run=" in printed.out
    return Path(printed.result["run_dir"])


def evaluate(run: Path, *arguments: str, status: int = 0) -> Printed:
    return type_command("muzero-evaluate", f"run={run}", *arguments, folder=run, status=status)


def inspect(run: Path, *arguments: str, status: int = 0) -> Printed:
    return type_command("muzero-inspect", f"run={run}", *arguments, folder=run, status=status)


def test_run_directory_has_the_documented_files(trained):
    names = {path.name for path in trained.iterdir()}
    assert {"config.yaml", "train.log", "metrics.jsonl", "checkpoints", "evaluation"} <= names


def test_evaluate_against_the_perfect_player(trained):
    report = evaluate(trained, "opponent=perfect", "games=20", "exhaustive=true").result
    assert report["opponent"] == "perfect"
    assert report["games"] == 20 == report["wins"] + report["draws"] + report["losses"]
    assert report["wins"] == 0
    assert report["as_first"]["games"] == report["as_second"]["games"] == 10
    assert 0.0 < report["optimal_move_rate"] < 1.0
    assert report["losing_lines"] > 0  # untrained
    assert report["duplicate_games"] == report["games_played"] - 20


def test_evaluating_twice_prints_the_same(trained):
    first, second = (evaluate(trained, "opponent=rollout:10", "games=10").result for _ in range(2))
    assert first == second


def test_baselines_separate_network_and_search(trained):
    """Search plays well even with an untrained network, so that baseline is reported too."""
    asked = ("opponent=random", "games=40")
    printed = evaluate(trained, *asked, "simulations=50", "baselines=true")
    baselines = printed.result["baselines"]
    alone = evaluate(trained, *asked, "simulations=0").result
    assert baselines["network"]["wins"] == alone["wins"]
    untrained = baselines["untrained"]
    assert untrained["games"] == 40
    assert (untrained["wins"], untrained["losses"]) != (alone["wins"], alone["losses"])
    assert "untrained network: against random" in printed.out


def test_another_run_as_opponent(trained):
    assert evaluate(trained, f"opponent={trained}", "games=10").result["games"] == 10


def test_match_reports_that_the_opponent_keeps_its_own_simulations(trained):
    own = evaluate(trained, "opponent=random", "games=2").result
    assert "opponent_simulations" not in own

    printed = evaluate(trained, f"opponent={trained}", "games=2", "simulations=0")
    assert printed.result["opponent_simulations"] == own["simulations"] > 0
    assert f"the opponent had its own {own['simulations']} simulations per move" in printed.out


def test_inspect_shows_checkpoints_games_and_a_tree(trained):
    assert "checkpoint 20: intact" in inspect(trained).out
    games = inspect(trained, "show=games").out
    assert "won" in games or "lost" in games
    assert "player 0" in inspect(trained, "show=game").out
    assert "principal variation" in inspect(trained, "show=tree", "moves=[4]").out
    assert json.loads(inspect(trained, "show=tree", "format=json").out)


def test_missing_step_is_rejected_with_the_available_steps(trained):
    error = evaluate(trained, "step=7", status=2).err
    assert "no checkpoint of learner step 7; it has [" in error


def test_damaged_step_is_rejected_with_the_available_steps(trained, tmp_path):
    run_dir = shutil.copytree(trained, tmp_path / "run")
    (damaged,) = run_dir.glob("checkpoints/step_00000020/acting.safetensors")
    damaged.write_bytes(damaged.read_bytes()[:-1])
    error = evaluate(run_dir, "step=20", status=2).err
    assert damaged.name in error and "there are checkpoints of [" in error


def test_exported_agent_plays_like_its_run_and_cannot_be_resumed(trained, tmp_path):
    agent = tmp_path / "agent"
    export = ("muzero-export", f"run={trained}", f"to={agent}")
    written = type_command(*export, folder=tmp_path).result
    assert written["learner_step"] == 20
    card = (agent / "README.md").read_text()
    assert "license: apache-2.0" in card and "| perfect | 0.0% [" in card
    whole = sum(path.stat().st_size for path in trained.rglob("checkpoints/*/*") if path.is_file())
    assert 0 < written["bytes"] < whole / 2
    theirs, ours = (
        evaluate(run, "opponent=rollout:10", "games=10").result for run in (trained, agent)
    )
    assert theirs.pop("run") != ours.pop("run")
    assert theirs == ours
    assert "intact" in inspect(agent).out
    assert evaluate(agent, f"opponent={agent}", "games=4").result["games"] == 4
    error = type_command("muzero-train", f"resume={agent}", folder=tmp_path, status=2)
    assert "resume the original run" in error.err
    assert "already exists" in type_command(*export, folder=tmp_path, status=2).err


def test_inspect_rejects_an_illegal_move(trained):
    error = inspect(trained, "show=tree", "moves=[4,4]", status=2).err
    assert "action 4 (number 1) is not legal" in error


def test_three_lines_of_python_load_an_agent(trained):
    import numpy as np

    from muzero import load_agent

    agent = load_agent(trained)
    observation = np.zeros((2, *agent.model.spec.observation_shape), bool)
    legal = np.zeros((2, 9), bool)
    legal[:, [3, 7]] = True
    assert set(agent.act(observation, legal).tolist()) <= {3, 7}


def wait_for_checkpoints(folder: Path, count: int) -> list[Path]:
    """Waits until the run has `count` checkpoints and returns their directories."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        found = sorted(folder.glob("runs/*/*/checkpoints/step_????????"))
        if len(found) >= count:
            return found
        time.sleep(0.05)
    raise AssertionError(f"no {count} checkpoints in {folder}")


@pytest.fixture
def long_run(tmp_path):
    """Starts an endless run and returns its process after the second checkpoint."""
    settings = (*SMOKE, "learner.num_steps=100000", "evaluation.interval=0")
    command = (sys.executable, "-m", "muzero.train", "experiment=tictactoe", *settings)
    with subprocess.Popen(
        [*command, "runtime.checkpoint_interval=10"],
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            wait_for_checkpoints(tmp_path, 2)
            yield process
        finally:
            process.kill()


def test_a_signal_saves_and_exits_cleanly(tmp_path, long_run):
    long_run.send_signal(signal.SIGTERM)
    output, _ = long_run.communicate(timeout=60)
    assert long_run.returncode == 0, output
    result = json.loads(output.splitlines()[-1])
    assert f"muzero-train resume={result['run_dir']}" in output
    newest = wait_for_checkpoints(tmp_path, 1)[-1]
    assert newest.name == f"step_{result['learner_step']:08d}"


def test_killed_run_resumes_from_its_last_checkpoint(tmp_path, long_run):
    long_run.kill()
    long_run.communicate(timeout=60)
    newest = wait_for_checkpoints(tmp_path, 2)[-1]
    run_dir = newest.parents[1]
    step = int(newest.name.removeprefix("step_"))
    further = (f"resume={run_dir}", f"learner.num_steps={step + 20}")
    printed = type_command("muzero-train", *further, folder=tmp_path)
    assert Path(printed.result["run_dir"]).resolve() == run_dir.resolve()
    assert printed.result["learner_step"] == step + 20
    assert "continuing from learner step" in printed.all
    rows = [json.loads(line) for line in (run_dir / "metrics.jsonl").read_text().splitlines()]
    steps = [row["learner_step"] for row in rows]
    assert steps == sorted(set(steps))


def test_a_damaged_newest_checkpoint_is_named_and_the_one_before_is_used(trained, tmp_path):
    run_dir = shutil.copytree(trained, tmp_path / "run")
    older, newest = sorted(run_dir.glob("checkpoints/step_????????"))[-2:]
    damaged = max(newest.rglob("*"), key=lambda path: path.stat().st_size if path.is_file() else 0)
    damaged.write_bytes(damaged.read_bytes()[:-1])
    further = (f"resume={run_dir}", "learner.num_steps=25")
    printed = type_command("muzero-train", *further, folder=tmp_path)
    joined = "".join(printed.all.split())
    assert newest.name in joined
    assert f"continuingfromlearnerstep{int(older.name[5:])}" in joined
    assert printed.result["learner_step"] == 25


def test_resume_rejects_another_game_and_a_missing_run(tmp_path, trained):
    for arguments, word in (
        ((f"resume={trained}", "env=connect_four"), "env"),
        (("resume=nowhere",), "nowhere"),
    ):
        assert word in type_command("muzero-train", *arguments, folder=tmp_path, status=2).err


def test_cuda_without_cuda_is_an_error(tmp_path):
    import torch

    if torch.cuda.is_available():
        pytest.skip("this machine has CUDA")
    settings = ("experiment=tictactoe", *SMOKE, "runtime.device=cuda")
    error = type_command("muzero-train", *settings, folder=tmp_path, status=2).err
    assert "runtime.device=cuda" in error


SMALL_PICTURES = ("env.screen_size=32", "network.num_channels=4", "network.num_blocks=1")


@pytest.mark.parametrize(
    "overrides",
    [
        pytest.param(("env=open_spiel", "env.game=2048"), marks=pytest.mark.slow),
        ("env=gym", "env.id=Acrobot-v1"),
        pytest.param(
            (*SMALL_PICTURES, "env=atari", "env.game=pong"),
            marks=[pytest.mark.atari, pytest.mark.slow],
        ),
    ],
    ids=lambda overrides: overrides[-1],
)
def test_any_environment_by_name_trains_resumes_and_is_evaluated(tmp_path, overrides):
    small = (*SMOKE, "learner.num_steps=4", "env.max_episode_steps=20", "replay.min_size=16")
    run_dir = type_command("muzero-train", *overrides, *small, folder=tmp_path).result["run_dir"]
    further = (f"resume={run_dir}", "learner.num_steps=6")
    assert type_command("muzero-train", *further, folder=tmp_path).result["learner_step"] == 6
    report = evaluate(Path(run_dir), "games=2").result
    assert report.get("games", report.get("episodes")) == 2
