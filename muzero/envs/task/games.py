"""Random games, from which a board's description is derived.

Shapes: `T` moves, `F` entries of a flattened frame, `A` actions.
"""

from collections.abc import Callable
from math import prod
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, FloatArray
from muzero.envs.layout import frame_values
from muzero.envs.probe_progress import count_moves
from muzero.envs.symmetry import IndexArray

NUM_MOVES = 2_000
MAX_GAME_LENGTH = 400
MOST_VALUES = 2**24
"""Limits both for large frames, so that `Games.frames` takes about 64 MB."""
ENOUGH_PLAYS = 4
"""Times that an action is played before its effect is taken as known."""
_PURPOSE = "what moves change"


class Games(NamedTuple):
    """The moves of several games, in order. Game `g` starts from `env.reset(seed=g)`."""

    game: IndexArray
    """`[T]` the number of each move's game."""
    frames: FloatArray
    """`[T, F]` the positions before the moves, scaled as a network sees them."""
    legal: BoolArray
    """`[T, A]`."""
    players: IndexArray
    """`[T]`."""
    actions: IndexArray
    """`[T]`."""
    rewards: FloatArray
    """`[T]`."""
    terminated: BoolArray
    """`[T]`."""

    @property
    def continued(self) -> IndexArray:
        """The moves `t` whose result is the position `t + 1`."""
        return np.flatnonzero(self.game[1:] == self.game[:-1])


def value_scales(spec: EnvSpec) -> FloatArray:
    """Returns the factor with which a network reads each number of a frame, or all of them."""
    if spec.layout is None or not spec.layout.is_packed:
        return np.array([spec.observation_scale], np.float32)
    parts = spec.layout.parts
    return np.repeat([x.scale for x in parts], [x.size for x in parts]).astype(np.float32)


def flat_frame(spec: EnvSpec, frames: npt.NDArray[np.generic]) -> FloatArray:
    """Converts the frames of a batch of one game to a row of `Games.frames`."""
    values: FloatArray = frame_values(spec.layout, frames).astype(np.float32).ravel()
    return values * value_scales(spec)


def play_game(
    env: BatchedEnv, seed: int, choose: Callable[[IndexArray], int], purpose: str
) -> Games:
    """Plays one game in a batch of one. `choose` selects among the legal actions."""
    moves: list[tuple[object, ...]] = []
    now = env.reset(seed=seed)
    for _ in range(_affordable(env.spec, MAX_GAME_LENGTH)):
        position = flat_frame(env.spec, now.frame), now.legal[0], int(now.to_play[0])
        action = int(choose(np.flatnonzero(now.legal[0])))
        now = env.step(np.array([action]))
        count_moves(purpose)
        moves.append((0, *position, action, now.score[0], now.terminated[0]))
        if now.terminated[0] or now.truncated[0]:
            break
    return Games(*map(np.array, zip(*moves, strict=True)))


def play_games(env: BatchedEnv) -> Games:
    """Plays whole random games in a batch of one, with a fixed seed, up to about `NUM_MOVES`."""
    rng = np.random.default_rng(0)
    played = [play_game(env, 0, rng.choice, _PURPOSE)]
    num_moves = len(played[0].game)
    while num_moves < _affordable(env.spec, NUM_MOVES):
        played.append(play_game(env, len(played), rng.choice, _PURPOSE))
        num_moves += len(played[-1].game)
    return _joined(played)


def with_rare_actions(env: BatchedEnv, games: Games) -> Games:
    """Adds games that prefer the least played actions, until each has `ENOUGH_PLAYS`."""
    rng = np.random.default_rng(1)
    counts = np.bincount(games.actions, minlength=games.legal.shape[1])
    was_legal = np.asarray(games.legal.any(0))

    def choose(legal: IndexArray) -> int:
        was_legal[legal] = True
        action = int(
            legal[(np.minimum(counts[legal], ENOUGH_PLAYS) + rng.random(len(legal))).argmin()]
        )
        counts[action] += 1
        return action

    played = [games]
    seed = int(games.game[-1])
    most = 2 * _affordable(env.spec, NUM_MOVES)
    while (counts[was_legal] < ENOUGH_PLAYS).any() and counts.sum() < most:
        played.append(play_game(env, seed + len(played), choose, "rare moves"))
    return _joined(played)


def _affordable(spec: EnvSpec, num_moves: int) -> int:
    return max(min(num_moves, MOST_VALUES // prod(spec.frame_shape)), 1)


def _joined(parts: list[Games]) -> Games:
    firsts = np.cumsum([0, *(each.game[-1] + 1 for each in parts)])
    numbered = [x._replace(game=x.game + first) for x, first in zip(parts, firsts, strict=False)]
    return Games(*map(np.concatenate, zip(*numbered, strict=True)))
