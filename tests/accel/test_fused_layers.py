"""Fused layers match PyTorch in float64: outputs, gradients and running statistics."""

from contextlib import nullcontext
from copy import deepcopy

import pytest
import torch
from torch import nn

from muzero.accel.training.apply import TrainingKernels
from muzero.accel.training.convolution import convolve
from muzero.accel.training.modules import fused_norm_relu
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.network import NetworkSpec
from muzero.network.layers import LatentScaling, ResidualBlock
from muzero.network.step_norm import StepNorm1d, StepNorm2d, shared_statistics
from tests.network.small import moved

NORM, SCALING, CONVOLUTION = "FusedNorm", "FusedScaling", "FusedConvolution"


@pytest.fixture(autouse=True)
def one_seeded_thread():
    before = torch.get_num_threads()
    torch.set_num_threads(1)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        yield
    torch.set_num_threads(before)


def fused_in(result) -> set[str]:
    """Returns the names of the fused kernels in the autograd graph of `result`."""
    seen, waiting = set(), [result.grad_fn]
    while waiting:
        if (node := waiting.pop()) is not None and node not in seen:
            seen.add(node)
            waiting += [before for before, _ in node.next_functions]
    return {node.name().removesuffix("Backward") for node in seen} & {NORM, SCALING, CONVOLUTION}


def assert_equals_torch(module, call, inputs, fused, tolerance=1e-5):
    found = []
    for dtype, expected in ((torch.float32, fused), (torch.float64, set())):
        own = deepcopy(module).to(dtype)
        given = [x.to(dtype, copy=True).requires_grad_() for x in inputs]
        with TrainingKernels(own).applied():
            outputs = call(own, *given)
        generator = torch.Generator().manual_seed(1)
        loss = sum((y * torch.randn(y.shape, generator=generator)).sum() for y in outputs)
        assert fused_in(loss) == expected
        gradients = torch.autograd.grad(loss, [*given, *own.parameters()])
        found.append([x.detach().double() for x in (*outputs, *gradients, *own.buffers())])
    for place, (ours, theirs) in enumerate(zip(*found, strict=True)):
        assert ours.shape == theirs.shape
        assert (ours - theirs).norm() <= tolerance * theirs.norm() + 1e-9, place


@pytest.mark.parametrize("order", [torch.contiguous_format, torch.channels_last], ids=str)
@pytest.mark.parametrize(
    ("shape", "num_outputs", "tolerance"),
    [
        ((48, 32, 6, 7), 32, 1e-5),
        ((49, 33, 7, 6), 32, 1e-5),  # a last group of one board, a last panel of one channel
        ((70, 77, 3, 5), 64, 1e-5),
        ((41, 40, 5, 5), 40, 1e-5),  # outputs that do not fill their last panel
        ((35, 32, 8, 8), 32, 4e-5),
        ((35, 32, 9, 9), 32, 1.5e-4),
    ],
)
def test_toom_cook_convolution_matches_torch(shape, num_outputs, tolerance, order):
    conv = nn.Conv2d(shape[1], num_outputs, 3, padding=1).to(memory_format=order)
    x = torch.randn(shape).relu().contiguous(memory_format=order)
    assert_equals_torch(conv, lambda *both: [convolve(*both)], [x], {CONVOLUTION}, tolerance)


@pytest.mark.parametrize(
    ("shape", "num_outputs", "options"),
    [
        ((40, 32, 10, 5), 32, {}),
        ((40, 32, 5, 2), 32, {}),
        ((40, 15, 5, 5), 32, {}),
        ((40, 32, 5, 5), 15, {}),
        ((40, 32, 5, 5), 32, {"stride": 2}),
        ((40, 32, 5, 5), 32, {"padding": 0}),
        ((40, 32, 5, 4), 8, {"kernel_size": 1, "padding": 0}),
    ],
)
def test_unsupported_convolutions_use_torch(shape, num_outputs, options):
    conv = nn.Conv2d(shape[1], num_outputs, **{"kernel_size": 3, "padding": 1} | options)
    assert_equals_torch(conv, lambda *both: [convolve(*both)], [torch.randn(shape)], set())


@pytest.mark.parametrize("num_counted", [12, 8, 5, 20])
@pytest.mark.parametrize("shape", [(7,), (600,), (8, 6, 7), (1, 3, 3), (5, 1, 1), (3, 48, 48)])
def test_fused_norm_matches_torch_with_shared_statistics(shape, num_counted):
    norm = (StepNorm1d if len(shape) == 1 else StepNorm2d)(shape[0])
    nn.init.normal_(norm.weight)
    nn.init.normal_(norm.bias)

    def three_calls(norm, first, skip, other):
        with shared_statistics(norm, num_counted):
            y = fused_norm_relu(norm, first + 5.0, skip)
            return y, fused_norm_relu(norm, y + 4.0, y), fused_norm_relu(norm, other + 5.0)

    inputs = [torch.randn(count, *shape) for count in (12, 12, 3)]
    assert_equals_torch(norm, three_calls, inputs, {NORM}, 1e-4)


@pytest.mark.parametrize("shape", [(9, 20), (9, 5, 3, 4)])
def test_scaling_splits_the_gradient_among_tied_extremes(shape):
    x = torch.randn(shape).clamp(0.0, 1.0) * 3.0
    assert_equals_torch(LatentScaling(), lambda scale, x: [scale(x)], [x], {SCALING})


BOARD = {"num_channels": 32, "num_blocks": 1, "num_dynamics_blocks": 1}


@pytest.mark.parametrize(
    ("config", "fused"),
    [
        (ResNetConfig(**BOARD), {NORM, SCALING, CONVOLUTION}),
        (ResNetConfig(**BOARD, norm="none"), {SCALING, CONVOLUTION}),
        (ResNetConfig(**BOARD, norm="group"), {SCALING, CONVOLUTION}),
        (ResNetConfig(**BOARD, value_prefix_size=8), {NORM, SCALING, CONVOLUTION}),
        (
            ResNetConfig(**BOARD, transition="codes", num_chance_codes=4),
            {NORM, SCALING, CONVOLUTION},
        ),
        (MLPConfig(norm="batch", transition="codes", num_chance_codes=4), {NORM, SCALING}),
    ],
    ids=["resnet", "no norm", "group norm", "value prefix", "chance", "chance mlp"],
)
def test_whole_networks_match_torch(config, fused):
    network = moved(config, NetworkSpec(observation_shape=(2, 3, 4), num_actions=4), by=0.05)
    action = torch.randint(4, (2, 32))

    def unroll(network, seen):
        with shared_statistics(network, 32):
            if not config.num_chance_codes:
                return network.unroll(seen[0], action)[:4]
            unrolled = network.unroll_codes(seen[0], action, seen[1:])
            return *unrolled[:4], *unrolled.chance

    # Rounding can flip a ReLU, which changes its gradient completely.
    assert_equals_torch(network, unroll, [torch.randn(3, 32, 2, 3, 4)], fused, 2e-2)


def through_a_block(x, apply=True):
    block = nn.Sequential(ResidualBlock(32, "batch"), LatentScaling())
    kernels = TrainingKernels(block)
    with shared_statistics(block, len(x)), kernels.applied() if apply else nullcontext():
        return block(x.requires_grad_())


@pytest.mark.parametrize("number", [float("nan"), float("inf")])
def test_non_finite_inputs_propagate_to_loss_and_gradient(number):
    x = torch.randn(32, 32, 4, 4)
    x[3, 2, 1, 0] = number
    loss = through_a_block(x).sum()
    loss.backward()
    assert fused_in(loss) == {NORM, SCALING, CONVOLUTION}
    assert loss.isnan() and x.grad.isnan().any()


def test_kernels_are_off_by_default_in_bfloat16_and_with_several_threads():
    x = torch.randn(32, 32, 4, 4)
    assert not fused_in(through_a_block(x, apply=False))
    with torch.autocast("cpu", torch.bfloat16):
        assert not fused_in(through_a_block(x))
    assert fused_in(through_a_block(x))
    torch.set_num_threads(2)
    assert not fused_in(through_a_block(x))
