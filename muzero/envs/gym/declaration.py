"""Finds the layers of a Gymnasium or PettingZoo environment that may have a declaration."""

from typing import Any

from muzero.envs.gym.pettingzoo import AECAdapter
from muzero.envs.gym.wrappers import AnyEnv, layers


def declaring_layers(env: AnyEnv) -> list[Any]:
    """Returns the wrappers and the game, from the outside in."""
    owners: list[Any] = list(layers(env))
    if isinstance(env.unwrapped, AECAdapter):
        owners.append(env.unwrapped.game.unwrapped)
    return owners
