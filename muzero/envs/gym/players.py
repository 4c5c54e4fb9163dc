"""Recognizes a two-player game without `env.num_players=2`."""

from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from typing import Any
from weakref import WeakKeyDictionary

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.gym.adapter import Row
from muzero.envs.gym.creation import make_gym
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.pettingzoo import AECAdapter
from muzero.envs.gym.simulator import FirstOfBatch
from muzero.envs.gym.wrappers import AnyEnv

_MAX_MOVES = 200
"""A game whose second player has not moved by then counts as having one."""
_KNOWN: WeakKeyDictionary[type, dict[str, bool]] = WeakKeyDictionary()
"""By the game's class, so that a notebook's new definition is tested again."""


def once_per_game(config: GymConfig, inner: Any, test: Callable[[], bool], *name: object) -> bool:
    """Returns the result of the test with this name, which plays the unwrapped game `inner`."""
    arguments = config.kwargs, getattr(getattr(inner, "spec", None), "kwargs", None)
    key = repr((config.id, config.factory, arguments, name))
    known = _KNOWN.setdefault(type(inner), {})
    if key not in known:
        known[key] = test()
    return known[key]


def shows_two_players(config: GymConfig) -> bool:
    """Returns whether it is a PettingZoo game, or `info["to_play"]` is 1 in random play."""
    with closing(make_gym(config)) as env:
        inner = env.unwrapped
        if isinstance(inner, AECAdapter):
            return True
        is_bundled = type(inner).__module__.startswith("gymnasium.envs.")
        if isinstance(inner, FirstOfBatch) or (is_bundled and config.factory is None):
            return False
        return once_per_game(config, inner, lambda: _second_player_moves(env, config), "players")


def _second_player_moves(env: AnyEnv, config: GymConfig) -> bool:
    plain = replace(config, num_players=2, interface=None, info_keys=[], max_restarts=0)
    rng = np.random.default_rng(0)
    try:
        row = Row(env, plain, 1)
        everything = np.ones(row.num_actions, np.bool_)
        _, info = row.reset(seed=0)
        for _ in range(_MAX_MOVES):
            if info.get("to_play") == 1:
                return True
            action = row.actions.form.random_move(info.get(MASK, everything), rng)
            _, _, terminated, truncated, info = row.step(action)
            if terminated or truncated:
                _, info = row.reset()
    except ValueError:  # `to_play` is missing, or there is a fault that the usual checks explain
        return False
    return False
