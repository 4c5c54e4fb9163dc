"""The spatial policy head."""

import numpy as np
import pytest
import torch

from muzero.config.networks import ResNetConfig
from muzero.inference.local import LocalModel
from muzero.network.base import NetworkSpec
from muzero.network.factory import make_network
from muzero.network.towers import SQUARE_FLOOR, SQUARE_GAIN


def network_for(num_actions, **settings):
    spec = NetworkSpec(observation_shape=(2, 3, 4), num_actions=num_actions, return_bounds=(-1, 1))
    config = ResNetConfig(num_channels=8, num_blocks=1, spatial_policy=True, **settings)
    return make_network(config, spec, seed=0).eval().requires_grad_(False)


def randomize(module):
    generator = torch.Generator().manual_seed(0)
    for parameter in module.parameters():
        parameter.add_(0.3 * torch.randn(parameter.shape, generator=generator))


OBSERVATION = torch.rand(16, 2, 3, 4, generator=torch.Generator().manual_seed(1))


def test_policy_starts_uniform():
    assert not network_for(13).initial_inference(OBSERVATION).policy_logits.any()


def test_a_square_moves_only_its_own_logit():
    head = network_for(13).policy_head
    randomize(head.square)
    latent = torch.zeros(2, 8, 3, 4)
    latent[1, :, 1, 2] = 1.0
    before, after = head(latent)
    assert (before != after).nonzero().flatten().tolist() == [1 * 4 + 2]
    assert after[12] == 0.0


@pytest.mark.parametrize("num_actions", [12, 13])
def test_dense_head_is_equal_even_at_the_floor(num_actions):
    head = network_for(num_actions).policy_head
    randomize(head)
    latent = 10 * torch.randn(16, 8, 3, 4, generator=torch.Generator().manual_seed(2))
    terms = SQUARE_GAIN * head.square(head.conv.activated(latent).movedim(1, -1))
    assert terms.min() < -SQUARE_FLOOR < terms.max()
    torch.testing.assert_close(head.dense()(latent), head(latent), atol=1e-3, rtol=1e-4)


def test_compiled_inference_follows_new_weights():
    network = network_for(13)
    model = LocalModel(network, batch_size=16, num_nodes=2, discount=1.0)
    assert "FusedResNet" in model.latent_format
    randomize(network)
    model.load(network.state_dict(), 1)
    expected = network.initial_inference(OBSERVATION).policy_logits
    np.testing.assert_allclose(model.roots(OBSERVATION.numpy()).prior_logits, expected, atol=1e-3)


@pytest.mark.parametrize(("num_actions", "downsample"), [(4, 1), (14, 1), (12, 2)])
def test_actions_that_are_not_squares_are_rejected(num_actions, downsample):
    with pytest.raises(ValueError, match=r"network\.spatial_policy is True.*set it to false"):
        network_for(num_actions, downsample=downsample)
