"""Checks a run's custom network on observations of its environment."""

from contextlib import closing
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.networks import CustomNetworkConfig
from muzero.envs.registry import make_env
from muzero.envs.stacking import FrameStack
from muzero.inference.network_check import NUM_OBSERVATIONS, check_network
from muzero.network.base import MuZeroNetwork
from muzero.runtime.assembly.components import Builder


def check_custom_network(builder: Builder) -> None:
    """Runs `check_network` if the run has a custom network and `network.check` is on.

    Raises:
        ValueError: A check failed, or an auxiliary loss needs `info` entries that are not stored.
    """
    config = builder.config.network
    if not isinstance(config, CustomNetworkConfig):
        return
    network = builder.network()
    _check_info_keys(network, [key for key, _ in builder.spec.info_shapes])
    if config.check and (problems := check_network(network, sample_observations(builder))):
        listed = "".join(f"\n- {problem}" for problem in problems)
        raise ValueError(
            f"network.target={config.target} failed its checks (network.check=false skips them):"
            f"{listed}"
        )


def _check_info_keys(network: MuZeroNetwork, stored: list[str]) -> None:
    for name, loss in network.auxiliary_losses.items():
        if missing := [key for key in getattr(loss, "info_keys", ()) if key not in stored]:
            raise ValueError(
                f"the auxiliary loss {name!r} reads info[{missing[0]!r}], which this run does not "
                f"store; start a run with env.info_keys=[{','.join([*stored, *missing])}]"
            )


def sample_observations(builder: Builder) -> npt.NDArray[Any]:
    """Returns consecutive observations of random play; random numbers might be invalid."""
    rng, stack, observations = np.random.default_rng(0), FrameStack(builder.spec, 1), []
    with closing(make_env(builder.config.env, 1)) as env:
        now = env.reset(0)
        stack.reset_rows(np.ones(1, np.bool_), now.frame)
        for _ in range(NUM_OBSERVATIONS):
            observations.append(stack.observation)
            now = env.step(env.spec.actions.random_moves(now.legal, rng))
            stack.push(now.frame)
            stack.reset_rows(now.terminated | now.truncated, now.frame)
    return np.concatenate(observations)
