"""OpenSpiel and Gymnasium games as the plain learner sees them: positions that never change.

A `luck` in [0, 1) decides the chance events of a move, so that several moves can share them.
"""

import random
from bisect import bisect
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Any, Protocol

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces

MAX_CATEGORIES = 64
"""An integer with more values is only given to the network as a number."""
_CHANCE = -1
"""OpenSpiel's player at a chance node. At the end of a game, it is also negative."""


@dataclass(slots=True)
class Position:
    """A position of either kind of game."""

    state: Any
    """An OpenSpiel state, or a Gymnasium environment."""
    player: int
    is_over: bool
    score: float
    """Player 0's sum of rewards."""
    observation: Any = None
    mask: Any = None


class Rules(Protocol):
    """What the plain learner needs of a game."""

    def start(self, rng: random.Random) -> Position:
        """Returns the first position of a new game."""

    def moves(self, position: Position) -> list[int]:
        """Returns the legal actions."""

    def play(self, position: Position, move: int, luck: float) -> Position:
        """Returns the position after a move and its chance events."""

    def encode(self, positions: Sequence[Position]) -> npt.NDArray[np.float32]:
        """Returns the network's inputs `[positions, features]`."""


class OpenSpielRules:
    """Implements `Rules` with the observation tensor of the player to move."""

    def __init__(self, game: Any) -> None:
        from open_spiel.python.observation import make_observation

        self._game = game
        self._view = make_observation(game)

    def start(self, rng: random.Random) -> Position:
        """Returns the first position of a new game."""
        return self._settle(self._game.new_initial_state(), rng.random())

    def moves(self, position: Position) -> list[int]:
        """Returns the legal actions."""
        return list(position.state.legal_actions())

    def play(self, position: Position, move: int, luck: float) -> Position:
        """Returns the position after a move and its chance events."""
        return self._settle(position.state.child(move), luck)

    def encode(self, positions: Sequence[Position]) -> npt.NDArray[np.float32]:
        """Returns the observation tensors, each followed by the player."""
        inputs = np.empty((len(positions), len(self._view.tensor) + 1), np.float32)
        for row, position in zip(inputs, positions, strict=True):
            self._view.set_from(position.state, position.player)
            row[:-1] = self._view.tensor
            row[-1] = position.player
        return inputs

    def _settle(self, state: Any, luck: float) -> Position:
        while (player := state.current_player()) == _CHANCE:
            outcomes, probabilities = zip(*state.chance_outcomes(), strict=True)
            state.apply_action(outcomes[bisect(list(accumulate(probabilities[:-1])), luck)])
            if state.is_chance_node():
                luck = random.Random(luck).random()
        if player < 0:
            return Position(state, 0, True, state.player_return(0))
        return Position(state, player, False, 0.0)


class GymRules:
    """Implements `Rules` for an environment without wrappers, with one-hot integers.

    Its state must be in arrays, lists, dictionaries, sets and immutable values, and its chance
    must come from `np_random`. Copies are then much cheaper than with `copy.deepcopy`.
    """

    def __init__(self, env: gymnasium.Env[Any, Any]) -> None:
        self._env = env
        self._generator = np.random.default_rng(0)
        self._first_state = self._generator.bit_generator.state

        bounds = [_bounds(space) for space, _ in _parts(env.observation_space, [])]
        low, high, is_integer = map(np.concatenate, zip(*bounds, strict=True))
        is_bounded = np.isfinite(low) & np.isfinite(high) & (low < high)
        self._low = np.where(is_bounded, low, 0.0)
        self._range = np.where(is_bounded, high, 1.0) - self._low
        self._is_category = is_integer & is_bounded & (self._range < MAX_CATEGORIES)
        sizes = self._range[self._is_category].astype(int) + 1
        self._offsets = np.cumsum(sizes) - sizes
        self._num_codes = int(sizes.sum())

    def start(self, rng: random.Random) -> Position:
        """Returns the first position of a new game."""
        env = _copy_of(self._env)
        observation, info = env.reset(seed=rng.getrandbits(31))
        return Position(env, info["to_play"], False, 0.0, observation, info["action_mask"])

    def moves(self, position: Position) -> list[int]:
        """Returns the legal actions."""
        moves: list[int] = np.flatnonzero(position.mask).tolist()
        return moves

    def play(self, position: Position, move: int, luck: float) -> Position:
        """Steps a copy, whose generator does not know the original's chance events."""
        env = _copy_of(position.state)
        bits: Any = self._generator.bit_generator
        bits.state = self._first_state
        bits.advance(int(luck * 2**53))
        env.np_random = self._generator

        observation, reward, terminated, truncated, info = env.step(move)
        score = position.score + (1 - 2 * position.player) * float(reward)
        is_over = terminated or truncated
        return Position(env, info["to_play"], is_over, score, observation, info["action_mask"])

    def encode(self, positions: Sequence[Position]) -> npt.NDArray[np.float32]:
        """Returns the one-hot codes of the integers, all entries scaled, and the player."""
        parts = _parts(self._env.observation_space, [each.observation for each in positions])
        columns = [np.array(values).reshape(len(positions), -1) for _, values in parts]
        entries = np.concatenate(columns, axis=1) - self._low

        inputs = np.zeros((len(positions), self._num_codes + entries.shape[1] + 1), np.float32)
        codes = entries[:, self._is_category].astype(int) + self._offsets
        np.put_along_axis(inputs, codes, 1.0, axis=1)
        inputs[:, self._num_codes : -1] = entries / self._range
        inputs[:, -1] = [each.player for each in positions]
        return inputs


def _parts(space: Any, values: list[Any]) -> Iterator[tuple[Any, list[Any]]]:
    """Yields each innermost space, with its part of each of the `values`."""
    if isinstance(space, spaces.Dict | spaces.Tuple):
        for key, part in space.items() if isinstance(space, Mapping) else enumerate(space):
            yield from _parts(part, [value[key] for value in values])
    else:
        yield space, values


def _bounds(space: Any) -> tuple[Any, Any, Any]:
    """Returns the lowest and highest value of each entry, and whether it is an integer."""
    low: Any
    high: Any
    if isinstance(space, spaces.Discrete):
        low, high = space.start, space.start + space.n - 1
    elif isinstance(space, spaces.MultiDiscrete):
        low, high = space.start, space.start + space.nvec - 1
    elif isinstance(space, spaces.MultiBinary):
        low, high = np.zeros(space.shape), np.ones(space.shape)
    else:
        low, high = space.low, space.high
    is_integer = np.full(np.size(low), not np.issubdtype(space.dtype, np.floating))
    return np.ravel(low).astype(float), np.ravel(high).astype(float), is_integer


def _copy_of(env: gymnasium.Env[Any, Any]) -> gymnasium.Env[Any, Any]:
    twin = object.__new__(type(env))
    twin.__dict__ = _copied(vars(env))
    return twin


_MUTABLE = frozenset((np.ndarray, list, dict, set))


def _copied(value: Any) -> Any:
    if type(value) is list:
        return [_copied(x) if type(x) in _MUTABLE else x for x in value]
    if type(value) is dict:
        return {key: _copied(x) if type(x) in _MUTABLE else x for key, x in value.items()}
    return value.copy()
