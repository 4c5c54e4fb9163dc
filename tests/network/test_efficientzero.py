"""The layers of EfficientZero. `scripts/check_efficientzero.py` compares them with the authors'."""

import pytest
import torch

from muzero.config.networks import ResNetConfig
from muzero.network.base import NetworkSpec
from muzero.network.factory import make_network
from muzero.network.folding import folded, unfolded
from muzero.network.step_norm import shared_statistics

SPEC = NetworkSpec(observation_shape=(3, 32, 32), num_actions=4, num_players=1)


def network_of(**settings):
    sizes = {"num_channels": 8, "num_blocks": 1, "downsample": 16, "value_prefix_size": 6}
    config = ResNetConfig(layers="efficientzero", projection_size=8, **sizes | settings)
    network = make_network(config, SPEC, seed=0)
    torch.manual_seed(0)
    with torch.no_grad():
        for parameter in network.parameters():
            parameter += 0.1 * torch.randn_like(parameter)
    return network


@pytest.mark.parametrize(
    "settings",
    [{}, {"value_prefix_size": 0}, {"norm": "group"}, {"stem": "lean"}, {"downsample": 4}],
)
def test_the_folded_network_computes_the_unroll(settings):
    network = network_of(**settings).eval()
    observation = torch.rand(5, 3, 32, 32)
    action = torch.randint(4, (2, 5))
    unrolled = network.unroll(observation, action)

    fast = folded(unfolded(network))
    output = fast.initial_inference(observation)
    for played in action:
        output = fast.recurrent_inference(output.latent, played)
    torch.testing.assert_close(output.value_logits, unrolled.value_logits[2], atol=1e-4, rtol=1e-4)
    torch.testing.assert_close(
        output.reward_logits, unrolled.reward_logits[1], atol=1e-4, rtol=1e-4
    )


def test_each_step_has_its_own_statistics_and_halves_the_gradient_of_its_heads():
    network = network_of(value_prefix_size=0)
    with shared_statistics(network, 5):
        network.unroll(torch.rand(5, 3, 32, 32), torch.randint(4, (3, 5)))
    assert network.dynamics_input.norm.num_batches_tracked == 3
    assert network.prediction_block.first.norm.num_batches_tracked == 4

    outputs = []
    network.dynamics_blocks.register_forward_hook(lambda _, __, x: outputs.append(x))
    state = network.transition(torch.rand(5, 8, 2, 2), torch.arange(5) % 4)
    (gradient,) = torch.autograd.grad(state.sum(), outputs)
    assert (gradient == 0.5).all()
