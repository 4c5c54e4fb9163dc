"""Self-play openings: the initial position, random moves, or a fork of a recent game.

Shapes: `B` games, `n` games in their opening, `A` actions. `K` is `max_fork_moves`.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.schema import SelfPlayConfig
from muzero.envs.base import TimeStep
from muzero.selfplay.exploration import Explorer
from muzero.selfplay.turn import Turn

BoolArray = npt.NDArray[np.bool_]
IntArray = npt.NDArray[np.int64]
NUM_SOURCES = 1024
"""Number of recent games kept as fork sources."""
_PREFIX = "fork_"  # prefix of the checkpoint arrays
_NOTHING = np.zeros(())


class Openings(Explorer):
    """Chooses the opening moves of `B` games, which are neither searched nor trained on.

    Random openings: with probability `opening_fraction`, a game starts with 1 to
    `max_opening_moves` random moves.

    Forks: with probability `fork_fraction`, a game replays a recent game up to one of its first `K`
    moves, plays a different random move there, and is searched from then on. This is KataGo's game
    forking (Wu, 2019), with one off-path move as in Go-Exploit (Trudeau and Bowling, 2023). The
    sources are games that started from the initial position, and forks of them. Moves that
    self-play has abandoned are thus re-evaluated in the positions that it actually reaches. A
    forced move is replayed unchanged. In stochastic environments a replayed move may be illegal;
    the opening then ends with a random move.

    No random numbers are used for disabled features.
    """

    def __init__(self, num_games: int, config: SelfPlayConfig) -> None:
        self._opening_fraction = config.opening_fraction if config.max_opening_moves > 0 else 0.0
        self._most_random = config.max_opening_moves
        self._fork_fraction = config.fork_fraction if config.max_fork_moves > 0 else 0.0
        self._most_moves = self.most_moves(config)
        self._left = np.zeros(num_games, np.int64)
        most = config.max_fork_moves if self._fork_fraction > 0 else 0
        self._forks: dict[str, npt.NDArray[Any]] = {
            "played": np.zeros((num_games, most), np.int32),  # first moves of the running games
            "script": np.zeros((num_games, most), np.int32),  # first moves of their fork sources
            "is_fork": np.zeros(num_games, np.bool_),
            "is_random": np.zeros(num_games, np.bool_),  # started with random moves
            "sources": np.zeros((NUM_SOURCES, most), np.int32),
            "lengths": np.zeros(NUM_SOURCES, np.int64),  # 0 marks an empty entry
            "count": np.zeros(1, np.int64),  # total games added to `sources`
        }

    @staticmethod
    def most_moves(config: SelfPlayConfig) -> int:
        """Return the length of the longest opening that `config` allows."""
        forked = config.max_fork_moves if config.fork_fraction > 0 else 0
        return max(config.max_opening_moves, forked)

    @property
    def running(self) -> BoolArray:
        """`[B]` mask of the games whose next move is an opening move."""
        return self._left > 0

    def begin(self, is_new: BoolArray, rng: np.random.Generator) -> None:
        """Choose openings for the games `is_new` `[B]`, which are at their initial position."""
        count, forks = int(is_new.sum()), self._forks
        self._left[is_new] = 0
        if self._most_random > 0 or self._fork_fraction > 0:
            coin = rng.random(count)
        if self._most_random > 0:
            opened = coin < self._opening_fraction
            self._left[is_new] = opened * rng.integers(1, self._most_random + 1, count)
        if self._fork_fraction == 0:
            return
        forks["is_random"][is_new] = self._left[is_new] > 0
        forks["is_fork"][is_new] = False
        num_sources = min(int(forks["count"][0]), NUM_SOURCES)
        border = self._opening_fraction + self._fork_fraction
        forked = np.flatnonzero(is_new)[(coin >= self._opening_fraction) & (coin < border)]
        if num_sources == 0 or len(forked) == 0:
            return
        source = rng.integers(num_sources, size=len(forked))
        forks["is_fork"][forked] = True
        forks["script"][forked] = forks["sources"][source]
        self._left[forked] = rng.integers(forks["lengths"][source]) + 1

    def before_search(self, turn: Turn, rng: np.random.Generator) -> None:
        """Chooses the next moves of the games that are in their opening."""
        running = self.running
        if not running.any():
            return
        allowed = turn.step.legal[running]
        if self._fork_fraction > 0:
            allowed = self._steer(allowed, turn.moves)
        turn.action[running] = np.argmax(rng.random(allowed.shape) * allowed, axis=1)
        turn.has_action[running] = True
        turn.is_sampled[running] = False
        turn.is_searched[running] = False

    def observe(self, turn: Turn, after: TimeStep) -> None:
        """Counts the moves, and keeps the first ones of finished games as sources of forks."""
        if self._fork_fraction > 0:
            played = self._forks["played"]
            noted = np.flatnonzero(turn.moves < played.shape[1])
            played[noted, turn.moves[noted]] = turn.action[noted]
            ended = after.terminated | after.truncated
            over = np.flatnonzero(ended & ~self._forks["is_random"])
            self._keep_sources(over[-NUM_SOURCES:], turn.moves + 1)
        self._left = np.maximum(self._left - 1, 0)

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Return the arrays for `restore`."""
        arrays = {"opening_left": self._left.copy()}
        if self._fork_fraction > 0:
            arrays |= {_PREFIX + name: array.copy() for name, array in self._forks.items()}
        return arrays

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restore the result of `state`.

        If it was saved without forks or with a different `max_fork_moves`, the running games are
        neither forks nor fork sources, and the list of sources starts empty.

        Raises:
            ValueError: A running opening is longer than the settings now allow.
        """
        left = arrays["opening_left"]
        longest = int((arrays["moves"] + left)[left > 0].max(initial=0))
        if longest > self._most_moves:
            raise ValueError(
                f"an opening of {longest} moves had begun, and at most {self._most_moves} are "
                "allowed now"
            )
        self._left[:] = left
        saved = {name: arrays.get(_PREFIX + name, _NOTHING) for name in self._forks}
        fits = all(saved[name].shape == array.shape for name, array in self._forks.items())
        for name, array in self._forks.items():
            array[:] = saved[name] if fits else 0
        if not fits:
            self._forks["is_random"][:] = True

    def _steer(self, legal: BoolArray, moves: IntArray) -> BoolArray:
        """Restrict `legal` `[n, A]` so that forks replay their source and then deviate from it."""
        forks, running = self._forks, np.flatnonzero(self.running)
        allowed = legal.copy()
        at = np.flatnonzero(forks["is_fork"][running])
        rows = running[at]
        repeated = forks["script"][rows, moves[rows]]
        possible = legal[at, repeated]
        repeats = possible & ((self._left[rows] > 1) | (legal[at].sum(axis=1) == 1))
        leaves = possible & ~repeats
        allowed[at[leaves], repeated[leaves]] = False
        allowed[at[repeats]] = False
        allowed[at[repeats], repeated[repeats]] = True
        self._left[rows[~possible]] = 1
        return allowed

    def _keep_sources(self, rows: npt.NDArray[np.intp], lengths: IntArray) -> None:
        """Add finished games `rows` as fork sources, replacing the oldest. `lengths` is `[B]`."""
        forks = self._forks
        slots = (int(forks["count"][0]) + np.arange(len(rows))) % NUM_SOURCES
        forks["sources"][slots] = forks["played"][rows]
        forks["lengths"][slots] = np.minimum(lengths[rows], forks["played"].shape[1])
        forks["count"][0] += len(rows)
