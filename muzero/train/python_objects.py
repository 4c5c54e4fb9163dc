"""Turns the classes and functions given to `muzero.train` into settings."""

import logging
from collections.abc import Sequence
from typing import Any

from muzero.config.schema import Config
from muzero.envs.own_objects import is_anonymous, name_of
from muzero.host import user_code

logger = logging.getLogger(__name__)


def env_settings(factory: Any, settings: Sequence[str]) -> list[str]:
    """Returns the settings that select an environment factory for a new run.

    Raises:
        ValueError: `factory` is not callable, or `settings` name a factory too.
    """
    if factory is None:
        return []
    if not callable(factory):
        raise ValueError(
            f"env= takes a function or class that makes an environment, not {factory!r}: a run needs many "
            "of them. Pass the class itself, or give a registered id as a setting, 'env.id=CartPole-v1'"
        )
    _reject_conflicts("env", settings, ("env.factory",))
    name = _name(factory)
    return [f"env.id='{name.partition(':')[2]}'", f"env.factory={name}"]


def network_settings(network: Any, settings: Sequence[str]) -> list[str]:
    """Returns the settings that select a network class for a new run.

    Raises:
        ValueError: `network` is not a class, or `settings` choose a network too.
    """
    if network is None:
        return []
    if not isinstance(network, type):
        raise ValueError(
            f"network= takes a subclass of MuZeroNetwork, not an instance of {type(network).__name__}: each "
            "process builds its own copy. Pass arguments as settings, such as 'network.kwargs.depth=4'"
        )
    _reject_conflicts("network", settings, ("network", "network.target"))
    return ["network=custom", f"network.target={_name(network)}"]


def bind_to_resumed_run(config: Config, *, env: Any, network: Any) -> None:
    """Lets the objects given to `muzero.train` stand for the names in a saved config.

    Raises:
        ValueError: The run was trained with another one.
    """
    _bind("env", env, getattr(config.env, "factory", None))
    _bind("network", network, getattr(config.network, "target", None))


def _bind(argument: str, target: Any, saved: str | None) -> None:
    if target is None:
        return
    if saved is not None and is_anonymous(saved):
        user_code.remember(saved, target)
    elif (name := name_of(target)) != saved:
        raise ValueError(
            f"{argument}= is {name}, but the run was trained with {saved or 'another one'}, "
            f"which cannot change; leave {argument}= out, or start a new run"
        )


def _name(target: Any) -> str:
    name = name_of(target)
    if is_anonymous(name):
        logger.warning(
            "%r has no importable name, so commands such as muzero-play cannot load this run; "
            "define it at the top level of a module if you need them",
            target,
        )
    return name


def _reject_conflicts(argument: str, settings: Sequence[str], keys: tuple[str, ...]) -> None:
    for setting in settings:
        if setting.lstrip("+").partition("=")[0] in keys and setting != "network=custom":
            raise ValueError(f"{setting!r} conflicts with the argument {argument}=; give only one")
