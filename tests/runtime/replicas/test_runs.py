"""Whole local runs with several learners."""

import os
import signal

import numpy as np
import pytest

from muzero.metrics import read_rows
from tests.runtime.runs import make_run

BASE = (
    "evaluation.games=0",
    "runtime.log_interval=10",
    "runtime.checkpoint_interval=20",
    "learner.num_steps=40",
    "learner.replicas=2",
)


@pytest.mark.medium
@pytest.mark.parametrize("sync", ["gossip", pytest.param("async", marks=pytest.mark.slow)])
def test_run_with_two_replicas_stops_and_resumes(tmp_path, sync):
    runtime = make_run(tmp_path / "run", *BASE, f"learner.sync={sync}")
    runtime.stop_after(20)
    runtime.train()
    resumed = make_run(tmp_path / "run", *BASE, f"learner.sync={sync}")
    assert resumed.learner_step == runtime.learner_step
    resumed.train()
    assert resumed.learner_step == 40
    rows = read_rows(tmp_path / "run" / "metrics.jsonl")
    assert {row["learner/replicas"] for row in rows} == {2.0}
    assert all(np.isfinite(row["learner/loss"]) for row in rows)


@pytest.mark.medium
def test_allreduce_runs_are_reproducible(tmp_path):
    runs = [make_run(tmp_path / name, *BASE, "learner.num_steps=20") for name in ("a", "b")]
    states = []
    for run in runs:
        run.train()
        states.append({name: value.numpy() for name, value in run.learner.state()[0].items()})
    for name, value in states[0].items():
        np.testing.assert_array_equal(value, states[1][name], err_msg=name)


@pytest.mark.medium
def test_run_survives_a_killed_replica(tmp_path):
    runtime = make_run(tmp_path / "run", *BASE)
    step, killed = runtime.learner.step, []

    def killing(batch, inputs=None):
        if runtime.learner_step == 15:
            [replica] = runtime.replicas._pool.present
            os.kill(replica.place.pid, signal.SIGKILL)
            killed.append(replica.place.pid)
        return step(batch, inputs)

    runtime.learner.step = killing
    runtime.train()
    assert len(killed) == 1
    assert runtime.learner_step == 40
    assert read_rows(tmp_path / "run" / "metrics.jsonl")[1]["learner/replicas"] == 1.0
