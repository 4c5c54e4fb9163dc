"""Training kernels are applied from outside, only where they compute what the modules do."""

import pickle
import subprocess
import sys
from copy import deepcopy

import pytest
import torch
from torch import nn

from muzero.accel.training import kernels
from muzero.accel.training.apply import TrainingKernels
from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.learner import Learner
from muzero.network import NetworkSpec, StepNorm1d, StepNorm2d, layers, support
from muzero.network.layers import LatentScaling
from muzero.network.mlp import MLPNetwork, Trunk
from muzero.network.step_norm import shared_statistics
from tests.accel.test_fused_layers import one_seeded_thread  # noqa: F401
from tests.learner.conftest import random_batch
from tests.network.small import moved

SPEC = NetworkSpec(observation_shape=(2, 3, 4), num_actions=4)
MLP = MLPConfig(latent_size=8, hidden_sizes=[12], norm="batch")
RESNET = ResNetConfig(num_channels=32, num_blocks=1)


def double(module: nn.Module, base: type) -> None:
    """Makes `module` an instance of a subclass of `base` that doubles its output."""
    assert type(module) is base

    def forward(self, *arguments):
        return 2.0 * base.forward(self, *arguments)

    module.__class__ = type("Doubled", (base,), {"forward": forward})


def negate_latent(network: MLPNetwork) -> None:
    class Negated(MLPNetwork):
        def predict(self, latent):
            return super().predict(-latent)

    network.__class__ = Negated


def add_hook(layer: nn.Module) -> None:
    layer.register_forward_hook(lambda _, __, output: output.square())


CHANGES = {
    "network subclass": (MLP, negate_latent),
    "trunk subclass": (MLP, lambda net: double(net.dynamics, Trunk)),
    "linear subclass": (MLP, lambda net: double(net.prediction_output, nn.Linear)),
    "scaling subclass": (MLP, lambda net: double(net.scale_latent, LatentScaling)),
    "1d norm subclass": (MLP, lambda net: double(net.prediction.norms[0], StepNorm1d)),
    "linear hook": (MLP, lambda net: add_hook(net.dynamics.layers[0])),
    "2d norm subclass": (RESNET, lambda net: double(net.dynamics_input.norm, StepNorm2d)),
    "head layer subclass": (RESNET, lambda net: double(net.value_head.hidden, nn.Linear)),
    "convolution hook": (RESNET, lambda net: add_hook(net.dynamics_input.conv)),
    "circular padding": (
        RESNET,
        lambda net: setattr(net.dynamics_input.conv, "padding_mode", "circular"),
    ),
}


@pytest.mark.parametrize(("config", "change"), CHANGES.values(), ids=CHANGES)
def test_modified_modules_compute_what_they_define(config, change):
    network = moved(config, SPEC)
    observation, action = torch.randn(32, 2, 3, 4), torch.randint(4, (2, 32))

    def values():
        with shared_statistics(network, 32):
            return network.unroll(observation, action).value_logits

    original = values()
    change(network)
    expected = values()
    assert not torch.allclose(original, expected, atol=1e-2)
    with TrainingKernels(network).applied():
        torch.testing.assert_close(values(), expected, atol=1e-3, rtol=1e-3)


@pytest.mark.parametrize("config", [MLP, RESNET], ids=["mlp", "resnet"])
def test_trained_network_and_its_copies_stay_plain(config):
    network = moved(config, SPEC)
    types = [type(module) for module in network.modules()]
    Learner(network, LearnerConfig(num_unroll_steps=2)).step(random_batch(SPEC, 8, 2))
    with pytest.raises(KeyError), TrainingKernels(network).applied():
        raise KeyError
    assert b"muzero.accel" not in pickle.dumps(network)
    for each in (network, deepcopy(network)):
        assert [type(module) for module in each.modules()] == types


def test_kernel_constants_equal_the_networks():
    """The kernels have their own copies, because Numba's cache tracks only their directory."""
    assert kernels.MIN_LATENT_RANGE == layers.MIN_LATENT_RANGE
    assert kernels.EPSILON == support.EPSILON


@pytest.mark.slow
def test_importing_the_networks_loads_no_kernels():
    code = "import sys, muzero.network; print({'numba', 'muzero.accel'} & set(sys.modules))"
    assert subprocess.check_output([sys.executable, "-c", code], text=True).strip() == "set()"
