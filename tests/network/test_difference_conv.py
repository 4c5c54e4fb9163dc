import pytest
import torch
from torch import nn
from torch.nn import functional as F

from muzero.config.networks import MLPConfig
from muzero.network import NetworkSpec
from muzero.network.encoders.difference_conv import STILL_GAIN, DifferenceConv
from muzero.network.factory import make_network
from muzero.network.folding import folded


@pytest.mark.parametrize(("num_frames", "num_colors"), [(2, 1), (4, 1), (3, 3)])
def test_equals_a_convolution_over_explicit_differences(num_frames, num_colors):
    torch.manual_seed(0)
    plain = nn.Conv2d(num_frames * num_colors, 5, 3, stride=2, padding=1).double()
    frames = torch.rand(2, num_frames, num_colors, 7, 7, dtype=torch.float64)
    explicit = torch.cat((frames.diff(dim=1), STILL_GAIN * frames[:, -1:]), 1).flatten(1, 2)
    expected = F.conv2d(explicit, plain.weight, plain.bias, stride=2, padding=1)
    torch.testing.assert_close(DifferenceConv(plain, num_frames)(frames.flatten(1, 2)), expected)


def make(**settings):
    spec = NetworkSpec(observation_shape=(2, 32, 32), num_stacked_frames=2, num_actions=3)
    return make_network(MLPConfig(num_channels=8, **settings), spec, seed=0)


@pytest.mark.parametrize(("encoder", "gain"), [("motion", STILL_GAIN), ("conv", None)])
def test_setting_reduces_a_static_image_to_its_faint_copy(encoder, gain):
    conv = make(encoder=encoder).stem[0].conv
    image = torch.rand(1, 1, 32, 32)
    weight = conv.weight.sum(1, keepdim=True) if gain is None else gain * conv.weight[:, 1:]
    expected = F.conv2d(image, weight, conv.bias, conv.stride, conv.padding)
    torch.testing.assert_close(conv(image.expand(-1, 2, -1, -1)), expected)


def test_folding_batch_norm_keeps_the_latent_states():
    network, observation = make(encoder="motion", norm="batch"), torch.rand(8, 2, 32, 32)
    network.represent(observation)  # moves the running statistics
    expected = network.eval().represent(observation)
    torch.testing.assert_close(folded(network).represent(observation), expected, atol=1e-4, rtol=0)
