"""Every way of loading a run with seats reads the environment as the run was trained to."""

import json
import shutil

import numpy as np
import pytest

import muzero
from muzero.algorithms.seats.export import describe_seats
from muzero.cli.evaluate.arguments import EvaluateArguments
from muzero.cli.evaluate.command import evaluate
from muzero.config.store import load_config
from muzero.envs.registry import make_env
from muzero.runtime.assembly.components import Builder
from tests.seats.games import smoke
from tests.seats.quirks import Revised

GAME = ("env=pettingzoo", "env.id=tests.seats.quirks:Revised", "evaluation.games=0")
SEEN = {"x": np.float32([30.0]), "y": 1}
STILL = ("learner.num_steps=1", "learner.learning_rate=1e-9")


def policy(folder):
    """Returns the probabilities that the run's agent gives `a`'s moves, by their meaning."""
    choice = muzero.load_agent(folder).choose(SEEN, {"agent": "a"})
    return {tuple(sorted(action)): chance for action, chance in choice.policy.items()}


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """A run's directory, and its policy before the game was changed."""
    folder = tmp_path_factory.mktemp("revised") / "run"
    smoke(folder, *GAME, "learner.learning_rate=0.01", "env.num_stacked_frames=2")
    return folder, policy(folder)


@pytest.fixture
def changed(source, monkeypatch):
    monkeypatch.setattr(Revised, "changes", {"keys", "bounds", "agents"})


def test_agents_and_self_play_use_the_saved_order_and_bounds(source, changed, caplog):
    folder, expected = source
    assert policy(folder) == expected
    assert "had the bounds -100 to 100 and now has -400 to 400" in caplog.text
    env = make_env(load_config(folder).env, 1)
    step, x = env.reset(0), env._games[0]._observations["b"]["x"][0]
    assert step.frame[0].tolist() == pytest.approx([x / 100, 1, 0, 0, 0, 0, 0, 1])
    env.step(np.array([2]))  # move 0, say 2
    assert env.step(np.array([3])).seat_rewards.tolist() == [[0.0, 2.0]]


def test_resume_keeps_the_interface(source, changed, tmp_path):
    folder = shutil.copytree(source[0], tmp_path / "run")
    muzero.train(f"resume={folder}", "learner.num_steps=21", "learner.learning_rate=1e-9")
    assert policy(folder) == pytest.approx(source[1], abs=2e-3)


def test_a_warm_start_inherits_the_interface_and_statistics(source, changed, tmp_path):
    folder = smoke(tmp_path / "run", *GAME, *STILL, f"init_from={source[0]}").folder
    assert policy(folder) == pytest.approx(source[1], abs=2e-3)


def test_an_opponent_with_another_interface_is_rejected(source, changed, tmp_path):
    other = smoke(tmp_path / "run", *GAME, *STILL, "env.num_stacked_frames=2").folder
    with pytest.raises(ValueError, match="would misread"):
        evaluate(EvaluateArguments(run=str(source[0]), opponent=str(other), games=2), [])


def test_a_missing_part_is_rejected(source, monkeypatch):
    monkeypatch.setattr(Revised, "changes", {"part"})
    with pytest.raises(ValueError, match=r"observation\['a'\]\['y'\] is missing"):
        muzero.load_agent(source[0])


def test_the_onnx_description_has_the_saved_conversion(source, changed):
    a, b = describe_seats(Builder.of(load_config(source[0])), 0)["agents"]
    assert (a["name"], b["name"], a["parts"]) == ("a", "b", [["x"], ["y"]])
    assert (a["offset"], a["divisor"], a["action_sizes"]) == (0, [100, 1, 1], [2, 3])


@pytest.mark.slow
def test_onnx_standardizes_like_the_agent(source, changed, tmp_path):
    runtime = pytest.importorskip("onnxruntime")
    muzero.Run(source[0]).export(tmp_path / "onnx", format="onnx")
    assert json.loads((tmp_path / "onnx/agent.json").read_text())["agents"][0]["name"] == "a"
    inputs = {"observation": np.float32([[0.3, 0, 1, 0, 0, 0, 1, 0]])}
    session = runtime.InferenceSession(tmp_path / "onnx/policy.onnx")
    chances, _ = session.run(None, inputs | {"action_mask": np.ones((1, 6), bool)})
    assert chances[0].tolist() == pytest.approx(list(source[1].values()), abs=1e-5)
