"""Continuous and multi-discrete actions in search models, compared with PyTorch modules."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from mcts import Selection
from muzero.accel.inference.mlp import FusedMLP
from muzero.accel.inference.resnet import FusedResNet
from muzero.config.networks import MLPConfig, NetworkConfig
from muzero.envs.actions import ActionSpec
from muzero.inference.evaluators import ModuleEvaluator
from muzero.inference.local import LocalModel
from tests.network.test_row_actions import BOX, CHOICES, SMALL_RESNET, make


@pytest.mark.parametrize(
    ("config", "kind"),
    [
        (MLPConfig(norm="none", hidden_sizes=[32]), FusedMLP),
        (MLPConfig(norm="batch", hidden_sizes=[32]), FusedMLP),
        (replace(SMALL_RESNET, norm="none"), FusedResNet),
        (replace(SMALL_RESNET, norm="batch"), FusedResNet),
        (replace(SMALL_RESNET, downsample=2), FusedResNet),
        (replace(SMALL_RESNET, norm="group"), ModuleEvaluator),
        (replace(SMALL_RESNET, value_prefix_size=8), ModuleEvaluator),
    ],
    ids=["mlp", "mlp_norm", "resnet", "resnet_norm", "shrunk", "group_norm", "value_prefix"],
)
@pytest.mark.parametrize("actions", [BOX, CHOICES], ids=["box", "choices"])
def test_step_matches_the_network(actions: ActionSpec, config: NetworkConfig, kind: type) -> None:
    network, rng = make(actions, config=config).eval(), np.random.default_rng(0)
    model = LocalModel(network, batch_size=9, num_nodes=3, discount=0.9)
    assert type(model.evaluator) is kind
    observation = rng.normal(size=(7, *network.spec.observation_shape)).astype(np.float32)
    root = model.roots(observation)
    rows, first = np.arange(7, dtype=np.int32), np.zeros(7, np.int32)
    with torch.no_grad():
        expected = network.initial_inference(torch.from_numpy(observation))
        np.testing.assert_allclose(root.prior_logits, expected.policy_logits, atol=1e-5)
        # Two steps, the second with a smaller batch and different actions.
        for node, count in ((1, 7), (2, 4)):
            action = actions.random(0, (count,), rng)
            selection = Selection(
                rows[:count], first[:count] + node - 1, action, first[:count] + node
            )
            output = model.recurrent(selection)
            latent = expected.latent[:count]
            expected = network.recurrent_inference(latent, torch.from_numpy(action))
            reward = network.reward(latent, expected.reward_logits)
            np.testing.assert_allclose(output.prior_logits, expected.policy_logits, atol=1e-5)
            np.testing.assert_allclose(output.reward, reward, atol=1e-5)


@pytest.mark.parametrize("config", [None, SMALL_RESNET], ids=["mlp", "resnet"])
def test_load_updates_the_action_weights(config: NetworkConfig | None) -> None:
    network, other = make(BOX, config=config), make(BOX, config=config)
    with torch.no_grad():
        if config is None:
            other.action.weight.mul_(-1.0)
        else:
            other.dynamics_input.conv.weight[:, 12:].mul_(-1.0)
    models = [
        LocalModel(each, batch_size=1, num_nodes=2, discount=0.9) for each in (network, other)
    ]
    observation = np.ones((1, *network.spec.observation_shape), np.float32)
    one = np.zeros(1, np.int32)
    action = np.array([[0.9, -0.5, 0.3]], np.float32)
    for model in models:
        model.roots(observation)
    values = [
        model.recurrent(Selection(one, one, sign * action, one + 1)).value.copy()
        for model, sign in zip(models, (1, -1), strict=True)
    ]
    np.testing.assert_array_equal(*values)
    models[1].load(network.state_dict(), 1)
    models[1].roots(observation)
    again = models[1].recurrent(Selection(one, one, action, one + 1)).value
    np.testing.assert_array_equal(again, values[0])
