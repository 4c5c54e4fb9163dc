"""The table of layouts."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any

from muzero.layouts.base import BaseLayout, GameLayout, Layout, TrackedLayout
from muzero.layouts.custom import CustomLayout

if TYPE_CHECKING:
    from muzero.config.environments import EnvConfig
    from muzero.config.networks import NetworkConfig


BUILT_IN = ("board", "counts", "grid", "table", "sprites")
"""In the order in which they are tried."""
_LAYOUTS: dict[str, type[BaseLayout]] = {}


def register_layout[LayoutClass: type[BaseLayout]](layout: LayoutClass) -> LayoutClass:
    """A class decorator that makes new runs try a layout, before the built-in ones.

    Raises:
        ValueError: It has no valid name, or a user's layout is for two players.
    """
    name = getattr(layout, "name", None)
    if layout.__module__ != f"muzero.layouts.{name}.layout":
        if not isinstance(name, str) or name in (*BUILT_IN, CustomLayout.name, "none", "any"):
            raise ValueError(f"{layout.__name__}.name is {name!r}; give it a name of its own")
        if layout.num_players != 1:
            raise ValueError(f"{layout.__name__}.num_players must be 1 in a custom layout")
    _LAYOUTS[layout.name] = layout
    return layout


@cache
def built_in_layouts() -> tuple[type[BaseLayout], ...]:
    """Returns the layouts of this package. Importing them loads neither PyTorch nor Numba."""
    for name in BUILT_IN:
        import_module(f"muzero.layouts.{name}.layout")
    return tuple(_LAYOUTS[name] for name in BUILT_IN)


def all_layouts[Kind: BaseLayout](kind: type[Kind]) -> dict[str, type[Kind]]:
    """Returns the layouts of a kind by name, in the order in which they are tried."""
    users = [layout for name, layout in _LAYOUTS.items() if name not in BUILT_IN]
    ordered = (*users, *built_in_layouts())
    return {each.name: each for each in ordered if issubclass(each, kind)}


def network_layout[Kind: BaseLayout](network: NetworkConfig, kind: type[Kind]) -> type[Kind] | None:
    """Returns the layout of a kind whose network is selected; `CustomLayout` for any user's."""
    layouts = [each for each in (*built_in_layouts(), CustomLayout) if issubclass(each, kind)]
    return next((each for each in layouts if each.has_network(network)), None)


def game_channels(env: EnvConfig) -> str | None:
    """Returns the `env.channels` of a two-player game, if its moves fit another than the usual."""
    found = (each.find_channels(env) for each in all_layouts(GameLayout).values())
    return next(filter(None, found), None)


def tracked_layout(env: EnvConfig) -> type[TrackedLayout] | None:
    """Returns the layout whose tracker converts this environment's observations, if any does."""
    return all_layouts(TrackedLayout)[env.tracker] if env.tracker else None


def as_entry(layout: BaseLayout) -> dict[str, Any]:
    """Returns the layout as a part of `env.interface`, which never names code to import."""
    if isinstance(layout, Layout) and layout.name not in (*BUILT_IN, CustomLayout.name):
        layout = CustomLayout(layout.size, layout.has_binary_states, layout.to_plain())
    return {layout.name: layout.to_plain()}


def from_entry(entry: Mapping[str, Any]) -> BaseLayout | None:
    """Reverses `as_entry`. A user's layout stays a `CustomLayout` until its class is loaded."""
    layouts: list[type[BaseLayout]] = [*built_in_layouts(), CustomLayout]
    return next((each.from_plain(entry[each.name]) for each in layouts if each.name in entry), None)
