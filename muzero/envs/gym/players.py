"""Recognizes a two-player game without `env.num_players=2`."""

import re
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from dataclasses import replace
from typing import Any
from weakref import WeakKeyDictionary

import gymnasium
import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.gym.adapter import Row
from muzero.envs.gym.creation import make_gym
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.internals import all_layers
from muzero.envs.gym.pettingzoo import AECAdapter
from muzero.envs.gym.simulator import FirstOfBatch
from muzero.envs.gym.wrappers import AnyEnv

_MAX_MOVES = 200
"""A game whose second player has not moved by then counts as having one."""
_PLAYER_NAME = re.compile(
    r"_?(to_(play|move)|(side|player)_to_move|whose_turn|player_turn"
    r"|(current|cur|curr|active|next)_?player(_?(num|id|idx|index))?)",
    re.IGNORECASE,
)
"""Names under which other libraries give the player to move, such as LightZero and SIMPLE."""
_VAGUE_NAMES = ("player", "turn", "side", "current_turn")
"""These may also be a position or a counter, so they count only if two values alternate."""
_ENOUGH_TURNS = 20
_KNOWN: WeakKeyDictionary[type, dict[str, Any]] = WeakKeyDictionary()
"""By the game's class, so that a notebook's new definition is tested again."""


def once_per_game[T](config: GymConfig, inner: Any, test: Callable[[], T], *name: object) -> T:
    """Returns the result of the test with this name, which plays the unwrapped game `inner`."""
    arguments = config.kwargs, getattr(getattr(inner, "spec", None), "kwargs", None)
    key = repr((config.id, config.factory, arguments, name))
    known = _KNOWN.setdefault(type(inner), {})
    if key not in known:
        known[key] = test()
    result: T = known[key]
    return result


def shows_two_players(config: GymConfig) -> bool:
    """Returns whether it is a PettingZoo game, or `info["to_play"]` is 1 in random play.

    Raises:
        ValueError: The player to move changes, but is given in another place.
    """
    with closing(make_gym(config)) as env:
        inner = env.unwrapped
        if isinstance(inner, AECAdapter):
            return True
        is_bundled = type(inner).__module__.startswith("gymnasium.envs.")
        if isinstance(inner, FirstOfBatch) or (is_bundled and config.factory is None):
            return False
        return once_per_game(config, inner, lambda: _second_player_moves(env, config), "players")


class _TurnWatch(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Notes what looks like the player to move, in a game without `info["to_play"]`."""

    def __init__(self, env: AnyEnv) -> None:
        super().__init__(env)
        self.has_to_play = False
        self.candidates: dict[tuple[str, str], Any] = {}
        """The current values, by their name and the expression that reads them."""
        self._turns: dict[tuple[str, str], list[tuple[Any, Any]]] = defaultdict(list)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        observation, info = self.env.reset(seed=seed, options=options)
        self.has_to_play = "to_play" in info
        self.candidates = self._read(observation, info)
        return observation, {"to_play": 0, **info}

    def step(self, action: Any) -> tuple[Any, Any, bool, bool, dict[str, Any]]:
        observation, _, terminated, truncated, info = self.env.step(action)
        before, self.candidates = self.candidates, self._read(observation, info)
        # A built-in opponent may be left to move at the end.
        for key in () if terminated or truncated else before.keys() & self.candidates.keys():
            self._turns[key].append((before[key], self.candidates[key]))
        # The reward is dropped because such games often return one for each player.
        return observation, 0.0, terminated, truncated, {"to_play": 0, **info}

    def changing_player(self) -> str | None:
        """Returns the expression of a value that has passed the turn on, if there is one."""
        for (name, expression), turns in sorted(self._turns.items()):
            changes = [before != after for before, after in turns]
            num_values = len({value for turn in turns for value in turn})
            alternates = len(turns) >= _ENOUGH_TURNS and all(changes) and num_values == 2
            if alternates if name in _VAGUE_NAMES else any(changes):
                return expression
        return None

    def _read(self, observation: Any, info: dict[str, Any]) -> dict[tuple[str, str], Any]:
        places = [('observation["{}"]', observation), ('info["{}"]', info)]
        places += [("self.{}", vars(layer)) for _, layer in all_layers(self.env)]
        return {
            (name, form.format(name)): np.asarray(value).item()
            for form, entries in places
            if isinstance(entries, Mapping)
            for name, value in entries.items()
            if name in _VAGUE_NAMES or _PLAYER_NAME.fullmatch(str(name))
            if np.isscalar(value) or (isinstance(value, np.ndarray) and value.size == 1)
        }


def _second_player_moves(env: AnyEnv, config: GymConfig) -> bool:
    plain = replace(config, num_players=2, interface=None, info_keys=[], max_restarts=0)
    rng = np.random.default_rng(0)
    watch = _TurnWatch(env)
    with suppress(ValueError):  # the usual checks explain the fault
        row = Row(watch, plain, 1)
        everything = np.ones(row.num_actions, np.bool_)
        _, info = row.reset(seed=0)
        for _ in range(_MAX_MOVES if watch.has_to_play or watch.candidates else 0):
            if info.get("to_play") == 1:
                return True
            action = row.actions.form.random_move(info.get(MASK, everything), rng)
            _, _, terminated, truncated, info = row.step(action)
            if terminated or truncated:
                _, info = row.reset()

    if not watch.has_to_play and (expression := watch.changing_player()):
        raise ValueError(
            f"{config.id}: {expression} changes from move to move like the player to move, but "
            'the trainer reads the player only from info["to_play"]. For a game of two, return '
            'info["to_play"] (0 or 1) from reset and step, and give the reward of the player who '
            "has just moved. For more players, write a PettingZoo environment. If one agent makes "
            'all moves, return info["to_play"]=0 from reset'
        )
    return False
