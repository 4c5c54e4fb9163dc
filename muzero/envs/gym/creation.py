"""Creates a Gymnasium environment from its id or factory, and explains why that fails."""

import importlib.util
import os
import sys
import traceback
import warnings
from collections.abc import Callable
from copy import deepcopy
from pathlib import Path
from typing import Any

import gymnasium
from gymnasium.envs.registration import EnvSpec

from muzero.config.environments import GymConfig
from muzero.config.overrides import atari_setting
from muzero.envs.gym.minatar import MinAtarAdapter, is_minatar
from muzero.envs.gym.pettingzoo import adapted, pettingzoo_spec
from muzero.envs.gym.plugins import register_plugin
from muzero.envs.gym.wrappers import repeated
from muzero.envs.named_objects import load_named
from muzero.envs.user_modules import import_user_module
from muzero.host.extras import install_extra

_EXTRAS = {"shimmy": "dmcontrol", "minatar": "minatar", "pettingzoo": "pettingzoo"}
"""The extra that installs each optional package."""


def make_gym(config: GymConfig) -> gymnasium.Env[Any, Any]:
    """Creates the environment with its action repeat; raises ValueError if that fails."""
    factory = None if config.factory is None else load_named(config.factory, "env.factory")
    if factory is None:
        _import_id(config)
    # Many environments render with pygame, which would otherwise swallow SIGTERM.
    os.environ.setdefault("SDL_NO_SIGNAL_HANDLERS", "1")
    if sys.platform == "linux" and not {"DISPLAY", "WAYLAND_DISPLAY"} & os.environ.keys():
        # Otherwise they look for a display and print errors.
        os.environ.setdefault("SDL_VIDEODRIVER", "dummy")
        warnings.filterwarnings("ignore", r"\(\d+\) b'(X11: The DISPLAY|The GLFW library)")
    try:
        if factory is None:
            spec = pettingzoo_spec(config.id) or config.id
            env = gymnasium.make(spec, disable_env_checker=True, **config.kwargs)
        else:
            env = _from_factory(factory, config.kwargs)
        if is_minatar(env):
            env = MinAtarAdapter(env)
        return repeated(env, config.action_repeat)
    except gymnasium.error.DependencyNotInstalled as error:
        message = str(error).lower()
        extra = next((name for name in ("box2d", "mujoco") if name in message), "")
        extra = extra and f" ({install_extra(extra)})"
        raise ValueError(
            f"env.id={config.id} needs a package that is missing{extra}: {error}"
        ) from error
    except Exception as error:
        known = isinstance(error, gymnasium.error.Error | ImportError | TypeError)
        hint = _registration(config.id) if isinstance(error, gymnasium.error.NameNotFound) else ""
        raise ValueError(
            f"cannot make env.id={config.id} with env.kwargs={config.kwargs}: "
            f"{error if known else describe_error(error)}{hint}"
        ) from error


def _import_id(config: GymConfig) -> None:
    """Imports what registers `env.id`; raises ValueError if that fails."""
    module, _, _ = config.id.rpartition(":")
    package = module.partition(".")[0]
    if package in _EXTRAS and importlib.util.find_spec(package) is None:
        raise ValueError(
            f"env.id={config.id} needs a package that is missing: {install_extra(_EXTRAS[package])}"
        )
    if module:
        import_user_module(module, f"env.id={config.id}")
    elif config.id not in gymnasium.registry and (atari := atari_setting(config.id)):
        raise ValueError(f"env.id={config.id} is an Atari game: {atari}")
    register_plugin(config.id)


def _from_factory(factory: Callable[..., Any], kwargs: dict[str, Any]) -> gymnasium.Env[Any, Any]:
    env = adapted(factory(**deepcopy(kwargs)))
    if isinstance(env, type):
        raise TypeError(f"env.factory returned the class {env.__name__}; return an instance of it")
    if isinstance(env, gymnasium.vector.VectorEnv):
        raise TypeError(
            f"env.factory returned the vector environment {type(env).__name__}; return a single "
            "environment, of which the trainer creates selfplay.num_games"
        )
    if not isinstance(env, gymnasium.Env):
        raise TypeError(f"env.factory returned {type(env).__name__}, which is not a gymnasium.Env")
    if env.unwrapped.spec is None:  # a TimeLimit wrapper reports its limit only through a spec
        env.unwrapped.spec = EnvSpec("Custom-v0")
    return env


def _registration(environment_id: str) -> str:
    """Returns advice on how to register a custom environment."""
    module, _, name = environment_id.rpartition(":")
    if module.partition(".")[0] == "pettingzoo":
        return " PettingZoo's games are named like env.id=pettingzoo.classic:tictactoe_v3"
    if module:
        return f" {module} must register it: gymnasium.register({name!r}, its class)"
    return f" For a custom environment, prefix its module: env.id=my_games:{name}"


def describe_error(error: Exception) -> str:
    """Describes an error and the line that raised it."""
    frames = traceback.extract_tb(error.__traceback__)
    place = f" ({Path(frames[-1].filename).name}, line {frames[-1].lineno})" if frames else ""
    return f"{type(error).__name__}: {error}{place}"
