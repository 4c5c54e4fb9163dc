"""Keeps the spec fields, the declarations and the import paths of earlier releases working."""

import inspect
import sys
from collections.abc import Callable
from functools import wraps
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, TypeVar

Spec = TypeVar("Spec", bound=type)

_FIELDS = {name: name for name in ("board", "counts", "grid", "table", "sprites")}
_FIELDS["custom_layout"] = "custom"
_MOVED = {
    "muzero.envs.sprites": "sprites",
    "muzero.envs.task.board": "board",
    "muzero.envs.task.counts": "counts",
    "muzero.envs.task.custom": "custom",
    "muzero.envs.task.grid": "grid",
    "muzero.envs.task.table": "table",
    "muzero.envs.task.tiles": "grid.tiles",
    "muzero.network.boards.counts": "counts.network",
    "muzero.network.boards": "board",
    "muzero.network.grids": "grid",
    "muzero.network.sprites": "sprites",
    "muzero.network.tables": "table",
}
"""Former modules and packages, and their places in `muzero.layouts`."""


def with_released_fields(spec: Spec) -> Spec:
    """Lets a spec class take and return its `state_layout` as `board`, `grid` and so on."""
    initialize = vars(spec)["__init__"]

    @wraps(initialize)
    def __init__(self: Any, **values: Any) -> None:
        for field in _FIELDS.keys() & values.keys():
            given = values.pop(field)
            if given is not None or _if_named(values.get("state_layout"), field) is not None:
                values["state_layout"] = given
        initialize(self, **values)

    signature = inspect.signature(initialize)
    added = [inspect.Parameter(x, inspect.Parameter.KEYWORD_ONLY, default=None) for x in _FIELDS]
    vars(__init__)["__signature__"] = signature.replace(
        parameters=[*signature.parameters.values(), *added]
    )
    type.__setattr__(spec, "__init__", __init__)
    for field in _FIELDS:
        setattr(spec, field, property(_getter(field)))
    return spec


def _getter(field: str) -> Callable[[Any], Any]:
    return lambda spec: _if_named(spec.state_layout, field)


def _if_named(layout: Any, field: str) -> Any:
    return layout if layout is not None and layout.name == _FIELDS[field] else None


def former_declarations(env: Any, metadata: Any) -> dict[str, Any]:
    """Returns what an environment declares as `metadata["table"]` or as an attribute."""
    found = {"table": metadata.get("table"), "action_layout": getattr(env, "action_layout", None)}
    return {name: value for name, value in found.items() if value is not None}


class _MovedModules:
    """An import hook that serves each former module from the layout that now has its contents."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        former = next((each for each in _MOVED if f"{name}.".startswith(f"{each}.")), None)
        if former is None:
            return None
        moved = f"muzero.layouts.{_MOVED[former]}{name.removeprefix(former)}"
        return ModuleSpec(name, self, origin=moved, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None and module.__spec__.origin is not None
        moved = module.__spec__.origin
        layout = ".".join(moved.split(".")[:3])
        for source in [moved] if layout.endswith("custom") else [f"{layout}.layout", moved]:
            names = vars(import_module(source)).items()
            vars(module).update((name, x) for name, x in names if not name.startswith("_"))


sys.meta_path.insert(0, _MovedModules())
