"""The latent prediction loss and the action gradient loss, on models with known answers."""

import dataclasses
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from muzero.envs.actions import ActionSpec
from muzero.learner.inputs import to_inputs
from muzero.learner.losses.action_gradient import action_gain
from muzero.network import NetworkSpec
from tests.learner.small import FLAT, MLP, assert_equal, learner_of, loss_of, weights_of
from tests.learner.test_loss import CPU, NO_WEIGHTS, FakeNetwork

BOX = NetworkSpec(
    observation_shape=(6,), num_actions=4, actions=ActionSpec(num_coordinates=2, num_samples=3)
)


def test_latent_loss_is_the_masked_squared_error_relative_to_the_variance(make_batch):
    batch, network = make_batch(FLAT, with_next_observation=True), FakeNetwork(8, 3)
    inputs = to_inputs(batch, None, CPU, with_next_observation=True)
    inputs.next_observation.requires_grad_()
    network.represent = torch.clone
    total = loss_of(network, inputs, NO_WEIGHTS | {"latent": 2.0}).total
    real = batch.next_observation  # this network encodes an observation as itself
    imagined = network.latents.detach().numpy()[1:].swapaxes(0, 1)
    errors = np.square(imagined - real).mean(2) / real.reshape(-1, 6).var(0).mean()
    expected = 2.0 * (batch.weight * (errors * batch.observation_mask).mean(1)).mean()
    assert total.item() == pytest.approx(expected, rel=1e-4)
    total.backward()
    assert inputs.next_observation.grad is None


@pytest.mark.parametrize("reward_scale", [1e-3, 1e3])
def test_action_gradient_finds_the_best_action_at_any_reward_scale(reward_scale):
    best = torch.tensor([0.5, -0.3])
    target = SimpleNamespace(
        spec=BOX,
        entropy_bonus=0.1,
        represent=lambda observation: observation,
        action_value=lambda _, action, __: -reward_scale * (action - best).square().sum(-1),
    )
    policy = torch.zeros(4, requires_grad=True)
    optimizer = torch.optim.SGD([policy], lr=0.1)
    rng = torch.Generator().manual_seed(0)
    for _ in range(150):
        optimizer.zero_grad()
        noise = torch.randn(64, 2, generator=rng)
        gain = action_gain(policy.expand(64, 4), target, None, discount=1.0, noise=noise)
        (-gain.mean()).backward()
        optimizer.step()
    assert policy[:2].tanh().tolist() == pytest.approx(best.tolist(), abs=0.05)
    # With a normalized slope, the entropy bonus holds the standard deviation at about its value.
    assert policy[2:].exp().tolist() == pytest.approx([0.13, 0.13], abs=0.06)


def continuous_batch(make_batch, seed):
    rng = np.random.default_rng(seed)
    policy = np.concatenate([np.full((8, 4, 3), 1 / 3), rng.uniform(-1, 1, (8, 4, 6))], 2)
    return dataclasses.replace(
        make_batch(BOX, seed=seed),
        action=rng.uniform(-1, 1, (8, 3, 2)).astype(np.float32),
        policy=policy.astype(np.float32),
    )


def test_action_gradient_changes_training_and_resumes_exactly(make_batch):
    settings = {"action_gradient_weight": 1.0, "target_network_interval": 1}
    whole, resumed = learner_of(MLP, BOX, **settings), learner_of(MLP, BOX, seed=1, **settings)
    plain = learner_of(MLP, BOX)
    for step in range(4):
        if step == 2:
            resumed.restore(*whole.state())
        for learner in (whole, plain, resumed):
            learner.step(continuous_batch(make_batch, step))
    assert_equal(weights_of(whole), weights_of(resumed))
    name = "prediction_output.weight"
    assert not torch.equal(weights_of(whole)[name], weights_of(plain)[name])


def test_action_gradient_is_logged_and_added_without_the_root_weight(make_batch):
    batch = dataclasses.replace(continuous_batch(make_batch, 0), weight=np.full(8, 0.5, np.float32))
    config = dataclasses.replace(MLP, entropy_bonus=2.0)
    metrics, plain = (
        learner_of(config, BOX, action_gradient_weight=w, root_loss_weight=0.2).step(batch).metrics
        for w in (3.0, 0.0)
    )
    term = metrics["action_gradient_loss"]
    assert abs(term) > 0.05 and "action_gradient_loss" not in plain
    assert metrics["loss"] - plain["loss"] == pytest.approx(3.0 * 0.5 * term, rel=1e-4)


# torch.compile hides this warning of its own, unless warnings are errors.
@pytest.mark.medium
@pytest.mark.filterwarnings("ignore:The .grad attribute of a Tensor that is not a leaf")
def test_compiled_step_trains_through_the_graph_break_of_the_action_gradient(
    make_batch, monkeypatch
):
    monkeypatch.setattr(torch, "compile", partial(torch.compile, backend="eager"))
    settings = {"action_gradient_weight": 1.0, "target_network_interval": 1, "backend": "torch"}
    compiled, plain = (learner_of(MLP, BOX, compile=on, **settings) for on in (True, False))
    for step in range(3):
        for learner in (compiled, plain):
            learner.step(continuous_batch(make_batch, step))
    torch.testing.assert_close(weights_of(compiled), weights_of(plain))


def test_action_gradient_is_rejected_for_discrete_actions():
    with pytest.raises(ValueError, match="needs continuous actions"):
        learner_of(action_gradient_weight=0.3)
