"""Callbacks see every record, evaluation and checkpoint of a run, and can stop it."""

import json

import numpy as np
import pytest

import muzero
from muzero.checkpoint import Checkpoint
from muzero.runtime.callbacks import Callbacks
from muzero.runtime.players import open_checkpoint
from tests.extending.networks import IN_PROCESS

SETTINGS = (
    *IN_PROCESS,
    "evaluation.games=2",
    "evaluation.num_simulations=0",
    "evaluation.interval=4",
    "runtime.log_interval=2",
    "runtime.checkpoint_interval=1",
    "runtime.checkpoints_kept=1",
)


class Recorder(muzero.Callback):
    def __init__(self, stop_at=None):
        self.stop_at, self.logs, self.evaluations, self.checkpoints = stop_at, [], [], []

    def on_log(self, step, metrics):
        self.logs.append((step, metrics["env_steps"]))

    def on_evaluation(self, step, metrics):
        assert all(name.startswith("evaluation/") for name in metrics)
        self.evaluations.append(step)
        return np.bool_(self.stop_at is None or step < self.stop_at)

    def on_checkpoint(self, step, path):
        Checkpoint(path).verify()
        self.checkpoints.append(step)


def logged(run):
    records = map(json.loads, (run.folder / "metrics.jsonl").read_text().splitlines())
    return [(record["learner_step"], record["env_steps"]) for record in records]


@pytest.mark.medium
def test_callback_stops_a_run_that_then_resumes(tmp_path):
    first, second = Recorder(stop_at=4), Recorder()
    run = muzero.train(*SETTINGS, "learner.num_steps=7", f"run_dir={tmp_path}/a", callbacks=[first])
    assert open_checkpoint(run.folder).step == 4
    assert first.evaluations == [4]
    assert sorted(set(first.checkpoints)) == [1, 2, 3, 4]
    assert first.logs == logged(run)

    muzero.train(f"resume={run.folder}", callbacks=[second])
    assert second.evaluations == [7]
    assert sorted(set(second.checkpoints)) == [5, 6, 7]
    assert first.logs + second.logs == logged(run)


def test_method_that_returned_false_is_not_called_again():
    stopping, watching = Recorder(stop_at=2), Recorder()
    callbacks = Callbacks([stopping, watching])
    for step in (1, 2, 3):
        callbacks.log({"learner_step": step, "env_steps": 0, "evaluation/learner_step": step})
    assert (stopping.evaluations, watching.evaluations) == ([1, 2], [1, 2, 3])
    assert len(stopping.logs) == 3 and callbacks.stopped_by == "Recorder"


@pytest.mark.ray
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_callback_stops_a_fleet_with_a_local_factory(tmp_path):
    import gymnasium

    recorder = Recorder(stop_at=1)
    run = muzero.train(
        *SETTINGS,
        "runtime=ray",
        "learner.num_steps=1000000",
        "runtime.checkpoint_interval=1000",
        f"run_dir={tmp_path}/a",
        env=lambda: gymnasium.make("CartPole-v1"),
        callbacks=[recorder],
    )
    assert recorder.evaluations and recorder.logs == logged(run)
    assert recorder.checkpoints[-1] == open_checkpoint(run.folder).step < 1_000_000


@pytest.mark.parametrize("callbacks", [Recorder(), [Recorder], [print]])
def test_wrong_callbacks_are_rejected_before_the_run_starts(tmp_path, callbacks):
    with pytest.raises(ValueError, match="list of instances of"):
        muzero.train(f"run_dir={tmp_path}/a", callbacks=callbacks)
    assert not (tmp_path / "a").exists()
