"""Copies of a Gymnasium environment, which a search steps instead of the real one.

Every copy gets newly seeded random generators. With the original's, it would show the search the
random events that the real episode is about to have.
"""

import hashlib
import io
import pickle
import random
from copy import deepcopy
from dataclasses import dataclass
from functools import cached_property, lru_cache
from operator import attrgetter
from types import FunctionType
from typing import Any, Protocol, cast

import gymnasium
import numpy as np
from gymnasium.envs.registration import EnvSpec

from muzero.envs.gym.copy_plan import CopyPlan
from muzero.envs.gym.internals import all_layers, generator_paths, is_generator
from muzero.envs.gym.strata import ONLY_DRAW, Stratum, stratified_states
from muzero.envs.gym.wrappers import AnyEnv, layers


def derived_key(*numbers: int) -> int:
    """Returns a seed that depends on all `numbers` and is the same in every process."""
    return hash(numbers) % 2**63


def reseed(generators: list[Any], key: int, stratum: Stratum = ONLY_DRAW) -> None:
    """Seeds NumPy, Python and PyTorch generators in place, each differently."""
    for index, generator in enumerate(generators):
        seed = derived_key(key, index)
        if stratum.size > 1:
            if type(bits := getattr(generator, "bit_generator", None)) is np.random.PCG64:
                bits.state = stratified_states(seed, stratum.size)[stratum.number]
                continue
            seed = derived_key(seed, stratum.number)
        if isinstance(generator, np.random.Generator):
            generator.bit_generator.state = _seeded_state(type(generator.bit_generator), seed)
        elif isinstance(generator, np.random.RandomState | random.Random):
            generator.seed(seed % 2**32)
        else:
            generator.manual_seed(seed)


def generator_state(generator: Any) -> Any:
    """Returns the state of a generator of any kind that `reseed` takes."""
    if isinstance(generator, np.random.Generator):
        return generator.bit_generator.state
    return generator.getstate() if isinstance(generator, random.Random) else generator.get_state()


def set_generator_state(generator: Any, state: Any) -> None:
    """Restores a result of `generator_state`."""
    if isinstance(generator, np.random.Generator):
        generator.bit_generator.state = state
    elif isinstance(generator, random.Random):
        generator.setstate(state)
    else:
        generator.set_state(state)


@lru_cache(maxsize=64)  # all moves of a position get the same seeds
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
    seeded: list[Any]
    """The generators that the last `restore` has seeded."""

    def capture(self, env: AnyEnv) -> Any:
        """Returns a snapshot of `env` that later steps of `env` do not change."""
        ...

    def restore(self, snapshot: Any, key: int, stratum: Stratum = ONLY_DRAW) -> AnyEnv:
        """Returns an environment in the snapshot's state, seeded with `key`.

        It is valid until the next call.
        """
        ...

    def restore_like(self, snapshot: Any, original: AnyEnv) -> AnyEnv:
        """Like `restore`, but the copy has the same random events ahead of it as `original`.

        The snapshot must have just been captured from `original`. Only checks may use this.
        """
        ...

    def capture_step(self, env: AnyEnv, parent: Any) -> Any:
        """Like `capture`, for the result of `restore(parent, ...)` after it has been stepped."""
        ...

    def generators(self, env: AnyEnv) -> list[Any]:
        """Returns the random generators of `env`, in the order in which `restore` seeds them."""
        ...

    def digest(self, snapshot: Any) -> bytes | None:
        """Returns a hash of the whole state; None if that cannot be pickled.

        Equal hashes mean equal states. Equal states may have different hashes.
        """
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
        self.spare, self._set_state = spare, spare.get_wrapper_attr("set_state")
        # Paths instead of the generators themselves, which `set_state` may replace.
        self._paths = [attrgetter(path) for path in generator_paths(spare)]
        self.seeded: list[Any] = []

    def capture(self, env: AnyEnv) -> Any:
        """Returns a copy of the state, since `get_state` may return the environment's arrays."""
        return _copied(env.get_wrapper_attr("get_state")())

    def restore(self, snapshot: Any, key: int, stratum: Stratum = ONLY_DRAW) -> AnyEnv:
        """Sets a copy of the state, since `step` may modify it in place."""
        self._set_state(_copied(snapshot))
        self.seeded = [get(self.spare) for get in self._paths]
        reseed(self.seeded, key, stratum)
        return _without_time_limit(self.spare)

    def restore_like(self, snapshot: Any, original: AnyEnv) -> AnyEnv:
        """Sets the state, and that of each generator, which `get_state` may leave out."""
        self._set_state(_copied(snapshot))
        for path in set(generator_paths(original)) & set(generator_paths(self.spare)):
            get = attrgetter(path)
            set_generator_state(get(self.spare), generator_state(get(original)))
        return _without_time_limit(self.spare)

    def capture_step(self, env: AnyEnv, parent: Any) -> Any:
        """Does the same as `capture`."""
        return self.capture(env)

    def generators(self, env: AnyEnv) -> list[Any]:
        """Returns the generators among the attributes of the environment and its wrappers."""
        return [attrgetter(path)(env) for path in generator_paths(env)]

    def digest(self, snapshot: Any) -> bytes | None:
        """Hashes the result of `get_state`."""
        return _digest(snapshot, {})


class _StatePickler(pickle.Pickler):
    """Writes code, generators and the objects with `names` as references instead of by value."""

    def __init__(self, file: io.BytesIO, names: dict[int, int]) -> None:
        super().__init__(file)
        self._names = names

    def persistent_id(self, value: Any) -> int | None:
        if isinstance(value, type | FunctionType):  # copies share them
            return id(value)
        return -1 if is_generator(value) else self._names.get(id(value))


def _digest(state: Any, names: dict[int, int]) -> bytes | None:
    file = io.BytesIO()
    try:
        _StatePickler(file, names).dump(state)
    except pickle.PicklingError, AttributeError, TypeError:
        return None
    return hashlib.blake2b(file.getvalue(), digest_size=16).digest()


def _copied(state: Any) -> Any:
    """Returns a deep copy, through pickle if possible, which is several times faster."""
    try:
        return pickle.loads(pickle.dumps(state, pickle.HIGHEST_PROTOCOL))
    except pickle.PicklingError, AttributeError, TypeError:  # such as a local class
        return deepcopy(state)


@dataclass
class _Copy:
    env: AnyEnv
    shared: dict[int, Any]
    """By id, the objects that further copies share with this one, which makes them cheaper."""
    generators: list[Any]
    """Also shared, since they are seeded before every step."""
    has_ezpickle: bool
    """If not, copying needs no search for such layers."""

    @cached_property
    def plan(self) -> CopyPlan:
        return CopyPlan(self.env, self.shared, _ezpickled(self.env) if self.has_ezpickle else ())


class DeepCopies:
    """Copies the environment and its wrappers as `copy.deepcopy` does."""

    method = "copy.deepcopy"

    def __init__(self) -> None:
        self.seeded: list[Any] = []

    def capture(self, env: AnyEnv) -> _Copy:
        """Returns a deep copy."""
        constants, ezpickled = _constants(env), _ezpickled(env)
        copy, pairs = CopyPlan(env, constants, ezpickled).copy_with_parts()
        for _, layer in all_layers(copy):
            if vars(layer).get("render_mode") == "human":  # it would draw every step
                layer.render_mode = None
        generators = [made for _, made in pairs if is_generator(made)]
        spaces = [made for _, made in pairs if isinstance(made, gymnasium.Space)]
        shared = constants | {id(each): each for each in (*generators, *spaces)}
        return _Copy(_without_time_limit(copy), shared, generators, bool(ezpickled))

    def restore(self, snapshot: _Copy, key: int, stratum: Stratum = ONLY_DRAW) -> AnyEnv:
        """Returns a new deep copy of the snapshot."""
        self.seeded = snapshot.generators
        reseed(self.seeded, key, stratum)
        return cast("AnyEnv", snapshot.plan.copy())

    def restore_like(self, snapshot: _Copy, original: AnyEnv) -> AnyEnv:
        """Returns a new deep copy of the snapshot, whose generators are still the original's."""
        return cast("AnyEnv", snapshot.plan.copy())

    def capture_step(self, env: AnyEnv, parent: _Copy) -> _Copy:
        """Keeps `env` itself, which nothing else refers to."""
        env = _without_time_limit(env)
        return _Copy(env, parent.shared, parent.generators, parent.has_ezpickle)

    def generators(self, env: AnyEnv) -> list[Any]:
        """Returns all generators that a deep copy would contain."""
        _, pairs = CopyPlan(env, _constants(env), _ezpickled(env)).copy_with_parts()
        return [own for own, _ in pairs if is_generator(own)]

    def digest(self, snapshot: _Copy) -> bytes | None:
        """Hashes the attributes of all layers, which `EzPickle` would leave out."""
        own = [layer for _, layer in all_layers(snapshot.env)]
        names = {key: index for index, key in enumerate([*snapshot.shared, *map(id, own)])}
        return _digest([vars(layer) for layer in own], names)


def _ezpickled(env: AnyEnv) -> list[Any]:
    """Returns the layers of which `deepcopy` would keep only the constructor's arguments.

    They are copied by their attributes, of which some, such as a Box2D world, may raise an error.
    """
    return [
        layer
        for _, layer in all_layers(env)
        # By name, because Gym and older versions of Gymnasium have their own class.
        if type(layer).__getstate__.__qualname__ == "EzPickle.__getstate__"
        and not hasattr(type(layer), "__deepcopy__")
    ]


def _constants(env: AnyEnv) -> dict[int, Any]:
    """Returns, by id, attributes that steps never change and that are slow or fail to copy."""
    found = [
        value
        for _, layer in all_layers(env)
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


def _without_time_limit(env: AnyEnv) -> AnyEnv:
    """Restarts the step count of time limits: value targets also look past them."""
    for layer in layers(env):
        if isinstance(layer, gymnasium.wrappers.TimeLimit):
            layer._elapsed_steps = 0  # type: ignore[assignment]
    return env
