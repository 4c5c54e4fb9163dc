"""Slow fleet tests: central inference, disk failures, a step budget and a whole recipe."""

import errno
import os
import threading
import time

import pytest

from muzero.metrics import read_rows
from muzero.runtime.controller import replay_decisions
from muzero.runtime.players import open_checkpoint
from tests.runtime.fleet.chaos import (
    ENDLESS,
    FLEET,
    ROLES,
    assert_accounted,
    back,
    end_in,
    kill,
    make,
    train_with,
)

pytestmark = [*FLEET, pytest.mark.slow]


@pytest.mark.parametrize("on_lost", ["local", "wait"])
def test_workers_continue_when_an_inference_server_is_killed(tmp_path, on_lost):
    server = "inference server"
    runtime = make(
        tmp_path / "run",
        "learner.num_steps=100000",
        "runtime.inference=central",
        f"runtime.on_lost_server={on_lost}",
        "reanalyze=on",
        "reanalyze.fresh_fraction=0.5",
        "reanalyze.max_target_age=20",
        # the learner is the bottleneck, so there is time for reanalyze
        "replay.samples_per_insert=32",
        "runtime.controller_seconds=1",
    )

    def searched(run) -> bool:
        return run.scheduler.account.searched > 0

    train_with(runtime, searched, kill(server, at_step=100), back(server), end_in(100))
    rows = read_rows(tmp_path / "run" / "metrics.jsonl")
    substituted = max(row.get("fleet/local_inference_fraction", 0.0) for row in rows)
    if on_lost == "wait":
        assert substituted == 0.0
    clients = max(row.get("inference/clients", 0.0) for row in rows)
    assert clients >= 3  # two environment groups, and reanalyze
    decisions = replay_decisions(tmp_path / "run" / "controller.jsonl")
    assert len(decisions) >= 3
    assert all(decision.recorded == decision.decided for decision in decisions)


def kill_while_saving(role: str):
    """Returns a step that kills a role while its state is being collected for a checkpoint."""

    def step(runtime) -> bool:
        return runtime.saver.is_collecting and kill(role)(runtime)

    return step


def saved_anew(runtime) -> bool:
    return len(runtime.checkpoints.steps()) >= 2


@pytest.mark.parametrize("role", ROLES)
def test_run_survives_kills_right_after_startup_and_during_a_checkpoint(tmp_path, role):
    runtime = make(tmp_path / "run", *ENDLESS, "runtime.checkpoint_interval=50")
    steps = [kill(role), back(role), saved_anew, kill_while_saving(role), back(role, incarnation=2)]
    train_with(runtime, *steps, end_in(100))
    assert runtime.scheduler.account.lost == 0
    checkpoint = open_checkpoint(tmp_path / "run")  # verifies every file
    assert checkpoint.step == runtime.learner_step


def test_full_disk_is_logged_and_training_continues(tmp_path, monkeypatch, caplog):
    """While saves fail, earlier checkpoints remain, and the final one is written afterwards."""
    runtime = make(tmp_path / "run", "learner.num_steps=600", "runtime.checkpoint_interval=100")
    save = runtime.checkpoints._write
    throttled = []

    def full(step, *rest):
        if 150 < step < 450:
            throttled.append(step)
            raise_full(step)
        save(step, *rest)

    def raise_full(step):
        from muzero.checkpoint import CheckpointError

        raise CheckpointError(f"step {step}: {os.strerror(errno.ENOSPC)}")

    monkeypatch.setattr(runtime.checkpoints, "_write", full)
    with caplog.at_level("INFO"):
        runtime.train()
    assert throttled and runtime.learner_step == 600
    assert os.strerror(errno.ENOSPC) in caplog.text
    steps = sorted(int(p.name[5:]) for p in (tmp_path / "run").glob("checkpoints/step_????????"))
    assert steps[-1] == 600


def test_slow_disk_does_not_block_training(tmp_path, monkeypatch):
    """A checkpoint that takes seconds does not make the learner wait longer."""
    runtime = make(tmp_path / "run", "learner.num_steps=600", "runtime.checkpoint_interval=50")
    save = runtime.checkpoints._write
    writing = threading.Event()
    steps_while_writing = []

    def slow_write(step, *rest):
        writing.set()
        before = runtime.learner_step
        time.sleep(1.0)
        steps_while_writing.append(runtime.learner_step - before)
        save(step, *rest)

    monkeypatch.setattr(runtime.checkpoints, "_write", slow_write)
    runtime.train()
    assert writing.is_set() and runtime.learner_step == 600
    assert max(steps_while_writing) > 0


def test_a_stopped_run_reaches_the_same_strength(tmp_path):
    """A fleet that is stopped halfway and resumed reaches perfect tic-tac-toe, like a local run."""
    recipe = (
        "selfplay.num_games=128",
        "search.num_simulations=16",
        "search.max_num_considered_actions=16",
        "replay.capacity=40000",
        "replay.min_size=2000",
        "learner.batch_size=256",
        "learner.num_steps=5000",
        "evaluation.games=200",
        "evaluation.num_simulations=16",
        "evaluation.exhaustive=true",
        "evaluation.max_episode_steps=null",
        "runtime.lease_seconds=0.25",
        "runtime.log_interval=500",
        "runtime.checkpoint_interval=1000",
    )
    first = make(tmp_path / "run", *recipe)
    first.stop_after(2500)
    first.train()
    assert 2500 <= first.learner_step < 5000
    second = make(tmp_path / "run", *recipe, resumes=True)
    metrics = second.train()
    assert second.learner_step == 5000
    assert metrics["evaluation/losing_lines"] <= 2
    assert metrics["evaluation/perfect/loss_rate"] <= 0.02
    assert metrics["evaluation/optimal_move_rate"] > 0.98
    assert_accounted(second)


def test_learner_continues_after_the_step_budget(tmp_path) -> None:
    """At this replay ratio, 600 environment steps allow less than half of the learner steps."""
    settings = (
        "replay.max_env_steps=600",
        "learner.num_steps=800",
        "evaluation.games=0",
        "runtime.checkpoint_interval=100000",
    )
    runtime = make(tmp_path / "run", *settings)
    ratio, batch_size = runtime.config.replay.samples_per_insert, runtime.config.learner.batch_size
    assert 600 * ratio < 400 * batch_size
    runtime.train()
    last = read_rows(tmp_path / "run" / "metrics.jsonl")[-1]
    assert last["learner_step"] == 800 and last["replay/is_complete"] == 1.0
    assert 600 - runtime.config.selfplay.num_games < last["selfplay/env_steps"] <= 600
