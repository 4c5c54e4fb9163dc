"""Controls the random numbers that an environment draws, down to a single one.

Python's and NumPy's generators can all be Mersenne Twisters, whose first 624 outputs each depend on
one word of the state. Changing that word changes one draw, such as one swap of a shuffle, and no
other. The result is still a valid game, which an edit of the environment's attributes is not.
"""

import random
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property, lru_cache
from operator import attrgetter
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np
from gymnasium.utils import seeding

from muzero.envs.gym.generators import find_generators
from muzero.envs.gym.internals import all_layers, generator_paths
from muzero.envs.gym.wrappers import AnyEnv

NUM_WORDS = 624
"""The size of a Mersenne Twister's state. Later draws of the same call cannot be changed singly."""
_STRIDE = 241
"""Words between the numbers of two steps. It has no common divisor with `NUM_WORDS`."""
_RANDOM_STATE = np.random.RandomState
_PYTHON_GLOBAL = random.seed.__self__  # type: ignore[attr-defined]
_NUMPY_GLOBAL = np.random.mtrand._rand
_PATCH_LOCK = threading.Lock()

Drawn = tuple[tuple[int, int], ...]
"""The index of each generator that drew in one call, and the number of words that it used."""
_Finder = Callable[[Any, tuple[Any, ...]], Any]
"""Returns the generator that a call has seeded, given its result and its arguments."""


class Change(NamedTuple):
    """Replaces one word that a generator uses in one call."""

    generator: int
    word: int
    value: int


class ScriptedDraws:
    """Gives each generator of `env` numbers that depend only on a key and the time of the call.

    A call that draws more numbers therefore does not shift those of the later ones.
    """

    def __init__(self, env: AnyEnv) -> None:
        self._env = env
        self._generators: list[Any] = []
        self._first_words: dict[int, int] = {}
        """By index, of the generators that have been loaded for the current call."""
        self._originals: dict[int, tuple[Any, Any]] = {}
        self._twisters: list[np.random.MT19937] = []
        """For each index, since creating one takes longer than a step."""
        self.stepping: set[int] | None = None
        """The indices of the generators that steps use, once known. This saves time."""

    @contextmanager
    def seeding(self, key: int, change: Change | None) -> Iterator[None]:
        """Surrounds a `reset`, and takes over each generator that it creates or seeds."""
        self._generators, self._first_words = [], {}

        def adopt(generator: Any) -> None:
            self._load(self._index(generator), key, 0, change)

        for generator in self._lasting:
            adopt(generator)
        with _PATCH_LOCK, _intercepted_seeding(adopt, self._modules):
            yield
        for generator in self._attributes():  # created in a way that is not intercepted
            self._index(generator)

    def before_step(self, key: int, time: int, change: Change | None) -> None:
        """Loads the numbers of the step at `time`, which counts from 1."""
        self._first_words = {}
        for index in range(len(self._generators)):
            if self.stepping is None or index in self.stepping:
                self._load(index, key, time, change)

    def drawn(self) -> Drawn:
        """Returns what the last call drew."""
        drawn = []
        for index, loaded in self._first_words.items():
            first, position = _read(self._generators[index])
            if position:
                drawn.append((index, position if first == loaded else NUM_WORDS))
        return tuple(drawn)

    def close(self) -> None:
        """Restores the generators, since the global ones and those of modules outlive `env`."""
        for generator, original in self._originals.values():
            if isinstance(generator, np.random.Generator):
                np.random.Generator.__init__(generator, original)
            elif isinstance(generator, random.Random):
                generator.setstate(original)
            else:
                generator.set_state(original)

    @cached_property
    def _lasting(self) -> list[Any]:
        """The generators that exist before the first script. The search for them is slow."""
        return [_PYTHON_GLOBAL, _NUMPY_GLOBAL, *filter(_can_script, find_generators(self._env))]

    @cached_property
    def _modules(self) -> list[ModuleType]:
        """Those that define the environment, and may have imported a seeding function by name."""
        names = {type(layer).__module__ for _, layer in all_layers(self._env)}
        return [sys.modules[name] for name in names if name in sys.modules]

    def _attributes(self) -> list[Any]:
        found = (attrgetter(path)(self._env) for path in generator_paths(self._env))
        return list(filter(_can_script, found))

    def _index(self, generator: Any) -> int:
        if not any(generator is each for each in self._generators):
            self._generators.append(generator)
        return self._generators.index(generator)

    def _load(self, index: int, key: int, time: int, change: Change | None) -> None:
        generator = self._generators[index]
        # Rotating one stream is much faster than making one for each step.
        stream, start = _words(key, index), time * _STRIDE % NUM_WORDS
        words = stream[start:] + stream[:start]
        if change is not None and change.generator == index:
            words[change.word] = change.value
        self._first_words[index] = words[0]
        if id(generator) not in self._originals:
            self._originals[id(generator)] = generator, _state_of(generator)

        if isinstance(generator, random.Random):
            generator.setstate((random.Random.VERSION, (*words, 0), None))
            return
        state = {"bit_generator": "MT19937", "state": {"key": words, "pos": 0}}
        if isinstance(generator, np.random.Generator):
            while len(self._twisters) <= index:
                self._twisters.append(np.random.MT19937(0))
            self._twisters[index].state = state  # type: ignore[assignment]
            np.random.Generator.__init__(generator, self._twisters[index])
        else:
            generator.set_state(state)


@lru_cache(maxsize=256)
def _words(key: int, index: int) -> list[int]:
    words: list[int] = np.random.SeedSequence([key, index]).generate_state(NUM_WORDS).tolist()
    return words


def _can_script(generator: Any) -> bool:
    is_usual = isinstance(generator, random.Random | _RANDOM_STATE | np.random.Generator)
    return is_usual and not isinstance(generator, random.SystemRandom)


def _state_of(generator: Any) -> Any:
    if isinstance(generator, np.random.Generator):
        return generator.bit_generator
    return (
        generator.getstate()
        if isinstance(generator, random.Random)
        else generator.get_state(legacy=False)
    )


def _read(generator: Any) -> tuple[int, int]:
    """Returns the first word of a Mersenne Twister, and the index of its next one."""
    state = _state_of(generator)
    if isinstance(generator, random.Random):
        return state[1][0], state[1][-1]
    state = state.state if isinstance(generator, np.random.Generator) else state
    return int(state["state"]["key"][0]), state["state"]["pos"]


@contextmanager
def _intercepted_seeding(adopt: Callable[[Any], None], modules: list[ModuleType]) -> Iterator[None]:
    """Passes each generator that this thread creates or seeds in a usual way to `adopt`."""
    threads = {threading.get_ident()}

    def intercepted(original: Any, generator_of: _Finder) -> Any:
        def call(*arguments: Any, **named: Any) -> Any:
            result = original(*arguments, **named)
            if threading.get_ident() in threads:
                adopt(generator_of(result, arguments))
            return result

        return call

    def receiver(_: Any, arguments: tuple[Any, ...]) -> Any:
        return arguments[0]

    # The methods of NumPy's class cannot be replaced.
    members = {
        name: intercepted(getattr(_RANDOM_STATE, name), receiver) for name in ("__init__", "seed")
    }
    replacements: list[tuple[Any, str, Any]] = [
        (np.random, "RandomState", _LikeRandomState("RandomState", (_RANDOM_STATE,), members)),
        (np.random, "default_rng", intercepted(np.random.default_rng, lambda result, _: result)),
        (np.random, "seed", intercepted(np.random.seed, lambda *_: _NUMPY_GLOBAL)),
        (random, "seed", intercepted(random.seed, lambda *_: _PYTHON_GLOBAL)),
        (random.Random, "seed", intercepted(random.Random.seed, receiver)),
        (seeding, "np_random", intercepted(seeding.np_random, lambda result, _: result[0])),
    ]
    by_original = {id(getattr(owner, name)): new for owner, name, new in replacements}
    for module in modules:
        imported = (pair for pair in vars(module).items() if id(pair[1]) in by_original)
        replacements += [(module, name, by_original[id(value)]) for name, value in imported]

    with ExitStack() as undo:
        undo.callback(threads.clear)  # the environment may keep a reference to a replacement
        for owner, name, replacement in replacements:
            undo.callback(setattr, owner, name, getattr(owner, name))
            setattr(owner, name, replacement)
        yield


class _LikeRandomState(type):
    """Keeps `isinstance` true for the generators of the class that is replaced."""

    def __instancecheck__(cls, value: Any) -> bool:
        return isinstance(value, _RANDOM_STATE)
