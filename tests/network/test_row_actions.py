"""Policies and network inputs for continuous and multi-discrete actions."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from mcts import FactoredSampler, SquashedGaussianSampler
from muzero.config.networks import MLPConfig, NetworkConfig, ResNetConfig
from muzero.envs.actions import ActionSpec
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.factory import make_network
from muzero.network.row_actions import (
    HIGHEST_LOG_STD,
    LARGEST_MEAN,
    LOWEST_LOG_STD,
    RowPlanes,
    entropy,
    log_density,
    read_policy,
)
from tests.network.small import moved

BOX, CHOICES = ActionSpec(num_coordinates=3), ActionSpec(choices=(4, 3, 5))
SMALL_RESNET = ResNetConfig(num_channels=12, num_blocks=1, head_hidden_size=16)


def make(actions: ActionSpec, *, config: NetworkConfig | None = None) -> MuZeroNetwork:
    config = config or MLPConfig(norm="none", hidden_sizes=[32])
    spec = NetworkSpec(
        observation_shape=(5,) if config.kind == "mlp" else (3, 8, 6),
        num_actions=actions.num_parameters,
        actions=actions,
        return_bounds=(-5.0, 5.0),
    )
    return moved(config, spec, by=0.1)


@pytest.mark.parametrize("actions", [BOX, CHOICES], ids=["box", "choices"])
def test_densities_match_the_search_samplers(actions: ActionSpec) -> None:
    rng = np.random.default_rng(0)
    sampler = (
        SquashedGaussianSampler([-1] * 3, [1] * 3, 6)
        if actions is BOX
        else FactoredSampler(actions.choices, 6)
    )
    policy = rng.normal(size=(8, actions.num_parameters)).astype(np.float32)
    rows = actions.random(0, (8, 6), rng)
    found = log_density(actions, torch.from_numpy(policy), torch.from_numpy(rows))
    np.testing.assert_allclose(found, sampler.log_density(policy, rows), rtol=1e-4, atol=1e-4)


def test_entropy_is_minus_the_mean_log_density() -> None:
    policy = torch.tensor([0.8, -2.0, 0.1, -1.0, 0.3, -3.0])
    normal = torch.randn(200_000, 3, generator=torch.Generator().manual_seed(0))
    drawn = torch.tanh(policy[:3] + policy[3:].exp() * normal)
    sampled = -log_density(BOX, policy, drawn).mean() - 3 * np.log(2)
    assert entropy(BOX, policy).item() == pytest.approx(sampled.item(), abs=0.02)


def test_multi_discrete_entropy_sums_over_dimensions() -> None:
    assert entropy(CHOICES, torch.zeros(12)).item() == pytest.approx(np.log(4 * 3 * 5), abs=1e-5)


def test_continuous_policy_starts_wide_and_stays_bounded() -> None:
    assert read_policy(BOX, torch.zeros(6)).tolist() == pytest.approx([0.0] * 6, abs=1e-6)
    extreme = read_policy(BOX, torch.tensor([1e4, -1e4, 0.0, 1e4, -1e4, 0.0]))
    assert extreme[:2].tolist() == pytest.approx([LARGEST_MEAN, -LARGEST_MEAN])
    assert extreme[3:5].tolist() == pytest.approx([HIGHEST_LOG_STD, LOWEST_LOG_STD])


def test_action_planes_are_linear_if_continuous_and_one_hot_if_multi_discrete() -> None:
    heights = RowPlanes(BOX, (2, 2)).heights(torch.tensor([[0.5, -1.0, 0.0]]))
    assert heights.tolist() == [[0.5, -1.0, 0.0]]
    planes = RowPlanes(CHOICES, (2, 2))(torch.tensor([[3, 0, 2]]))
    assert planes.shape == (1, 12, 2, 2)
    assert planes[0, :, 1, 0].tolist() == [0, 0, 0, 1, 1, 0, 0, 0, 0, 1, 0, 0]


@pytest.mark.parametrize("config", [MLPConfig(), ResNetConfig()], ids=["mlp", "resnet"])
def test_chance_codes_require_discrete_actions(config: NetworkConfig) -> None:
    spec = NetworkSpec(observation_shape=(3, 8, 8), num_actions=6, actions=BOX)
    with pytest.raises(ValueError, match=r"num_chance_codes is 4; .* by env.action_bins"):
        make_network(replace(config, transition="codes", num_chance_codes=4), spec, 0)
