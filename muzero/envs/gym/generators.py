"""Mixes the seed of `reset` into the random generators that an environment keeps for itself.

A generator outside `self.np_random` often starts from the same state in every process: a script's
is pickled with its state, and a module may seed its own with a constant. All workers would then
deal the same levels, and evaluation would repeat those of training.

The seed is mixed with a generator's state and does not replace it. A seeded generator therefore
stays reproducible, and an environment that is created from one is the same in every process.
"""

import dis
import logging
import random
import sys
import sysconfig
import zlib
from collections import deque
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import cache, partial
from itertools import islice
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import gymnasium
import numpy as np
from gymnasium.envs.registration import EnvSpec

from muzero.envs.gym.copies import derived_key, reseed
from muzero.envs.gym.internals import is_generator

_MAX_OBJECTS = 5_000
_MAX_ITEMS = 100
"""Limits of the search: the objects of one environment, and the items of one container."""
_WITHOUT_GENERATORS = (
    *(int, float, str, bytes, type(None), np.ndarray, np.generic, np.dtype),
    *(ModuleType, logging.Logger, EnvSpec),
)
_TORCH_SAMPLERS = ("rand", "randn", "randint", "randperm", "bernoulli", "multinomial", "normal")
_INSTALLED = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))


class SeedMixer:
    """Finds the generators of an environment that has not been reset, to `mix` seeds into them."""

    def __init__(self, env: Any) -> None:
        self.generators = find_generators(env)

    def mix(self, seed: int | None) -> None:
        """Reseeds each generator from its own state and `seed`, if there is one."""
        if seed is not None:
            for generator in self.generators:
                reseed([generator], derived_key(number_from(generator), seed))


def mixing_seeds(env: gymnasium.Env[Any, Any]) -> gymnasium.Env[Any, Any]:
    """Wraps `env` to apply a `SeedMixer` at each reset, if it has generators of its own."""
    mixer = SeedMixer(env)
    return _MixedSeeds(env, mixer) if mixer.generators else env


class _MixedSeeds(gymnasium.Wrapper[Any, Any, Any, Any]):
    def __init__(self, env: gymnasium.Env[Any, Any], mixer: SeedMixer) -> None:
        super().__init__(env)
        self._mixer = mixer

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        self._mixer.mix(seed)
        return self.env.reset(seed=seed, options=options)


def number_from(generator: Any) -> int:
    """Returns a number that depends on the state of a generator, which it may advance."""
    if isinstance(generator, np.random.Generator | np.random.RandomState):
        return int.from_bytes(generator.bytes(8))
    if isinstance(generator, random.Random):
        return generator.getrandbits(64)
    return zlib.crc32(generator.get_state().numpy().tobytes())  # PyTorch's, on any device


def find_generators(env: Any) -> list[Any]:
    """Searches attributes, containers, and whatever the user's classes and functions refer to."""
    queue, seen, found = deque([env]), {id(env): env}, []
    while queue:
        value = queue.popleft()
        if is_generator(value):
            found.append(value)
            continue
        for part in _parts(value):
            is_new = id(part) not in seen and not isinstance(part, _WITHOUT_GENERATORS)
            if is_new and (len(seen) < _MAX_OBJECTS or is_generator(part)):
                seen[id(part)] = part
                queue.append(part)
    return found


def _parts(value: Any) -> Iterable[Any]:
    if isinstance(value, type):
        is_own = _is_user_code(getattr(value, "__module__", "builtins"))
        return [*vars(value).values(), *value.__bases__] if is_own else []
    if isinstance(value, FunctionType):
        return _references(value)
    if isinstance(value, MethodType | BuiltinMethodType):
        return [value.__self__, getattr(value, "__func__", None)]
    if isinstance(value, classmethod | staticmethod):
        return [value.__func__]
    if isinstance(value, property):
        return [value.fget]
    if isinstance(value, partial):
        return [value.func, value.args, value.keywords]
    if isinstance(value, dict | list | tuple | deque):
        return islice(value.values() if isinstance(value, dict) else value, _MAX_ITEMS)

    # `object.__getstate__` also reads slots, and runs none of the object's own code.
    state = object.__getstate__(value)
    tables: Any = state if isinstance(state, tuple) else (state,)
    return [type(value), *(each for table in tables if table for each in table.values())]


def _references(function: FunctionType) -> list[Any]:
    """Returns a function's defaults and closure, and the globals that the user's code reads."""
    found = [function.__defaults__, function.__kwdefaults__, getattr(function, "__wrapped__", None)]
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # it is still empty
            found.append(cell.cell_contents)
    if _is_user_code(function.__module__):
        found += [_look_up(function.__globals__, name) for name in _global_names(function.__code__)]
    return found


def _look_up(namespace: Mapping[str, Any], name: tuple[str, ...]) -> Any:
    """Follows a dotted name through modules, as `np.random.choice` to a generator's method."""
    value = namespace.get(name[0])
    if isinstance(value, ModuleType) and len(name) > 1:
        if value.__name__ == "torch" and name[1] in _TORCH_SAMPLERS:
            return value.default_generator
        return _look_up(vars(value), name[1:])
    return value


@cache
def _global_names(code: CodeType) -> set[tuple[str, ...]]:
    """Returns the dotted names that start with a global, also in nested functions."""
    names: list[list[str]] = []
    is_dotted = False
    for instruction in dis.get_instructions(code):
        if instruction.opname == "LOAD_GLOBAL":
            names.append([instruction.argval])
            is_dotted = True
        elif is_dotted and instruction.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            names[-1].append(instruction.argval)
        elif instruction.opname != "EXTENDED_ARG":
            is_dotted = False
    nested = [_global_names(each) for each in code.co_consts if isinstance(each, CodeType)]
    return set(map(tuple, names)).union(*nested)


def _is_user_code(module: str | None) -> bool:
    """Returns False for the trainer, and for installed libraries, which would take too long."""
    if module == "__main__":
        return True
    package = str(module).partition(".")[0]
    if package == "muzero" or package in sys.stdlib_module_names:
        return False
    return not str(getattr(sys.modules.get(package), "__file__", "")).startswith(_INSTALLED)
