"""Finds the random generators that an environment may draw from."""

import random
import sys
from collections import deque
from collections.abc import Iterable
from itertools import islice
from types import BuiltinMethodType, MethodType, ModuleType
from typing import Any

import numpy as np

MAX_OBJECTS = 300
MAX_ITEMS = 16
"""Limits of the search for generators: objects of one environment, and items of one list."""
GENERATOR_TYPES = (random.Random, np.random.RandomState, np.random.Generator)
PYTHON_GLOBAL: Any = random.seed.__self__  # type: ignore[attr-defined]
NUMPY_GLOBAL: Any = np.random.mtrand._rand
_PLAIN = (int, float, str, bytes, type(None), np.ndarray, np.generic, ModuleType, type)


def global_generators() -> list[Any]:
    """Returns the global generators of Python, NumPy and, if it is imported, PyTorch."""
    torch = sys.modules.get("torch")
    return [PYTHON_GLOBAL, NUMPY_GLOBAL, *([torch.default_generator] if torch else [])]


def reachable_generators(env: Any) -> list[Any]:
    """Returns the generators of an environment, its wrappers, their parts and their modules."""
    queue = deque([env.unwrapped, env])
    seen: set[int] = set()
    kinds: set[type] = set()
    found = []
    while queue and len(seen) < MAX_OBJECTS:
        value = queue.popleft()
        if id(value) in seen or isinstance(value, _PLAIN):
            continue
        seen.add(id(value))
        kinds.add(type(value))
        if _is_generator(value):
            found.append(value)
        else:
            queue.extend(_parts(value))
    for kind in kinds:
        module = sys.modules.get(getattr(kind, "__module__", ""))  # SWIG's types have none
        for owner in (*kind.__mro__, module):
            found += filter(_is_generator, getattr(owner, "__dict__", {}).values())
    return found


def _parts(value: Any) -> Iterable[Any]:
    if isinstance(value, MethodType | BuiltinMethodType):
        return [value.__self__]
    if isinstance(value, dict | list | tuple):
        return islice(value.values() if isinstance(value, dict) else value, MAX_ITEMS)
    return list(getattr(value, "__dict__", {}).values())


def _is_generator(value: Any) -> bool:
    kind = type(value)  # `isinstance` would ask lazy modules and proxies for their `__class__`
    if issubclass(kind, GENERATOR_TYPES):
        return not issubclass(kind, random.SystemRandom)  # it has no state
    return kind is getattr(sys.modules.get("torch"), "Generator", None)


def position_of(generator: Any) -> Any:
    """Returns a value that changes when the generator draws."""
    if isinstance(generator, np.random.Generator):
        return str(generator.bit_generator.state)
    if isinstance(generator, np.random.RandomState):
        return generator.get_state(legacy=False)["state"].get("pos")
    if isinstance(generator, random.Random):
        return generator.getstate()[1][-1]
    return generator.get_state().numpy().tobytes()
