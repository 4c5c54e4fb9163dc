"""Notices when the games of self-play stop ending."""

import logging

import numpy as np
import numpy.typing as npt

from muzero.config.environments import EnvConfig
from muzero.envs.base import EnvSpec
from muzero.selfplay.tally import Totals

logger = logging.getLogger(__name__)

OVERDUE = 5
"""A game is overdue at this multiple of the mean length of the finished ones."""
MIN_MOVES, MAX_MOVES = 200, 2_000
"""Bounds that length. A single player may learn to survive, so it always gets the upper one."""


def has_stalled(spec: EnvSpec, moves: npt.NDArray[np.int64], totals: Totals) -> bool:
    """Returns whether half of the running games, of lengths `moves` `[B]`, are overdue."""
    is_single = max(spec.num_players, spec.num_seats) == 1
    if spec.max_episode_steps is not None or (is_single and totals.games == 0):
        return False  # a single player's task may be meant to continue
    overdue: float = MAX_MOVES
    if totals.games and not is_single:
        finished = totals.env_steps + totals.opening_steps - int(moves.sum())
        overdue = min(max(OVERDUE * finished / totals.games, MIN_MOVES), MAX_MOVES)
    return bool(2 * np.count_nonzero(moves >= overdue) >= len(moves))


class StalledGamesCheck:
    """Warns once per session if self-play has stalled."""

    def __init__(self, env: EnvConfig) -> None:
        self._env = env
        self._known = 0
        self._is_done = False

    def resume(self, totals: Totals) -> None:
        """Ignores the stalls of earlier sessions."""
        self._known = totals.stalled_steps

    def update(self, totals: Totals) -> None:
        """Logs the warning if it is due."""
        if self._is_done or totals.stalled_steps == self._known:
            return
        self._is_done = True
        logger.warning(
            "%s: the games of self-play have stopped ending. After %s finished games, half of the "
            "running ones have lasted far longer than those, and there is no time limit, so "
            "training sees few results and few first moves. Give the game a rule that ends it, "
            "such as a draw by repetition, or set env.max_episode_steps=... in a new run",
            self._env.name,
            f"{totals.games:,}",
        )
