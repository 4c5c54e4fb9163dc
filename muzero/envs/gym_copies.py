"""Copies of a Gymnasium environment, which a search steps instead of the real one.

Every copy gets newly seeded random generators. With the original's, it would show the search the
random events that the real episode is about to have.
"""

import hashlib
import pickle
import random
from collections.abc import Iterator
from copy import deepcopy
from operator import attrgetter
from types import ModuleType
from typing import Any, NamedTuple, Protocol

import gymnasium
import numpy as np
from gymnasium.envs.registration import EnvSpec

from muzero.envs.wrappers import AnyEnv, layers

_NOT_SEARCHED = (gymnasium.Env, EnvSpec, ModuleType, type)
_MAX_NESTING = 3
"""How deep `StateMethods` looks for random generators in an environment's attributes."""


def derived_key(*numbers: int) -> int:
    """Returns a seed that depends on all `numbers` and is the same in every process."""
    return hash(numbers) % 2**63


def reseed(generators: list[Any], key: int) -> None:
    """Seeds NumPy, Python and PyTorch generators in place, each differently."""
    for index, generator in enumerate(generators):
        seed = derived_key(key, index)
        if isinstance(generator, np.random.Generator):
            generator.bit_generator.state = _seeded_state(type(generator.bit_generator), seed)
        elif isinstance(generator, np.random.RandomState | random.Random):
            generator.seed(seed % 2**32)
        else:
            generator.manual_seed(seed)


def _seeded_state(kind: type[np.random.BitGenerator], seed: int) -> Any:
    if kind is not np.random.PCG64:
        return kind(seed).state
    # Constructing Gymnasium's default generator would take longer than a step of a small game.
    digest = hashlib.blake2b(seed.to_bytes(8, "big"), digest_size=32).digest()
    state, increment = divmod(int.from_bytes(digest, "big"), 2**128)
    words = {"state": state, "inc": increment | 1}
    return {"bit_generator": "PCG64", "state": words, "has_uint32": 0, "uinteger": 0}


def seed_action_space(env: AnyEnv) -> None:
    """Creates the action space's generator, which would otherwise appear on its first use."""
    env.unwrapped.action_space.seed(0)


class Copier(Protocol):
    """Takes snapshots of an environment, and makes environments from them."""

    method: str
    """How it copies, for messages."""

    def capture(self, env: AnyEnv) -> Any:
        """Returns a snapshot of `env` that later steps of `env` do not change."""
        ...

    def restore(self, snapshot: Any, key: int) -> AnyEnv:
        """Returns an environment in the snapshot's state, seeded with `key`.

        It is valid until the next call.
        """
        ...

    def capture_step(self, env: AnyEnv, parent: Any) -> Any:
        """Like `capture`, for the result of `restore(parent, ...)` after it has been stepped."""
        ...

    def generators(self, env: AnyEnv) -> list[Any]:
        """Returns the random generators of `env`, in the order in which `restore` seeds them."""
        ...


def make_copier(spare: AnyEnv) -> Copier:
    """Returns the copier for environments like `spare`, which it may take over."""
    if spare.has_wrapper_attr("get_state") and spare.has_wrapper_attr("set_state"):
        return StateMethods(spare)
    return DeepCopies()


class StateMethods:
    """Moves states into one spare environment with `get_state()` and `set_state(state)`."""

    method = "get_state() and set_state()"

    def __init__(self, spare: AnyEnv) -> None:
        spare.reset(seed=0)  # Gymnasium rejects a step before the first reset
        seed_action_space(spare)
        self._spare, self._set_state = spare, spare.get_wrapper_attr("set_state")
        # Paths instead of the generators themselves, which `set_state` may replace.
        self._paths = [(layer, attrgetter(path)) for layer, path in _generator_paths(spare)]

    def capture(self, env: AnyEnv) -> Any:
        """Returns a copy of the state, since `get_state` may return the environment's arrays."""
        return _copied(env.get_wrapper_attr("get_state")())

    def restore(self, snapshot: Any, key: int) -> AnyEnv:
        """Sets a copy of the state, since `step` may modify it in place."""
        self._set_state(_copied(snapshot))
        reseed([get(layer) for layer, get in self._paths], key)
        return _without_time_limit(self._spare)

    def capture_step(self, env: AnyEnv, parent: Any) -> Any:
        """Does the same as `capture`."""
        return self.capture(env)

    def generators(self, env: AnyEnv) -> list[Any]:
        """Returns the generators among the attributes of the environment and its wrappers."""
        return [attrgetter(path)(layer) for layer, path in _generator_paths(env)]


def _copied(state: Any) -> Any:
    """Returns a deep copy, through pickle if possible, which is several times faster."""
    try:
        return pickle.loads(pickle.dumps(state, pickle.HIGHEST_PROTOCOL))
    except (pickle.PicklingError, AttributeError, TypeError):  # such as a local class
        return deepcopy(state)


class _Copy(NamedTuple):
    env: AnyEnv
    shared: dict[int, Any]
    """By id, the objects that further copies share with this one, which makes them cheaper."""
    generators: list[Any]
    """Also shared, since they are seeded before every step."""


class DeepCopies:
    """Copies the environment and its wrappers with `copy.deepcopy`."""

    method = "copy.deepcopy"

    def capture(self, env: AnyEnv) -> _Copy:
        """Returns a deep copy."""
        constants = _constants(env)
        copy, pairs = _deep_copy(env, constants)
        if getattr(copy.unwrapped, "render_mode", None) == "human":  # it would draw every step
            copy.unwrapped.render_mode = None
        generators = [made for _, made in pairs if _is_generator(made)]
        spaces = [made for _, made in pairs if isinstance(made, gymnasium.Space)]
        shared = constants | {id(each): each for each in (*generators, *spaces)}
        return _Copy(_without_time_limit(copy), shared, generators)

    def restore(self, snapshot: _Copy, key: int) -> AnyEnv:
        """Returns a new deep copy of the snapshot."""
        reseed(snapshot.generators, key)
        return deepcopy(snapshot.env, dict(snapshot.shared))

    def capture_step(self, env: AnyEnv, parent: _Copy) -> _Copy:
        """Keeps `env` itself, which nothing else refers to."""
        return parent._replace(env=_without_time_limit(env))

    def generators(self, env: AnyEnv) -> list[Any]:
        """Returns all generators that a deep copy would contain."""
        return [own for own, _ in _deep_copy(env, _constants(env))[1] if _is_generator(own)]


def _deep_copy(env: AnyEnv, shared: dict[int, Any]) -> tuple[AnyEnv, list[tuple[Any, Any]]]:
    """Returns a deep copy of `env`, and each copied object paired with its copy."""
    memo = dict(shared)
    copy = deepcopy(env, memo)
    # deepcopy keeps the originals alive in a list under the memo's own id.
    return copy, [(own, memo[id(own)]) for own in memo.get(id(memo), ())]


def _constants(env: AnyEnv) -> dict[int, Any]:
    """Returns, by id, attributes that steps never change and that are slow or fail to copy."""
    found = [
        value
        for layer in layers(env)
        for value in vars(layer).values()
        if isinstance(value, EnvSpec) or _is_for_rendering(value)
    ]
    if type(env.unwrapped).__module__.startswith("gymnasium.envs.toy_text."):
        found.append(getattr(env.unwrapped, "P", None))  # the table of all transitions
    return {id(value): value for value in found}


def _is_for_rendering(value: Any) -> bool:
    """Whether `value` is a pygame object, or a list of them."""
    if isinstance(value, list) and value:
        value = value[0]
    return type(value).__module__.partition(".")[0] == "pygame"


def _is_generator(value: Any) -> bool:
    if isinstance(value, np.random.Generator | np.random.RandomState | random.Random):
        return True
    return type(value).__name__ == "Generator" and hasattr(value, "manual_seed")  # PyTorch's


def _generator_paths(env: AnyEnv) -> list[tuple[AnyEnv, str]]:
    """Returns the layer and the dotted attribute name of each generator, from the inside out."""

    def below(owner: Any, depth: int) -> Iterator[str]:
        for name, value in sorted(vars(owner).items()):
            if _is_generator(value):
                yield name
            elif depth > 1 and hasattr(value, "__dict__") and not isinstance(value, _NOT_SEARCHED):
                yield from (f"{name}.{path}" for path in below(value, depth - 1))

    return [(layer, path) for layer in reversed(layers(env)) for path in below(layer, _MAX_NESTING)]


def _without_time_limit(env: AnyEnv) -> AnyEnv:
    """Restarts the step count of time limits: value targets also look past them."""
    for layer in layers(env):
        if isinstance(layer, gymnasium.wrappers.TimeLimit):
            layer._elapsed_steps = 0  # type: ignore[assignment]
    return env
