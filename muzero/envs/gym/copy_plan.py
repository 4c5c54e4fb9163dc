"""Makes many deep copies of one object, several times faster than `copy.deepcopy`.

`deepcopy` spends most of its time on finding out what each part is. A plan does that once. A copy
is then a shallow copy of each mutable part, in which the references to the others are replaced.
"""

import copyreg
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from copy import deepcopy
from enum import Enum
from functools import cache
from types import BuiltinFunctionType, FunctionType
from typing import Any, cast

import numpy as np

_CONSTANTS = (
    *(type(None), bool, int, float, complex, str, bytes, range, FunctionType, BuiltinFunctionType),
    *(kind for kind in np.sctypeDict.values() if kind not in (np.void, np.object_)),
)
_CONSTANT_TYPES = frozenset(_CONSTANTS)
_COPY_HOOKS = ("__deepcopy__", "__setstate__", "__getnewargs__", "__getnewargs_ex__")
_REPLACEABLE = ("__new__", "__reduce_ex__", "__reduce__", "__getstate__")


class CopyPlan:
    """Copies `root` as `copy.deepcopy` would. Nothing that it contains may change afterwards.

    A part of a kind that the plan does not know is left to `deepcopy`, with the same memo, so that
    shared references and cycles are kept.

    Args:
        shared: By id, the parts that all copies share with the original.
        by_attributes: Parts whose attributes are copied although their class has other ideas.
    """

    def __init__(
        self, root: Any, shared: Mapping[int, Any], by_attributes: Iterable[Any] = ()
    ) -> None:
        self._shared = shared
        self._indices: dict[int, int] = {}
        self._parts: list[tuple[Callable[[Any], Any], Any]] = []
        self._links: list[tuple[int, bool, Any, int]] = []
        """The index of a part, whether the key is an attribute, the key, and the part it holds."""
        self._unknown: list[tuple[int, bool, Any, Any]] = []
        """The same for values that are left to `deepcopy`."""

        self._add([root], list.copy)
        for each in by_attributes:
            self._add(each, _copy_instance)
        for index, (copy, part) in enumerate(self._parts):  # grows during the loop
            is_instance = copy is _copy_instance
            for key, value in _entries(vars(part) if is_instance else part):
                if type(value) in _CONSTANT_TYPES or self._is_constant(value):
                    continue
                if id(value) not in self._indices and (method := self._shallow_copy(value)):
                    self._add(value, method)
                if id(value) in self._indices:
                    self._links.append((index, is_instance, key, self._indices[id(value)]))
                else:
                    self._unknown.append((index, is_instance, key, value))

    def copy(self) -> Any:
        """Returns a new copy."""
        return self._make()[0][0][0]

    def copy_with_parts(self) -> tuple[Any, list[tuple[Any, Any]]]:
        """Returns a new copy, and each part that was copied paired with its copy."""
        made, memo = self._make()
        pairs = [(part, copy) for (_, part), copy in zip(self._parts, made, strict=True)]
        # deepcopy keeps the originals alive in a list under the memo's own id.
        return made[0][0], pairs + [(own, memo[id(own)]) for own in memo.get(id(memo), ())]

    def _make(self) -> tuple[list[Any], dict[int, Any]]:
        made = [copy(part) for copy, part in self._parts]
        for index, is_instance, key, held in self._links:
            (made[index].__dict__ if is_instance else made[index])[key] = made[held]
        if not self._unknown:
            return made, {}
        memo = {**self._shared, **dict(zip(self._indices, made, strict=True))}
        for index, is_instance, key, value in self._unknown:
            (made[index].__dict__ if is_instance else made[index])[key] = deepcopy(value, memo)
        return made, memo

    def _add(self, part: Any, copy: Callable[[Any], Any]) -> None:
        self._indices[id(part)] = len(self._parts)
        self._parts.append((copy, part))

    def _is_constant(self, value: Any) -> bool:
        kind = type(value)
        if kind in _CONSTANT_TYPES or id(value) in self._shared:
            return True
        if kind is tuple or kind is frozenset:
            return self._are_constant(value)
        return issubclass(kind, type | Enum | np.dtype)

    def _are_constant(self, values: Iterable[Any]) -> bool:
        return _CONSTANT_TYPES.issuperset(map(type, values)) or all(map(self._is_constant, values))

    def _shallow_copy(self, value: Any) -> Callable[[Any], Any] | None:
        """Returns the function that copies a mutable part without its contents, if it is known."""
        kind: Any = type(value)
        if kind is np.ndarray:
            return None if value.dtype.hasobject else np.ndarray.__copy__
        if kind in (list, deque, bytearray) or (kind in (dict, set) and self._are_constant(value)):
            return cast("Callable[[Any], Any]", kind.copy)
        return _copy_instance if _is_plain(kind) else None


def _entries(part: Any) -> Iterable[tuple[Any, Any]]:
    if type(part) is dict:
        return part.items()
    return enumerate(part) if type(part) in (list, deque) else ()


def _copy_instance(instance: Any) -> Any:
    copy = object.__new__(type(instance))
    copy.__dict__.update(instance.__dict__)
    return copy


class _Plain:
    """A class whose instances have nothing but attributes."""


@cache
def _is_plain(kind: type) -> bool:
    """Returns whether `deepcopy` would copy an instance by copying its `__dict__`."""
    hooks = [getattr(kind, name) for name in _COPY_HOOKS if hasattr(kind, name)]
    return (
        all(map(_only_updates_old_pickles, hooks))
        and all(getattr(kind, name) is getattr(object, name) for name in _REPLACEABLE)
        and kind not in copyreg.dispatch_table
        and kind.__basicsize__ == _Plain.__basicsize__  # larger with slots or a base in C
        and kind.__dictoffset__ != 0
    )


def _only_updates_old_pickles(hook: Any) -> bool:
    """Returns whether it is the `__setstate__` of one of Gymnasium's spaces."""
    return str(getattr(hook, "__module__", "")).startswith("gymnasium.spaces.")
