"""Reads `metadata["muzero"]` from all layers of a Gymnasium or PettingZoo environment."""

from typing import Any

from muzero.envs.gym.pettingzoo import AECAdapter
from muzero.envs.gym.wrappers import AnyEnv, layers
from muzero.envs.task.description import merged_declarations


def declared_by(name: str, env: AnyEnv) -> dict[str, Any]:
    """Returns the entries that `env` declares. Raises ValueError if they are not a dict."""
    owners: list[Any] = list(layers(env))
    if isinstance(env.unwrapped, AECAdapter):
        owners.append(env.unwrapped.game.unwrapped)
    return merged_declarations(name, owners)
