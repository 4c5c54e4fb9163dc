"""Action values use true masks, and do not depend on units or on bfloat16."""

from contextlib import closing
from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.inference.local import LocalModel
from muzero.inference.rules import plant_roots
from muzero.learner import Learner
from muzero.learner.device.replication import to_vector, write_vector
from muzero.network import NetworkSpec, make_network
from muzero.network.encoders.glimpse_stem import Glimpses
from tests.inference.served import client_of, server_of, serving
from tests.learner.test_action_values import GAMMA, SIZE, STATES, batch_of, chain, predict, train

MASKS = np.array([[1, 1, 1], [1, 1, 0], [1, 0, 0], [0, 0, 0]], np.bool_)


def learner_of(num_steps=100, imagination=1.0, *, relative_scales=False, **settings):
    settings["compatibility"] = [] if relative_scales else ["absolute_scales"]
    spec = NetworkSpec(observation_shape=(3,), num_actions=3)
    network = make_network(MLPConfig(action_values=True, hidden_sizes=[32], **settings), spec, 0)
    config = LearnerConfig(
        learning_rate=1e-2,
        average_decay=0.8,
        target_network_interval=2,
        novelty_bonus=0.5 * relative_scales,
        imagination_weight=imagination,
        batch_size=SIZE,
        num_unroll_steps=1,
        num_steps=num_steps,
    )
    return Learner(network, config, discount=GAMMA)


@torch.no_grad()
def set_values(network):
    """Makes the Q-values 0, 1 and 5, and predicts that only action 1 is legal."""
    network.critic.values.layers()[-1].copy_(torch.tensor([2.0, -2, -1, 3, -9, 9, -9]))


@pytest.mark.parametrize("observes_mask", [False, True])
def test_roots_use_the_true_mask(observes_mask):
    network = learner_of(observes_mask=observes_mask).network
    set_values(network)
    model = LocalModel(network, batch_size=4, num_nodes=2, discount=GAMMA)
    root = plant_roots(model, STATES[[0] * 4], None, MASKS)
    assert (root.prior_logits.argmax(1) == 2).all()
    assert root.value.tolist() == ([5, 1, 0, 1] if observes_mask else [1, 1, 1, 1])


@pytest.mark.parametrize("imagination", [0.0, 1.0])
def test_returns_bootstrap_with_the_true_mask(imagination):
    learner = learner_of(imagination=imagination)
    set_values(learner.target.network)
    zeros, masks = np.zeros((SIZE, 1), np.int64), MASKS[np.arange(SIZE) % 4, None]
    batch = batch_of(zeros[:, 0], zeros, zeros, zeros, zeros + 1, np.ones((SIZE, 3)))
    # The critics start at 0, so a priority is the return.
    returns = learner.step(replace(batch, next_legal=masks)).priorities[:4]
    np.testing.assert_allclose(returns, GAMMA * np.array([5, 1, 0, 1]), atol=1e-6)


def test_masks_reach_an_inference_server():
    network = learner_of(observes_mask=True).network
    set_values(network)
    with serving(server_of(network)) as server, closing(client_of(server)) as client:
        root = plant_roots(client, STATES[[0] * 4], None, MASKS)
    assert root.value.tolist() == [5, 1, 0, 1]


def test_network_learns_from_what_only_the_mask_shows():
    def signal(rng):
        """Whether action 2 is legal tells which of the others pays."""
        kind, action = rng.integers(2, size=SIZE), rng.integers(2, size=(SIZE, 1))
        batch = batch_of(
            0 * kind, action, action == kind[:, None], 0 * action, 0 * action, MASKS[kind]
        )
        return replace(batch, next_legal=MASKS[kind, None])

    learner = learner_of(observes_mask=True)
    train(learner, signal)
    root = learner.network.root(torch.tensor(STATES[[0, 0]]), torch.tensor(MASKS[:2]))
    assert root.policy_logits[:, :2].argmax(1).tolist() == [0, 1]


def test_values_are_the_same_for_tiny_features_and_rewards():
    def values(feature_unit, reward_unit):
        def scaled(rng):
            batch = chain(rng, reward_unit)
            return replace(
                batch,
                observation=feature_unit * batch.observation,
                next_observation=feature_unit * batch.next_observation,
            )

        learner = learner_of(30, relative_scales=True)
        train(learner, scaled)
        output = learner.network.initial_inference(torch.tensor(feature_unit * STATES))
        return output.value_logits.detach()[:, 0] / reward_unit

    expected = values(1.0, 1.0)
    assert expected[2] > 0.5
    np.testing.assert_allclose(values(2.0**-30, 2.0**-30), expected, atol=1e-3)


def test_statistics_of_a_late_replica_change_no_value():
    learner = learner_of(5)
    train(learner, chain)
    late = to_vector(learner.statistics)
    train(learner, lambda rng: chain(rng, 100.0))
    before = predict(learner.network)[1]
    features = [each.clone() for each in learner.network.features.buffers()]
    write_vector(learner.statistics, torch.tensor(late))
    for buffer, kept in zip(learner.network.features.buffers(), features, strict=True):
        buffer.copy_(kept)
    learner.network.rescale_values()
    np.testing.assert_allclose(predict(learner.network)[1], before, rtol=1e-4)


def test_bfloat16_search_standardizes_in_float32():
    network = learner_of().network
    network.features.mean.fill_(300.0), network.features.variance.fill_(0.25)
    network.value_scale[0] = 1_001.0
    model = LocalModel(network, batch_size=3, num_nodes=2, discount=GAMMA, bfloat16=True)
    assert model.roots(300.0 + 0.25 * STATES).value.tolist() == [1_001.0] * 3
    latents = model.read_nodes(np.arange(3), np.zeros(3, np.int64))
    np.testing.assert_allclose(latents, 0.5 * STATES, atol=0.01)


def test_glimpses_have_the_same_centers_under_autocast():
    images = torch.zeros(1, 2, 64, 64)
    images[0, 1, 10:50, 20] = 1.0  # many centers tie
    glimpses = Glimpses(images.shape[1:], 2)
    with torch.autocast("cpu", torch.bfloat16):
        rounded = torch.stack(glimpses.centers(images))
    assert torch.equal(rounded, torch.stack(glimpses.centers(images)))
