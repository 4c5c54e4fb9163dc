"""An edited module reaches the search and the learner, although a kernel exists for it."""

import random
from dataclasses import astuple

import numpy as np
import pytest
import torch
from torch import nn

from mcts.base import Selection
from muzero.accel import verification
from muzero.accel.verification import Results, find_difference, perturb
from muzero.algorithms.action_values.loss import ActionValueObjective
from muzero.algorithms.action_values.network import ActionValueNetwork
from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.inference import LocalModel
from muzero.inference.evaluators import ModuleEvaluator, StochasticEvaluator
from muzero.layouts.board.network import BoardNetwork, Tower
from muzero.layouts.grid.layers import GridTower
from muzero.layouts.grid.transition import GridTransition
from muzero.learner import Learner
from muzero.network import NetworkSpec, StepNorm2d, make_network
from muzero.network.chance_mlp import StochasticMLP
from muzero.network.layers import ConvNorm, LatentScaling, ResidualBlock
from muzero.network.mlp import Trunk
from muzero.network.support import Support
from muzero.network.towers import Head
from muzero.runtime.assembly.components import Builder
from tests.accel.test_fused_layers import one_seeded_thread  # noqa: F401
from tests.learner import test_fused_step as fused
from tests.learner.conftest import random_batch
from tests.train.layouts import resolved

SPEC = NetworkSpec(observation_shape=(2, 3, 3), num_actions=4, return_bounds=(-1.0, 1.0))
CONFIGS = {
    "mlp": MLPConfig(latent_size=8, hidden_sizes=[8], norm="batch"),
    "chance": MLPConfig(latent_size=8, hidden_sizes=[8], transition="codes", num_chance_codes=2),
    "resnet": ResNetConfig(num_channels=4, num_blocks=1, head_channels=2, head_hidden_size=4),
    "action_values": MLPConfig(hidden_sizes=[8], action_values=True),
}
SIZE = 4
ROWS = np.arange(SIZE, dtype=np.int32)


@pytest.fixture(autouse=True)
def nothing_said_yet():
    verification._warn_once.cache_clear()


def untrained(kind):
    """Its heads are zero, so most edits leave its outputs as they are."""
    if kind in CONFIGS:
        return make_network(CONFIGS[kind], SPEC, 0)
    return Builder.of(resolved(kind)).network()


def edit(monkeypatch, owner, method, change):
    """Applies `change` to the result of a method, or to the first of its results."""
    original = getattr(owner, method)

    def edited(*arguments, **options):
        result = original(*arguments, **options)
        return (change(result[0]), *result[1:]) if isinstance(result, tuple) else change(result)

    monkeypatch.setattr(owner, method, edited)


def scaled(x):
    return 0.9 * x


def model_of(network, **options):
    return LocalModel(network, batch_size=SIZE, num_nodes=2, discount=1.0, **options)


SEARCH_EDITS = [
    ("mlp", Trunk, "forward", "MLPNetwork"),
    ("mlp", Support, "decode", "MLPNetwork"),
    ("chance", StochasticMLP, "afterstate", "StochasticMLP"),
    ("resnet", Head, "forward", "ResNetNetwork"),
    ("resnet", StepNorm2d, "forward", "StepNorm2d"),
    ("action_values", ActionValueNetwork, "model_weight", "ActionValueNetwork"),
    ("board", Tower, "forward", "Tower"),
    pytest.param("board", BoardNetwork, "policy_logits", "BoardNetwork", marks=pytest.mark.medium),
    pytest.param("grid", GridTower, "forward", "GridTower", marks=pytest.mark.medium),
    pytest.param("grid", GridTransition, "read_cells", "GridTransition", marks=pytest.mark.medium),
]


@pytest.mark.parametrize(("kind", "owner", "method", "name"), SEARCH_EDITS)
def test_search_computes_an_edited_module(kind, owner, method, name, monkeypatch, caplog):
    network = untrained(kind).eval()
    plain = ModuleEvaluator, StochasticEvaluator
    assert type(model_of(network, backend="strict").evaluator) not in plain
    edit(monkeypatch, owner, method, scaled)
    model, _ = model_of(network), model_of(network)
    assert type(model.evaluator) in plain
    assert sum(name in message for message in caplog.messages) == 1
    with pytest.raises(ValueError, match=r"search\.backend=strict, but .* does not reproduce"):
        model_of(network, backend="strict")

    perturb(network)
    model.load(network.state_dict(), 1)
    observation = torch.rand(SIZE, *network.spec.observation_shape).round()
    model.roots(observation.numpy())
    found = model.recurrent(Selection(ROWS, ROWS * 0, ROWS % 2, ROWS * 0 + 1))
    with torch.no_grad():
        edge = network.expand(network.represent(observation), torch.arange(SIZE) % 2)
    expected = edge.reward, edge.discount, edge.policy_logits, edge.value
    for actual, wanted in zip(astuple(found), expected, strict=False):
        np.testing.assert_allclose(actual, wanted, rtol=1e-3, atol=1e-3)


@pytest.mark.parametrize("bfloat16", [False, True])
def test_edit_of_a_residual_branch_that_starts_at_zero_is_found(bfloat16, monkeypatch):
    network = untrained("resnet")
    for block in (x for x in network.modules() if isinstance(x, ResidualBlock)):
        nn.init.zeros_(block.second.norm.weight)
    monkeypatch.setattr(
        ResidualBlock, "forward", lambda self, x: self.second.activated(self.first(x), skip=x)
    )
    assert type(model_of(network, bfloat16=bfloat16).evaluator) is ModuleEvaluator


def test_hooked_layer_is_named(caplog):
    network = untrained("mlp")
    network.prediction_output.register_forward_hook(lambda *_: None)
    assert type(model_of(network).evaluator) is ModuleEvaluator
    Learner(network, LearnerConfig())
    assert sum("MLPNetwork.prediction_output" in message for message in caplog.messages) == 2
    with pytest.raises(ValueError, match=r"learner\.backend=strict, .*has a hook"):
        Learner(network, LearnerConfig(backend="strict"))


def without_gradient(x):
    return x.detach() + 0.0 * x


@pytest.mark.medium
@pytest.mark.parametrize(
    ("kind", "owner", "method", "change", "name"),
    [
        ("mlp", Trunk, "activate", scaled, "Trunk"),
        ("mlp", LatentScaling, "forward", without_gradient, "LatentScaling"),
        ("mlp", Support, "to_atoms", scaled, "Support"),
        ("resnet", ConvNorm, "activated", torch.tanh, "ConvNorm"),
        ("resnet", Head, "forward", scaled, "Head"),
    ],
)
def test_learner_trains_an_edited_module(kind, owner, method, change, name, monkeypatch, caplog):
    def trained(backend):
        learner = Learner(untrained(kind), LearnerConfig(num_unroll_steps=3, backend=backend))
        for seed in range(2):
            learner.step(random_batch(SPEC, seed=seed))
        return learner.network.state_dict()

    trained("strict")
    edit(monkeypatch, owner, method, change)
    torch.testing.assert_close(trained("auto"), trained("torch"), rtol=0, atol=0)
    (message,) = (each for each in caplog.messages if "kernel" in each)
    assert name in message
    with pytest.raises(ValueError, match=rf"learner\.backend=strict, .*{name}"):
        trained("strict")


@pytest.mark.parametrize(
    ("owner", "method"),
    [
        (ActionValueObjective, "_value_loss"),
        (ActionValueObjective, "priorities"),
        (ActionValueNetwork, "imagine"),
    ],
)
def test_fused_step_gives_way_to_an_edited_objective(owner, method, monkeypatch, caplog):
    def report(backend):
        network = untrained_action_values()
        return fused.learner_of(network, backend=backend).step(fused.batch_of(0, fused.PLAIN))

    def untrained_action_values():
        spec = NetworkSpec(observation_shape=(fused.FEATURES,), num_actions=4)
        return make_network(CONFIGS["action_values"], spec, 0)

    report("strict")
    edit(monkeypatch, owner, method, scaled)
    assert report("auto").metrics == pytest.approx(report("torch").metrics)
    assert sum("ActionValueObjective" in message for message in caplog.messages) == 1


def test_checks_leave_the_generators_and_the_network_unchanged():
    def states():
        return torch.get_rng_state().tolist(), np.random.get_state()[1].tolist(), random.getstate()

    network = untrained("resnet")
    before, weights = states(), {name: x.clone() for name, x in network.state_dict().items()}
    model_of(network)
    torch.testing.assert_close(network.state_dict(), weights, rtol=0, atol=0)
    Learner(network, LearnerConfig(num_unroll_steps=3)).step(random_batch(SPEC))
    assert states() == before


def test_threshold_that_tips_in_one_trial_is_no_mismatch():
    found = iter([1.0, 0.0])
    results = (lambda _: Results({"x": next(found)})), (lambda _: Results({"x": 0.0}))
    assert find_difference(nn.Linear(1, 1), *results) is None


def test_kernel_that_cannot_be_built_is_a_mismatch():
    difference = find_difference(nn.Linear(1, 1), lambda x: x.missing, lambda _: Results({}))
    assert "AttributeError" in difference
