"""Builds a layout's network, combined with the subclass that `network.target` may name."""

import inspect
from collections.abc import Iterator
from copy import deepcopy
from typing import Any, cast

from muzero.config.networks import NetworkConfig
from muzero.envs.named_objects import load_named
from muzero.network.base import BUILTIN_PACKAGES, NetworkSpec
from muzero.network.changes.categorical import CategoricalNetwork
from muzero.network.changes.layout_network import LayoutNetwork

_SUPPORTS = ("value_support", "reward_support")
_SHORTCUTS = ("evaluate", "read_values")
"""The methods of a `CategoricalNetwork` that a layout may compute without calling `read`."""


def extends_layout(target: Any) -> bool:
    """Returns whether an object that `network.target` names is a subclass of `LayoutNetwork`."""
    return isinstance(target, type) and issubclass(target, LayoutNetwork)


def target_problems(config: NetworkConfig) -> Iterator[str]:
    """Yields a message if `network.target` does not suit a built-in backbone."""
    if config.target is None:
        if config.kwargs:
            yield "network.kwargs are the arguments of a class; name one with network.target"
    elif not extends_layout(load_named(config.target, "network.target")):
        yield (
            f"network.target={config.target} is not a subclass of muzero.network.LayoutNetwork; "
            "for any other network, add network=custom"
        )
    elif not config.reads_layout:
        yield (
            f"network.target={config.target} is a LayoutNetwork, which extends algorithm=muzero, "
            "but this command gets another algorithm. For a two-player game, a grid, a table or "
            "sprites, add algorithm=muzero and leave out any experiment=. For other tasks, "
            "subclass muzero.network.EncoderNetwork"
        )


def construct[NetworkT: LayoutNetwork](
    built_in: type[NetworkT], config: NetworkConfig, spec: NetworkSpec, /, **options: Any
) -> NetworkT:
    """Returns `built_in(spec, **options)`, as an instance of `network.target` if that is set.

    Raises:
        ValueError: That class is for another layout, or does not take `network.kwargs`.
    """
    if config.target is None:
        return cast("Any", built_in)(spec, **options)
    setting = f"network.target={config.target}"
    target = load_named(config.target, "network.target")
    base = next(filter(_is_built_in, target.__mro__))
    if not issubclass(built_in, base):
        raise ValueError(
            f"{setting} is a {base.__name__}, but this task gets a {built_in.__name__}; subclass "
            "muzero.network.LayoutNetwork, which suits every layout, or select one with network="
        )

    def with_options(self: NetworkT, spec: NetworkSpec, **changed: Any) -> None:
        if unknown := [name for name in changed if name not in options]:
            raise ValueError(
                f"{setting} does not take network.kwargs.{unknown[0]}; add that argument to its "
                "__init__, or leave it out"
            )
        cast("Any", built_in).__init__(self, spec, **(options | changed))

    # The subclass never sees the layout's options, so its own arguments may have the same names.
    configured = type(built_in.__name__, (built_in,), {"__init__": with_options})
    bases = (configured,) if _is_built_in(target) else (target, configured)
    kind: Any = type(target.__name__, bases, {"__module__": target.__module__})
    if CategoricalNetwork in built_in.__mro__ and _overrides(kind, built_in, "read"):
        for name in _SHORTCUTS:
            if not _overrides(kind, built_in, name):
                setattr(kind, name, getattr(CategoricalNetwork, name))

    arguments = {name: options[name] for name in _SUPPORTS if name in options}
    arguments |= deepcopy(config.kwargs)
    try:
        inspect.signature(kind.__init__).bind(None, spec, **arguments)
    except TypeError as error:
        raise ValueError(
            f"{setting} is called with (spec, **options) and network.kwargs={config.kwargs}, "
            f"which its __init__ does not accept: {error}"
        ) from error
    network: NetworkT = kind(spec, **arguments)
    return network


def computes_like(network: LayoutNetwork, built_in: type[LayoutNetwork]) -> bool:
    """Returns whether a network has the tower and all the methods of `built_in`."""
    methods = (name for name in dir(built_in) if not name.startswith("__"))
    is_changed = any(_overrides(type(network), built_in, name) for name in methods)
    return not (is_changed or network.has_custom_tower)


def _is_built_in(kind: type) -> bool:
    return kind.__module__.startswith(BUILTIN_PACKAGES)


def _overrides(kind: type, base: type, name: str) -> bool:
    own, inherited = (inspect.getattr_static(each, name) for each in (kind, base))
    return inspect.isfunction(own) and own is not inherited
