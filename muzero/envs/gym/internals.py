"""Finds the layers and random generators inside a Gymnasium or PettingZoo environment."""

import random
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import Any

import gymnasium
import numpy as np
from gymnasium.envs.registration import EnvSpec

_MAX_NESTING = 3
"""How deep `generator_paths` looks into the attributes of each layer."""


def all_layers(env: Any) -> list[tuple[str, Any]]:
    """Returns `env` and the environments in its attributes, recursively and from the outside in.

    These include the wrappers of a PettingZoo game. Each comes with the prefix of its attributes'
    paths from `env`, such as `env.game.`.
    """
    kinds = _environment_classes()
    found, seen = [("", env)], {id(env)}
    for prefix, layer in found:  # grows during the loop
        for name, value in vars(layer).items():
            if id(value) not in seen and isinstance(value, kinds):
                seen.add(id(value))
                found.append((f"{prefix}{name}.", value))
    return found


def is_generator(value: Any) -> bool:
    """Returns whether `value` is a random generator of NumPy, Python or PyTorch."""
    if isinstance(value, np.random.Generator | np.random.RandomState | random.Random):
        return True
    return type(value).__name__ == "Generator" and hasattr(value, "manual_seed")  # PyTorch's


def generator_paths(env: Any) -> list[str]:
    """Returns the dotted attribute path of each generator, from the innermost layer outwards."""
    not_searched = (*_environment_classes(), EnvSpec, ModuleType, type)

    def below(owner: Any, depth: int) -> Iterator[str]:
        for name, value in sorted(vars(owner).items()):
            if is_generator(value):
                yield name
            elif depth > 1 and hasattr(value, "__dict__") and not isinstance(value, not_searched):
                yield from (f"{name}.{path}" for path in below(value, depth - 1))

    return [
        prefix + path
        for prefix, layer in reversed(all_layers(env))
        for path in below(layer, _MAX_NESTING)
    ]


def _environment_classes() -> tuple[type, ...]:
    pettingzoo = sys.modules.get("pettingzoo")  # optional, and imported by any game that uses it
    if pettingzoo is None:
        return (gymnasium.Env,)
    return gymnasium.Env, pettingzoo.AECEnv, pettingzoo.ParallelEnv
