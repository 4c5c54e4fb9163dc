"""Networks that resemble trained ones, with nonzero heads and BatchNorm statistics."""

import numpy as np
import torch

from muzero.config.networks import NetworkConfig
from muzero.network import MuZeroNetwork, NetworkSpec, make_network


def moved(
    config: NetworkConfig, spec: NetworkSpec, seed: int = 0, *, by: float = 0.2
) -> MuZeroNetwork:
    """Returns a network with randomly perturbed weights."""
    network = make_network(config, spec, seed)
    generator = torch.Generator().manual_seed(seed + 1)
    with torch.no_grad():
        for parameter in network.parameters():
            parameter.add_(by * torch.randn(parameter.shape, generator=generator))
    return network


def trained(
    config: NetworkConfig, spec: NetworkSpec, seed: int = 0, *, by: float = 0.2
) -> MuZeroNetwork:
    """Returns a perturbed network with updated BatchNorm statistics, in eval mode."""
    network = moved(config, spec, seed, by=by)
    observation = torch.from_numpy(observations(spec, 32))
    for _ in range(3):
        network.unroll(observation, torch.arange(64).view(2, 32) % spec.num_actions)
    return network.eval()


def observations(spec: NetworkSpec, number: int, seed: int = 0) -> np.ndarray:
    rng = np.random.default_rng(seed)
    return rng.integers(0, 4, (number, *spec.observation_shape)).astype(np.float32)
