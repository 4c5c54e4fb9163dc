"""Random games, from which a board's description is derived.

Shapes: `T` moves, `F` entries of a flattened frame, `A` actions.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BatchedEnv, BoolArray, FloatArray
from muzero.envs.probe_progress import count_moves
from muzero.envs.symmetry import IndexArray

NUM_MOVES = 2_000
MAX_GAME_LENGTH = 400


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


def flat_frame(env: BatchedEnv, frames: npt.NDArray[np.generic]) -> FloatArray:
    """Converts the frames of a batch of one game to a row of `Games.frames`."""
    return frames.astype(np.float32).ravel() * np.float32(env.spec.observation_scale)


def play_games(env: BatchedEnv) -> Games:
    """Plays whole random games in a batch of one, with a fixed seed, up to about `NUM_MOVES`."""
    rng, game = np.random.default_rng(0), 0
    moves: list[tuple[object, ...]] = []
    while len(moves) < NUM_MOVES:
        now = env.reset(seed=game)
        for _ in range(MAX_GAME_LENGTH):
            position = flat_frame(env, now.frame), now.legal[0], int(now.to_play[0])
            action = int(rng.choice(np.flatnonzero(now.legal[0])))
            now = env.step(np.array([action]))
            count_moves("what moves change")
            moves.append((game, *position, action, now.score[0], now.terminated[0]))
            if now.terminated[0] or now.truncated[0]:
                break
        game += 1
    return Games(*map(np.array, zip(*moves, strict=True)))
