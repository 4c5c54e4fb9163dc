"""Searches on a GPU: graphs for sampled and stochastic searches, and `search.device`."""

import numpy as np
import pytest
import torch

from mcts.base import Selection
from muzero.accel.cuda_graph import ChanceGraphEvaluator, GraphEvaluator
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.envs.actions import ActionSpec
from muzero.inference import LocalModel, StochasticLocalModel, local
from muzero.inference.local import choose_search_device
from muzero.network import NetworkSpec
from tests.device import simulated
from tests.device.gpu import GPU, IS_SIMULATED
from tests.inference.test_local import BOARD, FLAT, MLP, RESNET, assert_alike
from tests.inference.test_stochastic import NUM_CODES, NUM_NODES, edges
from tests.network.small import moved, observations

BATCH_SIZE = 12
CLOSE = {"rtol": 1e-3, "atol": 1e-3}


def models_of(kind, network):
    """Returns a model on the GPU and a reference on the CPU, with the same roots."""
    sizes = {"batch_size": BATCH_SIZE, "num_nodes": NUM_NODES, "discount": 0.9}
    models = kind(network, **sizes, device=GPU), kind(network, **sizes, backend="torch")
    for model in models:
        model.roots(observations(network.spec, BATCH_SIZE))
    return models


@pytest.mark.gpu
@pytest.mark.parametrize(
    ("actions", "num_outputs"),
    [(ActionSpec(num_coordinates=2), 4), (ActionSpec(choices=(2, 3)), 5)],
    ids=["continuous", "multi_discrete"],
)
def test_vector_actions_are_replayed_as_a_graph(actions, num_outputs):
    spec = NetworkSpec(observation_shape=(5,), num_actions=num_outputs, actions=actions)
    model, reference = models_of(LocalModel, moved(MLPConfig(**MLP), spec).eval())
    assert type(model.evaluator) is GraphEvaluator
    rng = np.random.default_rng(0)
    for parent, count in enumerate((12, 9)):
        rows = np.arange(count, dtype=np.int32)
        action = actions.random(num_outputs, (count,), rng).astype(actions.dtype)
        selection = Selection(rows, 0 * rows + parent, action, 0 * rows + parent + 1)
        simulated.counts.clear()
        assert_alike(model.recurrent(selection), reference.recurrent(selection), **CLOSE)
    if IS_SIMULATED:
        assert [simulated.counts[name] for name in ("syncs", "replays", "launches")] == [1, 1, 3]


@pytest.mark.gpu
def test_both_kinds_of_chance_edge_are_replayed_as_graphs():
    network = moved(MLPConfig(**MLP, transition="codes", num_chance_codes=NUM_CODES), FLAT).eval()
    model, reference = models_of(StochasticLocalModel, network)
    assert type(model.evaluator) is ChanceGraphEvaluator
    steps = edges(network, BATCH_SIZE)[:3]
    assert any(0 < from_afterstate.sum() < BATCH_SIZE for _, from_afterstate in steps)
    for selection, _ in steps:
        assert_alike(model.recurrent(selection), reference.recurrent(selection), **CLOSE)


@pytest.mark.gpu
def test_capture_begins_outside_inference_mode(monkeypatch):
    """Before torch 2.11, the learner could otherwise capture no graph in this process."""
    modes, capture = [], torch.cuda.graph

    def recording(*arguments, **options):
        modes.append(torch.is_inference_mode_enabled())
        return capture(*arguments, **options)

    monkeypatch.setattr(torch.cuda, "graph", recording)
    models_of(LocalModel, moved(MLPConfig(**MLP), FLAT).eval())
    assert modes == [False]


def test_auto_keeps_only_small_compiled_mlps_on_the_cpu(monkeypatch):
    mlp, resnet = moved(MLPConfig(**MLP), FLAT), moved(ResNetConfig(**RESNET), BOARD)

    def is_on_cpu(setting, network, backend="auto") -> bool:
        return choose_search_device(setting, torch.device("cuda"), network, backend).type == "cpu"

    assert is_on_cpu("auto", mlp) and is_on_cpu("cpu", resnet)
    assert not (is_on_cpu("auto", resnet) or is_on_cpu("learner", mlp))
    assert not is_on_cpu("auto", mlp, backend="torch")
    monkeypatch.setattr(local, "MAX_CPU_PARAMETERS", mlp.num_parameters() - 1)
    assert not is_on_cpu("auto", mlp)


@pytest.mark.gpu
def test_roots_and_the_leaves_of_the_rules_are_replayed_as_a_graph():
    network = moved(ResNetConfig(**RESNET), BOARD).eval()
    model, reference = models_of(LocalModel, network)
    observation = observations(network.spec, BATCH_SIZE)[:2:-1].copy()
    simulated.counts.clear()
    found = model.predict(observation)
    if IS_SIMULATED:
        assert [simulated.counts[name] for name in ("syncs", "replays")] == [1, 1]
        assert simulated.counts["launches"] <= 4
    expected = reference.predict(observation)
    np.testing.assert_allclose(found.prior_logits, expected.prior_logits, **CLOSE)
    np.testing.assert_allclose(found.value, expected.value, **CLOSE)
