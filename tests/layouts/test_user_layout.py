"""A user's layout gets what the built-in ones get, without a change to the package."""

import json
from dataclasses import dataclass

import numpy as np
import pytest

import muzero
from muzero.config.store import load_config
from muzero.layouts import Layout, register_layout, registry
from muzero.network import ScalarNetwork

registry.built_in_layouts()
BEFORE = dict(registry._LAYOUTS)
from examples.custom_layout import (  # noqa: E402  (the import registers the layout)
    SIZE,
    Lamps,
    Ring,
    RingPrediction,
    RingTransition,
)

registry._LAYOUTS.pop(Ring.name)

SHORT = "env.max_episode_steps=10 learner.num_steps=8 replay.min_size=100 evaluation.games=2"


@pytest.fixture(autouse=True)
def own_registry(monkeypatch):
    monkeypatch.setattr(registry, "_LAYOUTS", dict(BEFORE))


@pytest.mark.medium
def test_it_is_detected_with_its_defaults_drawn_resumed_and_exported(tmp_path):
    register_layout(Ring)
    run = muzero.train(*SHORT.split(), f"run_dir={tmp_path}/run", env=Lamps)
    config = load_config(run.folder)
    assert config.network.target == "examples.custom_layout:Ring"
    assert config.evaluation.num_simulations == 16
    assert config.learner.num_steps == 8  # an explicit setting wins

    episode = json.loads((run.folder / "evaluation" / "episode.json").read_text())
    assert episode["positions"][0]["imagined"] in run.report.read_text()

    del registry._LAYOUTS[Ring.name]  # a saved run finds its class by name
    assert run.agent().model.spec.state_layout == Ring(SIZE)
    longer = muzero.train(f"resume={run.folder}", "learner.num_steps=10")
    assert longer.metrics["learner_step"][-1] == 10

    runtime = pytest.importorskip("onnxruntime")
    muzero.export_agent(run.folder, tmp_path / "onnx", format="onnx")
    assert json.loads((tmp_path / "onnx" / "agent.json").read_text())["ring_length"] == SIZE
    observation, info = Lamps().reset(seed=0)
    policy = runtime.InferenceSession(tmp_path / "onnx" / "policy.onnx")
    (value,) = policy.run(["expected_return"], {"observation": observation[None]})
    agent = muzero.load_agent(run.folder, num_simulations=0)
    assert value[0] == pytest.approx(agent.choose(observation, info).value, abs=1e-5)


@dataclass(frozen=True)
class BinaryRing(Ring):
    name = "binary_ring"
    has_binary_states = True

    def states(self, frames, parts):
        return frames.astype(np.bool_)


@pytest.mark.medium
def test_binary_states_get_the_graph_search(tmp_path):
    register_layout(BinaryRing)
    settings = *SHORT.split(), "evaluation.games=0", f"run_dir={tmp_path}/run"
    run = muzero.train(*settings, env=Lamps, network=BinaryRing)
    assert load_config(run.folder).selfplay.graph_simulations > 0
    assert run.agent().choose(*Lamps().reset(seed=0)).action in range(SIZE)


class RingOfARelease(ScalarNetwork):
    def __init__(self, spec, *, value_support, reward_support):
        modules = {"prediction": RingPrediction(), "transition": RingTransition()}
        super().__init__(spec, reward_support=reward_support, state_size=SIZE, **modules)

    def to_state(self, observation):
        return self.numbers(observation)


@pytest.mark.medium
def test_a_scalar_network_is_still_a_layout(tmp_path):
    run = muzero.train(*SHORT.split(), f"run_dir={tmp_path}/run", env=Lamps, network=RingOfARelease)
    assert run.agent().model.spec.state_layout.size == SIZE
    assert run.metrics["reanalyze/refreshed_returns"][-1] > 0


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ({}, "name is None"),
        ({"name": "grid"}, "its own"),
        ({"name": "a", "num_players": 2}, "be 1"),
    ],
)
def test_an_invalid_layout_is_rejected(members, message):
    with pytest.raises(ValueError, match=message):
        register_layout(type("Mine", (Layout,), members))


def test_a_named_layout_has_to_be_registered():
    with pytest.raises(ValueError, match="register_layout"):
        muzero.train(*SHORT.split(), env=Lamps, network=Ring)
