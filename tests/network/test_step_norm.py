"""BatchNorm with shared statistics computes the same function in training and in eval mode."""

import pytest
import torch

from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.network import NetworkSpec, make_network
from muzero.network.step_norm import StepNorm1d, StepNorm2d, shared_statistics

KINDS = {
    "mlp": MLPConfig(norm="batch", hidden_sizes=[32, 24]),
    "mlp with pictures": MLPConfig(norm="batch", encoder="conv", num_channels=4, downsample=8),
    "resnet": ResNetConfig(norm="batch", num_channels=8, num_blocks=1),
}


@pytest.mark.parametrize("kind", KINDS)
def test_unroll_is_the_same_in_training_and_eval_mode(kind):
    """This holds even if all samples are equal at later steps, as after the end of a game."""
    size = 16 if "pictures" in kind else 4
    spec = NetworkSpec(observation_shape=(2, size, size), num_actions=3)
    network = make_network(KINDS[kind], spec, seed=0).train()
    norms = [module for module in network.modules() if isinstance(module, StepNorm1d | StepNorm2d)]
    for norm in norms:
        norm.momentum = 1.0  # keep only the latest statistics
    generator = torch.Generator().manual_seed(0)
    batch_size = 512
    observation = torch.randn(batch_size, 2, size, size, generator=generator)
    action = torch.randint(3, (4, batch_size), generator=generator)
    action[1:] = 0
    with torch.no_grad(), shared_statistics(network, batch_size):
        learned = network.unroll(observation, action)
    with torch.no_grad():
        acted = network.eval().unroll(observation, action)
    for ours, theirs in zip(learned, acted, strict=True):
        if ours is not None:
            # The running variance is unbiased, that of training is not.
            torch.testing.assert_close(ours, theirs, rtol=0.01, atol=0.01)
    assert norms and all(norm.shared is None for norm in norms)


def test_matches_standard_batch_norm_without_shared_statistics():
    ours, theirs = StepNorm1d(5), torch.nn.BatchNorm1d(5)
    x = torch.randn(9, 5)
    torch.testing.assert_close(ours(x), theirs(x))
    torch.testing.assert_close(ours.running_var, theirs.running_var)


def test_gradients_go_through_the_statistics_of_all_calls():
    norm = StepNorm1d(3).double()
    first, second = (torch.randn(n, 3, dtype=torch.float64, requires_grad=True) for n in (6, 4))

    def both(first, second):
        with shared_statistics(norm, 4):
            return norm(first) ** 2, norm(second) ** 3

    assert torch.autograd.gradcheck(both, (first, second))
