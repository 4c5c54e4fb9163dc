"""Reads what an environment declares about its task, in `metadata["muzero"]`."""

from collections.abc import Mapping
from contextlib import closing
from dataclasses import fields
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.task.description import Properties
from muzero.layouts.released import former_declarations

METADATA_KEY = "muzero"


def declaration(config: EnvConfig) -> dict[str, Any]:
    """Returns the declared properties of the task, and the entries for layouts.

    Raises:
        ValueError: The declaration is not a dict.
    """
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.loading import load_game  # only it needs OpenSpiel

        return _declared(config.name, [load_game(config)])
    if not isinstance(config, GymConfig):
        return {}
    from muzero.envs.gym.creation import make_gym  # other environments need no Gymnasium
    from muzero.envs.gym.pettingzoo import AECAdapter
    from muzero.envs.gym.wrappers import layers

    with closing(make_gym(config)) as env:
        owners: list[Any] = list(layers(env))
        if isinstance(env.unwrapped, AECAdapter):
            owners.append(env.unwrapped.game.unwrapped)
        return _declared(config.name, owners)


def _declared(name: str, owners: list[Any]) -> dict[str, Any]:
    """Merges the declarations of an environment and its wrappers. The outermost wins."""
    declared: dict[str, Any] = {}
    for owner in reversed(owners):
        metadata = getattr(owner, "metadata", None) or {}
        own = metadata.get(METADATA_KEY, {})
        if not isinstance(own, Mapping):
            known = ", ".join(each.name for each in fields(Properties))
            raise ValueError(
                f'{name}: metadata["{METADATA_KEY}"] is {own!r}; make it a dict with any of {known}'
            )
        declared |= former_declarations(owner, metadata) | dict(own)
    return declared
