"""Builds an initialized network from its settings and the environment's spec."""

from dataclasses import replace
from math import prod

import torch

from muzero.config.networks import NetworkConfig
from muzero.config.supports import fit_supports
from muzero.network.auxiliary import SimSiam
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.checks import network_problems
from muzero.network.models import Choice
from muzero.network.support import Support


def make_network(config: NetworkConfig, spec: NetworkSpec, seed: int) -> MuZeroNetwork:
    """Returns a new network on the CPU, initialized from `seed`.

    Torch's global generator is left unchanged. Built-in networks start with a uniform policy, and
    with value, reward and turn outputs of exactly 0.

    Raises:
        ValueError: Lists every setting that does not fit the environment.
    """
    problems = network_problems(config, spec)
    if problems:
        raise ValueError("\n".join(problems))
    model = Choice.of(config, spec).model
    assert model is not None
    value_support, reward_support = supports(config, spec)
    if config.turn_head is not None:
        spec = replace(spec, has_turn_head=config.turn_head)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        network = model.build(
            config, spec, value_support=value_support, reward_support=reward_support
        )
        network.entropy_bonus = config.entropy_bonus
        if config.projection_size > 0:
            norm = config.projection_norm
            if norm == "auto":
                norm = "batch" if getattr(config, "norm", None) == "batch" else "layer"
            is_deep = getattr(config, "layers", "muzero") != "muzero"
            size = prod(network.projected_shape)
            network.simsiam = SimSiam(size, config.projection_size, norm, is_deep)
    return network


def supports(config: NetworkConfig, spec: NetworkSpec) -> tuple[Support, Support]:
    """Returns the value and reward supports, fitting unset sizes to the returns of `spec`."""
    value, reward = fit_supports(config, spec.return_bounds)
    return Support(*value), Support(*reward)
