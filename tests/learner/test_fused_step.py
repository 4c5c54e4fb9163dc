"""The fused step of action values, and their evaluator, compute what PyTorch does."""

from dataclasses import astuple, replace

import numpy as np
import pytest
import torch

from mcts.base import Selection
from muzero.algorithms.action_values.kernels.evaluator import ActionValueEvaluator
from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.envs.actions import PLAIN, ActionSpec
from muzero.inference.local import LocalModel
from muzero.inference.masks import with_mask
from muzero.learner import Learner, TrainingDiverged
from muzero.learner.importance import ImportanceSchedule
from muzero.network import NetworkSpec, make_network
from muzero.replay.batch import Batch

SIZE, STEPS, FEATURES = 37, 3, 5
CONTINUOUS, CHOICES = ActionSpec(num_coordinates=3), ActionSpec(choices=(2, 3))
NUM_OUTPUTS = {PLAIN: 4, CONTINUOUS: 6, CHOICES: 5}
NETWORKS = [
    (PLAIN, {"compatibility": ["absolute_scales"]}),
    (PLAIN, {"observes_mask": True}),
    (CHOICES, {"hidden_sizes": [20]}),
    (CONTINUOUS, {"compatibility": ["absolute_scales"]}),
    (CONTINUOUS, {"hidden_sizes": [150, 8, 33]}),
]


def network_of(actions, options):
    """No layer is zero, so that every term has a gradient, and the model has some trust."""
    spec = NetworkSpec(
        observation_shape=(FEATURES,), num_actions=NUM_OUTPUTS[actions], actions=actions
    )
    config = MLPConfig(**{"action_values": True, "hidden_sizes": [40, 32]} | options)
    network, rng = make_network(config, spec, 0), torch.Generator().manual_seed(0)
    with torch.no_grad():
        for name, parameter in network.named_parameters():
            spread = 3.0 if "values.bias" in name else 0.1  # some actions appear illegal
            parameter.add_(torch.randn(parameter.shape, generator=rng), alpha=spread)
        network.errors.copy_(torch.tensor([0.3, 1.0]))
    return network


def learner_of(network, **settings):
    defaults = {"average_decay": 0.8, "target_network_interval": 2, "novelty_bonus": 0.5}
    defaults |= {"optimizer": "adamw", "weight_decay": 0.1, "warmup_steps": 0}
    config = LearnerConfig(**defaults | settings, batch_size=SIZE, num_unroll_steps=STEPS)
    importance = ImportanceSchedule(0.4, 1.0)
    return Learner(network, config, discount=0.9, metrics_interval=2, importance=importance)


def actions_of(rng, actions, *shape):
    if actions is CONTINUOUS:
        return rng.uniform(-1, 1, (*shape, 3)).astype(np.float32)
    return (
        rng.integers((2, 3), size=(*shape, 2))
        if actions is CHOICES
        else rng.integers(4, size=shape)
    )


def masks_of(rng, actions, *shape):
    """A fifth of the masks are unknown."""
    legal = rng.random((*shape, NUM_OUTPUTS[actions])) < 0.6
    legal[..., [0, 2]] = True
    return legal & (rng.random((*shape, 1)) < 0.8)


def batch_of(seed, actions, reward_scale=1.0):
    rng, is_masked = np.random.default_rng(seed), actions is not CONTINUOUS
    ones, zeros = np.ones((SIZE, STEPS + 1), np.float32), np.zeros(SIZE, np.int32)

    def normal(*shape):
        return rng.standard_normal(shape, np.float32)

    return Batch(
        observation=0.1 * normal(SIZE, FEATURES),
        next_observation=0.5 * normal(SIZE, STEPS, FEATURES),
        action=actions_of(rng, actions, SIZE, STEPS),
        reward=reward_scale * normal(SIZE, STEPS),
        observation_mask=(normal(SIZE, STEPS) > -1).astype(np.float32),
        policy_mask=(normal(SIZE, STEPS + 1) > -1).astype(np.float32),
        legal=masks_of(rng, actions, SIZE).astype(np.float32) if is_masked else None,
        next_legal=masks_of(rng, actions, SIZE, STEPS) if is_masked else None,
        weight=rng.uniform(0.2, 1, SIZE).astype(np.float32),
        policy=ones[..., None],
        root_value=ones[:, 0],
        **dict.fromkeys(("bootstrap_observation", "bootstrap_discount")),
        **dict.fromkeys(("value", "value_mask"), ones),
        **dict.fromkeys(("reward_mask", "turn", "turn_mask"), ones[:, 1:]),
        **dict.fromkeys(("slot", "generation", "behaviour_version", "target_version"), zeros),
    )


@pytest.fixture
def autograd_calls(monkeypatch):
    calls, backward = [], torch.Tensor.backward
    monkeypatch.setattr(torch.Tensor, "backward", lambda x: calls.append(backward(x)))
    return calls


@pytest.mark.parametrize(("actions", "options"), NETWORKS)
@pytest.mark.parametrize(
    ("settings", "reward_scale"),
    [
        ({}, 1.0),
        ({"reweights_imagination": True, "clipped_double_q": False}, 1.0),
        ({"greedy_returns": True}, 1.0),
        ({"huber_threshold": 0.5}, 1.0),
        ({"imagination_interval": 3, "max_gradient_norm": 0.1, "policy_loss_weight": 0.3}, 1e-5),
        ({"imagination_weight": 0.0, "novelty_bonus": 0.0, "value_loss_weight": 2.0}, 30.0),
    ],
)
def test_fused_steps_match_pytorch(autograd_calls, actions, options, settings, reward_scale):
    fused = learner_of(network_of(actions, options), **settings, backend="strict")
    plain = learner_of(network_of(actions, options), **settings, backend="torch")
    for step in range(7):
        batch = batch_of(step, actions, reward_scale)
        expected = plain.step(batch)
        autograd_calls.clear()
        found = fused.step(batch)
        assert step == 0 or not autograd_calls  # the first step is verified against PyTorch
        assert found.metrics == pytest.approx(expected.metrics, rel=2e-3, abs=1e-5 * reward_scale)
        tolerance = 1e-4 * expected.priorities.max()
        np.testing.assert_allclose(found.priorities, expected.priorities, atol=tolerance)
        assert found.priorities.dtype == np.float32
        state, reference = fused.state()[0], plain.state()[0]
        assert state.keys() == reference.keys()
        for name, value in reference.items():
            error = (state[name] - value).float().norm()
            assert error <= 1e-3 * value.float().norm() + 1e-12, (step, name)
        # Rounding errors must not accumulate, and each backend resumes the other's state.
        fused.restore(*plain.state())


@pytest.mark.parametrize("actions", [PLAIN, CONTINUOUS])
def test_resumed_fused_steps_are_identical(actions):
    first, second = (learner_of(network_of(actions, {}), imagination_interval=2) for _ in range(2))
    for step in range(3):
        first.step(batch_of(step, actions))
    second.restore(*first.state())
    for learner in (first, second):
        for step in range(3, 7):
            learner.step(batch_of(step, actions))
    torch.testing.assert_close(first.state()[0], second.state()[0], rtol=0, atol=0)


def test_nonfinite_fused_step_changes_no_weight_and_is_explained():
    learner = learner_of(network_of(CONTINUOUS, {}), max_nonfinite_steps=2)
    batch = batch_of(0, CONTINUOUS)
    learner.step(batch)
    before = {name: x.clone() for name, x in learner.network.state_dict().items()}
    broken = replace(batch, observation=np.full_like(batch.observation, np.nan))
    assert learner.step(broken).skipped
    torch.testing.assert_close(learner.network.state_dict(), before, rtol=0, atol=0)
    assert not learner.step(batch).skipped and learner.step(broken).skipped
    with pytest.raises(TrainingDiverged, match="observation from nan"):
        learner.step(broken)


@pytest.mark.parametrize("change", ["hook", "frozen", "optimizer", "embedding"])
def test_what_the_fused_step_would_ignore_stays_on_pytorch(autograd_calls, change):
    network = network_of(PLAIN, {"embedding_size": 8} if change == "embedding" else {})
    if change == "hook":
        network.critic.values.register_forward_hook(lambda *_: None)
    network.dynamics.bias_0.requires_grad_(change != "frozen")
    learner = learner_of(network, optimizer="sgd" if change == "optimizer" else "adamw")
    learner.step(batch_of(0, PLAIN))
    autograd_calls.clear()
    learner.step(batch_of(1, PLAIN))
    assert len(autograd_calls) == 1


@pytest.mark.parametrize(("actions", "options"), [*NETWORKS, (PLAIN, {"embedding_size": 8})])
def test_fused_evaluator_matches_pytorch(actions, options):
    learner = learner_of(network_of(actions, options))
    fused, plain = (
        LocalModel(learner.network, batch_size=SIZE, num_nodes=3, discount=0.9, backend=backend)
        for backend in ("auto", "torch")
    )
    assert isinstance(fused.evaluator, ActionValueEvaluator)
    batch, rng = batch_of(0, actions, 1e-5), np.random.default_rng(0)
    learner.step(batch)
    legal = None if batch.legal is None else batch.legal > 0
    inputs = with_mask(fused.spec, batch.observation, legal)
    played, trees = actions_of(rng, actions, SIZE), np.arange(SIZE, dtype=np.int32)
    played = played if actions is CONTINUOUS else played.astype(np.int32)
    outputs = []
    for model in (fused, plain):
        model.load(learner.network.state_dict(), 1)
        outputs.append(
            [x for each in (batch.observation, inputs) for x in astuple(model.roots(each))]
        )
        for node in (0, 1):
            selection = Selection(trees, 0 * trees + node, played, 0 * trees + node + 1)
            outputs[-1] += astuple(model.recurrent(selection))
    for found, expected in zip(*outputs, strict=True):
        assert found.dtype == np.float32 and found.flags.c_contiguous
        np.testing.assert_allclose(found, expected, atol=1e-4 * np.abs(expected).max())


@pytest.mark.parametrize("reweights", [True, False])
def test_reweighted_imagination_ignores_the_scale_of_importance_weights(reweights):
    batch = batch_of(0, CONTINUOUS)
    losses = []
    for scale in (1.0, 0.1):
        learner = learner_of(network_of(CONTINUOUS, {}), reweights_imagination=reweights)
        losses.append(learner.step(replace(batch, weight=scale * batch.weight)).metrics["loss"])
    assert (losses[0] == pytest.approx(losses[1], rel=1e-4)) == reweights
