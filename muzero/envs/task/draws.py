"""Notices steps that draw random numbers. In a large task, no position repeats to reveal chance."""

import random
import sys
from collections import deque
from collections.abc import Iterable
from contextlib import closing
from dataclasses import replace
from functools import cache
from itertools import islice
from types import BuiltinMethodType, MethodType, ModuleType
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import BatchedEnv, BoolArray
from muzero.envs.probe_progress import count_moves
from muzero.envs.registry import make_env
from muzero.envs.states import RunningEnv, states_of

MAX_OBJECTS = 300
MAX_ITEMS = 16
"""Limits of the search for generators: objects of one environment, and items of one list."""
NUM_REPLAYED_MOVES = 64
_PLAIN = (int, float, str, bytes, type(None), np.ndarray, np.generic, ModuleType, type)


class DrawWatch:
    """Watches the global generators, and those that each environment in this process can reach."""

    def __init__(self, env: BatchedEnv) -> None:
        self._env = env
        self._generators: list[list[Any]] = [[] for _ in range(env.batch_size)]
        self._positions: dict[int, Any] = {}

    def before_step(self, is_new: BoolArray) -> None:
        """Notes the positions. The episodes that are new `[B]` may have new generators."""
        games = np.flatnonzero(is_new).tolist()
        for game, state in zip(
            games, states_of(self._env, games) or [None] * len(games), strict=True
        ):
            own = _reachable(state.env) if isinstance(state, RunningEnv) else []
            self._generators[game] = [*own, *_global_generators()]
        self._positions = self._read()

    def has_drawn(self, ended: BoolArray) -> bool:
        """Returns whether a generator has advanced that none of the resets `[B]` can have used."""
        excused = {id(x) for game in np.flatnonzero(ended) for x in self._generators[game]}
        now = self._read()
        return any(now[key] != self._positions[key] for key in now.keys() - excused)

    def _read(self) -> dict[int, Any]:
        distinct = {id(x): x for generators in self._generators for x in generators}
        return {key: _position(generator) for key, generator in distinct.items()}


def replay_differs(config: EnvConfig, num_moves: int) -> bool:
    """Returns whether the same moves from the same start take two courses.

    That reveals the generators which have no state to watch, such as the operating system's.
    """
    config = replace(config, staggered=False)
    rng = np.random.default_rng(0)
    with closing(make_env(config, 1)) as env:
        steps = [env.reset(0)]
        actions: list[ActionArray] = []
        while len(actions) < num_moves and not (steps[-1].terminated | steps[-1].truncated).any():
            actions.append(env.spec.actions.random_moves(steps[-1].legal, rng))
            steps.append(env.step(actions[-1]))
            count_moves("for chance")
    with closing(make_env(config, 1)) as env:
        now = env.reset(0)
        # The last frame may belong to the next episode.
        for number, (first, action) in enumerate(zip(steps, actions, strict=False)):
            if (first.frame != now.frame).any() or (first.legal != now.legal).any():
                return number > 0  # another start says nothing about the moves
            now = env.step(action)
            count_moves("for chance")
    return False


def _global_generators() -> list[Any]:
    torch = sys.modules.get("torch")
    return [random, np.random, *([torch.default_generator] if torch else [])]


def _reachable(env: Any) -> list[Any]:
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
        for owner in (*kind.__mro__, sys.modules.get(kind.__module__)):
            found += filter(_is_generator, getattr(owner, "__dict__", {}).values())
    return found


def _parts(value: Any) -> Iterable[Any]:
    if isinstance(value, MethodType | BuiltinMethodType):
        return [value.__self__]
    if isinstance(value, dict | list | tuple):
        return islice(value.values() if isinstance(value, dict) else value, MAX_ITEMS)
    return list(getattr(value, "__dict__", {}).values())


@cache
def _generator_types(torch: Any) -> frozenset[type]:
    usual = np.random.Generator, np.random.RandomState, random.Random
    return frozenset([*usual, *([torch.Generator] if torch else [])])


def _is_generator(value: Any) -> bool:
    return type(value) in _generator_types(sys.modules.get("torch"))


def _position(generator: Any) -> Any:
    if isinstance(generator, np.random.Generator):
        return str(generator.bit_generator.state)
    if generator is np.random or isinstance(generator, np.random.RandomState):
        return generator.get_state(legacy=False)["state"].get("pos")
    if generator is random or isinstance(generator, random.Random):
        return generator.getstate()[1][-1]
    return generator.get_state().numpy().tobytes()
