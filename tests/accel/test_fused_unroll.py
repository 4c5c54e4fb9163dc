"""The fused MLP unroll matches autograd: outputs, gradients and running statistics."""

from contextlib import nullcontext
from copy import deepcopy

import numpy as np
import pytest
import torch
from torch.nn.modules.batchnorm import _BatchNorm

from muzero.accel.training import products
from muzero.accel.training.apply import TrainingKernels
from muzero.config.networks import MLPConfig
from muzero.envs.actions import ActionSpec
from muzero.network import NetworkSpec
from muzero.network.step_norm import shared_statistics
from tests.network.small import moved

SPEC = NetworkSpec(observation_shape=(3, 3), num_actions=5, num_players=2, has_turn_head=True)
IMAGE = NetworkSpec(observation_shape=(2, 16, 16), observation_scale=0.5, num_actions=3)
BOX, CHOICES = (
    NetworkSpec(observation_shape=(5,), num_actions=actions.num_parameters, actions=actions)
    for actions in (ActionSpec(num_coordinates=3), ActionSpec(choices=(4, 3, 5)))
)


@pytest.mark.parametrize(
    "multiply",
    [products.multiply_with_torch, products.multiply_with_numpy, products.multiply_with_tiles],
)
@pytest.mark.parametrize(("norm", "momentum"), [("none", 0.1), ("batch", 0.1), ("batch", None)])
@pytest.mark.parametrize(
    ("settings", "spec"),
    [
        ({"hidden_sizes": [24]}, SPEC),
        ({"hidden_sizes": [24, 20], "residual_dynamics": True}, SPEC),
        ({"num_channels": 4, "downsample": 8}, IMAGE),
        ({"hidden_sizes": [32]}, BOX),
        ({"hidden_sizes": [32]}, CHOICES),
    ],
    ids=["one layer", "residual", "images", "box", "choices"],
)
def test_fused_unroll_matches_autograd(monkeypatch, settings, spec, norm, momentum, multiply):
    monkeypatch.setattr("muzero.accel.training.trunk.choose_product", lambda: multiply)
    fused = moved(MLPConfig(latent_size=12, norm=norm, **settings), spec, by=0.1)
    for module in fused.modules():
        if isinstance(module, _BatchNorm):
            module.momentum = momentum
    plain, rng = deepcopy(fused), np.random.default_rng(2)
    for _ in range(2):  # the second pass updates the running statistics of the first
        observation = torch.from_numpy(rng.normal(size=(16, *spec.observation_shape))).float()
        action = torch.from_numpy(spec.actions.random(spec.num_actions, (3, 16), rng))
        results = []
        for network, way in ((fused, TrainingKernels(fused).applied), (plain, nullcontext)):
            with way(), shared_statistics(network, 16):
                results.append([x for x in network.unroll(observation, action) if x is not None])
        assert results[0][0].grad_fn.name() == "FusedUnrollBackward"
        weights = [torch.from_numpy(rng.normal(size=part.shape)).float() for part in results[0]]
        for parts in results:
            sum((part * w).sum() for part, w in zip(parts, weights, strict=True)).backward()
        for ours, theirs in zip(*results, strict=True):
            torch.testing.assert_close(ours, theirs, rtol=1e-4, atol=1e-4)
    for (name, ours), theirs in zip(fused.named_parameters(), plain.parameters(), strict=True):
        size = theirs.grad.abs().max().item()
        assert size > 0.0, name
        torch.testing.assert_close(ours.grad, theirs.grad, rtol=1e-3, atol=1e-4 * size, msg=name)
    for (name, ours), theirs in zip(fused.named_buffers(), plain.buffers(), strict=True):
        torch.testing.assert_close(ours, theirs, rtol=1e-5, atol=1e-6, msg=name)


def test_eval_mode_uses_running_statistics():
    network = moved(MLPConfig(norm="batch"), SPEC).eval()
    observation, action = torch.randn(4, 3, 3), torch.zeros(2, 4, dtype=torch.int64)
    before = deepcopy(network.state_dict())
    with TrainingKernels(network).applied():
        whole = network.unroll(observation, action)
    torch.testing.assert_close(
        whole.latents[:, :1], network.unroll(observation[:1], action[:, :1]).latents
    )
    assert all(torch.equal(value, before[name]) for name, value in network.state_dict().items())


@pytest.mark.parametrize("norm", ["none", "batch"])
def test_out_of_range_action_is_rejected(norm):
    network = moved(MLPConfig(norm=norm), SPEC)
    with pytest.raises(IndexError, match="0 to 4"), TrainingKernels(network).applied():
        network.unroll(torch.zeros(2, 3, 3), torch.tensor([[0, 5]]))
