"""From an environment's settings to the environment. Only the adapter that is asked for is imported."""

import importlib
from dataclasses import replace
from typing import Any

from muzero.config.checks.single import field_problems
from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import BatchedEnv, EnvSpec
from muzero.envs.interface import AnyConfig, as_trained, describe_spec, with_interface
from muzero.envs.states import GameRules

# kind -> module, class, package it needs, how to install that
_ADAPTERS = {
    "open_spiel": ("muzero.envs.open_spiel", "OpenSpielEnv", "pyspiel", "pip install open-spiel"),
    "gym": ("muzero.envs.gym", "GymEnv", "gymnasium", "pip install gymnasium"),
    "atari": ("muzero.envs.atari", "AtariEnv", "ale_py", "pip install 'muzero-trainer[atari]'"),
}


def make_env(config: EnvConfig, batch_size: int) -> BatchedEnv:
    """`batch_size` games of `config`, to be `reset` first.

    Raises:
        ValueError: if a setting is wrong, the game is of a kind that cannot be learned, or a package is missing.
    """
    if batch_size < 1:
        raise ValueError(f"batch_size={batch_size} must be at least 1")
    module, class_name = _adapter(config)
    env: BatchedEnv = getattr(module, class_name)(config, batch_size)
    return env


def make_spec(config: EnvConfig) -> EnvSpec:
    """The spec of `config`'s environment; keeps no environment. Raises ValueError as `make_env` does."""
    module, _ = _adapter(config)
    return as_trained(config, module.make_spec(config))


def describe_env(config: AnyConfig) -> AnyConfig:
    """Returns `config` for a new run, with `env.interface` describing the environment as it is now.

    Raises:
        ValueError: As `make_env` does, and for an environment that a new run must not train on.
    """
    config = replace(config, interface=None)
    module, _ = _adapter(config)
    if isinstance(config, GymConfig):
        config = module.describe_env(config)
    return with_interface(config, spec=describe_spec(config, module.make_spec(config)))


def make_rules(config: EnvConfig) -> GameRules:
    """The rules of `config`'s game, for `search.dynamics=rules`.

    Raises ValueError as `make_env` does, and for an environment whose states cannot be copied or that has chance events.
    """
    if not isinstance(config, OpenSpielConfig):
        raise ValueError(
            f"search.dynamics=rules needs states that can be copied, which only OpenSpiel's games have; env.kind is "
            f"{config.kind!r}: set search.dynamics=learned"
        )
    _adapter(config)  # names what is missing
    from muzero.envs.open_spiel_rules import OpenSpielRules

    return OpenSpielRules(config)


def _adapter(config: EnvConfig) -> tuple[Any, str]:
    if config.kind not in _ADAPTERS:
        raise ValueError(f"env.kind={config.kind!r} must be one of {', '.join(_ADAPTERS)}")
    if problems := list(field_problems(config, "env.")):  # of a config that was made in Python
        raise ValueError("\n".join(problems))
    module, class_name, package, install = _ADAPTERS[config.kind]
    try:
        return importlib.import_module(module), class_name
    except ModuleNotFoundError as error:
        if error.name is None or error.name.partition(".")[0] != package:
            raise
        raise ValueError(
            f"env.kind={config.kind} needs the package {package}, which is missing: {install}"
        ) from error
