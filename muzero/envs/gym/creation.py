"""Creates a Gymnasium environment from its id or factory, and explains why that fails."""

import importlib.util
import inspect
import os
import sys
import traceback
import warnings
from collections.abc import Callable
from copy import deepcopy
from pathlib import Path
from typing import Any

import gymnasium
from gymnasium.envs.registration import EnvSpec, find_highest_version, get_env_id, parse_env_id
from gymnasium.vector import VectorEnv

from muzero.config.environments import GymConfig
from muzero.config.overrides import atari_setting
from muzero.envs.gym.minatar import MinAtarAdapter, is_minatar
from muzero.envs.gym.pettingzoo import adapted, pettingzoo_spec
from muzero.envs.gym.plugins import register_plugin
from muzero.envs.gym.pool import Pool
from muzero.envs.gym.registered import receive_registration
from muzero.envs.gym.simulator import FirstOfBatch, Simulator
from muzero.envs.gym.wrappers import repeated
from muzero.envs.named_objects import load_named
from muzero.envs.user_modules import import_user_module
from muzero.envs.whole_games import whole_games
from muzero.host.extras import install_extra

_EXTRAS = {
    "shimmy": "dmcontrol",
    "dm_control": "dmcontrol",
    "minatar": "minatar",
    "pettingzoo": "pettingzoo",
}
"""The extra that installs each optional package."""
_NO_RENDER_MODES = r".*The environment creator metadata doesn't include `render_modes`"


def make_gym(config: GymConfig) -> gymnasium.Env[Any, Any]:
    """Creates the environment with its action repeat; raises ValueError if that fails.

    Of a batched simulator, it returns the first environment, which plays `whole_games`.
    """
    env = _make(whole_games(config), 1)
    if isinstance(env, Simulator):
        env = FirstOfBatch(env, config)
    return repeated(env, config.action_repeat)


def make_simulator(config: GymConfig, num_envs: int) -> Simulator:
    """Creates a batched simulator of `num_envs` environments, unless a factory fixes their number.

    Raises:
        ValueError: That fails.
    """
    env = _make(config, num_envs)
    if not isinstance(env, Simulator):
        raise ValueError(
            f"env.factory returned a VectorEnv at first, but a single environment for "
            f"num_envs={num_envs}; return the same kind at every call"
        )
    return env


def _make(config: GymConfig, num_envs: int) -> gymnasium.Env[Any, Any] | Simulator:
    is_pool = config.library == "envpool"
    factory = None if config.factory is None else load_named(config.factory, "env.factory")
    if factory is None and not is_pool:
        import_id(config)
    prepare_rendering()
    env: Any
    try:
        if factory is not None:
            env = _from_factory(factory, config, num_envs)
        elif is_pool:
            env = Pool(config.id, num_envs, config.kwargs)
        elif config.vectorization == "vector_entry_point" or _is_only_batched(config.id):
            env = gymnasium.make_vec(config.id, num_envs, "vector_entry_point", **config.kwargs)
        else:
            spec = pettingzoo_spec(config.id) or config.id
            # Gymnasium warns of each instance whose `metadata` holds only a declaration.
            warnings.filterwarnings("ignore", _NO_RENDER_MODES)
            env = gymnasium.make(spec, disable_env_checker=True, **config.kwargs)
        if isinstance(env, VectorEnv):
            return Simulator(env)
        return MinAtarAdapter(env) if is_minatar(env) else env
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


def prepare_rendering() -> None:
    """Sets the defaults that environments need to render in a training process."""
    # Many environments render with pygame, which would otherwise swallow SIGTERM.
    os.environ.setdefault("SDL_NO_SIGNAL_HANDLERS", "1")
    if sys.platform == "linux" and not {"DISPLAY", "WAYLAND_DISPLAY"} & os.environ.keys():
        # Otherwise they look for a display and print errors.
        os.environ.setdefault("SDL_VIDEODRIVER", "dummy")
        warnings.filterwarnings("ignore", r"\(\d+\) b'(X11: The DISPLAY|The GLFW library)")


def import_id(config: GymConfig) -> None:
    """Imports what registers `env.id`; raises ValueError if that fails."""
    receive_registration(config)
    module, _, name = config.id.rpartition(":")
    for package in (module.partition(".")[0], name.rpartition("/")[0]):
        if package in _EXTRAS and importlib.util.find_spec(package) is None:
            remedy = install_extra(_EXTRAS[package])
            raise ValueError(f"env.id={config.id} needs a package that is missing: {remedy}")
    if module:
        import_user_module(module, f"env.id={config.id}")
    elif config.id not in gymnasium.registry and (atari := atari_setting(config.id)):
        raise ValueError(f"env.id={config.id} is an Atari game: {atari}")
    register_plugin(config.id)


def _is_only_batched(environment_id: str) -> bool:
    if pettingzoo_spec(environment_id) is not None:
        return False
    namespace, name, version = parse_env_id(environment_id.rpartition(":")[2])
    version = find_highest_version(namespace, name) if version is None else version
    spec = gymnasium.registry.get(get_env_id(namespace, name, version))
    return spec is not None and spec.entry_point is None


def _takes_num_envs(factory: Callable[..., Any]) -> bool:
    try:
        return "num_envs" in inspect.signature(factory).parameters
    except ValueError:  # a class written in C may have no signature
        return False


def _from_factory(factory: Callable[..., Any], config: GymConfig, num_envs: int) -> Any:
    size = {"num_envs": num_envs} if _takes_num_envs(factory) else {}
    env = factory(**size | deepcopy(config.kwargs))
    if isinstance(env, VectorEnv):
        if hasattr(env.unwrapped, "all_env_ids"):
            raise TypeError(
                "env.factory returned an EnvPool, which ignores the seeds of reset(); use "
                "env=envpool env.id=... env.kwargs.name=value"
            )
        return env
    if config.vectorization == "vector_entry_point":
        raise TypeError(
            "env.factory returned a single environment, but env.vectorization=vector_entry_point "
            "needs a VectorEnv"
        )
    env = adapted(env)
    if isinstance(env, type):
        raise TypeError(f"env.factory returned the class {env.__name__}; return an instance of it")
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
