"""The layers of EfficientZero. `scripts/check_efficientzero.py` compares them with the authors'."""

import pytest
import torch

from muzero.config.networks import ResNetConfig
from muzero.learner.averaging import WeightAverage
from muzero.network.base import NetworkSpec
from muzero.network.factory import make_network
from muzero.network.folding import folded, unfolded
from muzero.network.step_norm import shared_statistics

SPEC = NetworkSpec(observation_shape=(3, 32, 32), num_actions=4, num_players=1)


def network_of(layers="efficientzero", **settings):
    sizes = {"num_channels": 8, "num_blocks": 1, "downsample": 16, "value_prefix_size": 6}
    config = ResNetConfig(layers=layers, projection_size=8, **sizes | settings)
    network = make_network(config, SPEC, seed=0)
    torch.manual_seed(0)
    with torch.no_grad():
        for parameter in network.parameters():
            parameter += 0.1 * torch.randn_like(parameter)
    return network


@pytest.mark.parametrize("layers", ["efficientzero", "efficientzero_small"])
@pytest.mark.parametrize(
    "settings",
    [{}, {"value_prefix_size": 0}, {"norm": "group"}, {"stem": "lean"}, {"downsample": 4}],
)
def test_the_folded_network_computes_the_unroll(layers, settings):
    network = network_of(layers, **settings).eval()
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


@pytest.mark.parametrize(
    ("layers", "agrees"), [("efficientzero_small", True), ("efficientzero", False)]
)
def test_small_layers_act_as_they_train_although_the_steps_differ(layers, agrees):
    network = network_of(layers)
    observation = torch.rand(512, 3, 32, 32)
    action = torch.randint(4, (3, 512))
    WeightAverage(network, 0.9).begin_step()  # the running statistics become those of this step
    with torch.no_grad():
        with shared_statistics(network, 512):
            trained = network.unroll(observation, action)
        acting = network.eval().unroll(observation, action)
    for name in ("value_logits", "policy_logits", "reward_logits"):
        expected = getattr(trained, name)
        error = (getattr(acting, name) - expected).abs().mean() / expected.abs().mean()
        # Running variances have Bessel's correction, which leaves an error of order 1 / 512.
        assert (error < 0.01) == agrees


def test_small_layers_give_each_action_a_plane():
    planes = network_of("efficientzero_small").action_planes(torch.arange(4))
    torch.testing.assert_close(planes[:, :, 0, 0].float(), torch.eye(4))
