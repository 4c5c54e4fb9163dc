"""Evaluation of endless environments is truncated with a warning, and never delays a save."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.cli.evaluate.command import record_episode
from muzero.config.compose import compose
from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation import evaluator, worker
from muzero.runtime.players import open_checkpoint
from tests.runtime.runs import make_run


class Room(gymnasium.Env):
    """Gives a reward of -1 at every step, forever."""

    observation_space = spaces.Box(0, 1, (2,), np.float32)
    action_space = spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        return np.zeros(2, np.float32), {}

    def step(self, action):
        return np.zeros(2, np.float32), -1.0, False, False, {}


class Shift(Room):
    """Truncates its own episodes, without declaring a limit to Gymnasium."""

    def reset(self, *, seed=None, options=None):
        self.steps = 0
        return super().reset()

    def step(self, action):
        self.steps += 1
        return np.zeros(2, np.float32), -1.0, False, self.steps == 5, {}


if "Unending-v0" not in gymnasium.registry:
    gymnasium.register("Unending-v0", Room)
    gymnasium.register("Shift-v0", Shift)


def make(run_dir, *overrides):
    return make_run(run_dir, "env=gym", "env.id=Unending-v0", *overrides)


@pytest.mark.medium
def test_endless_evaluation_is_truncated_with_a_warning(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(evaluator, "STEP_LIMIT", 70)
    metrics = make(tmp_path, "evaluation.max_episode_steps=null").train()
    assert metrics["evaluation/score_mean"] == -70
    assert "2 evaluation episodes were truncated after 70 moves" in caplog.text
    assert "evaluation.max_episode_steps=... to change this limit" in caplog.text
    caplog.clear()
    assert make(tmp_path / "own", "evaluation.max_episode_steps=9").train()[
        "evaluation/score_mean"
    ] == pytest.approx(-9)
    assert "were truncated" not in caplog.text


def test_self_truncating_environment_gives_no_warning(tmp_path, caplog):
    settings = ("env.id=Shift-v0", "evaluation.max_episode_steps=null", "env.action_repeat=1")
    assert make(tmp_path, *settings).train()["evaluation/score_mean"] == -5
    assert "were truncated" not in caplog.text


@pytest.mark.medium
def test_a_due_checkpoint_is_saved_before_an_evaluation_that_may_take_long(tmp_path, monkeypatch):
    saved, original = [], worker.EvaluationWorker.evaluate

    def evaluated(self, task):
        runtime.checkpoints.wait()  # a thread writes it meanwhile
        saved.append((task.step, open_checkpoint(tmp_path).step))
        return original(self, task)

    monkeypatch.setattr(worker.EvaluationWorker, "evaluate", evaluated)
    runtime = make(tmp_path)
    runtime.train()
    assert saved == [(10, 10), (20, 20)]
    assert read_rows(tmp_path / "metrics.jsonl")[-1]["evaluation/learner_step"] == 20


def test_video_of_an_endless_episode_is_truncated(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(evaluator, "STEP_LIMIT", 7)
    settings = ("env=gym", "env.id=Unending-v0", "debug=smoke", "evaluation.max_episode_steps=null")
    builder = Builder.of(compose(settings, run_dir=str(tmp_path)))
    record_episode(builder, builder.network().state_dict(), 0, tmp_path / "film.gif", seed=1)
    assert "film.gif: 7 steps, score -7" in capsys.readouterr().out
