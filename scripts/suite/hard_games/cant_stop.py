"""Can't Stop, Sid Sackson's dice game, for two players."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

HEIGHTS = np.array([3, 5, 7, 9, 11, 13, 11, 9, 7, 5, 3])
"""Of the columns for the sums 2 to 12."""
ORDERS = ((0, 1, 2, 3), (2, 3, 0, 1), (0, 2, 1, 3), (1, 3, 0, 2), (0, 3, 1, 2), (1, 2, 0, 3))
"""The ways to split four dice into a first and a second pair."""
NUM_RUNNERS = 3
COLUMNS_TO_WIN = 3


class CantStop(gymnasium.Env[Any, Any]):
    """An action is twice an index into `ORDERS`, plus 1 to stop after advancing.

    A roll that advances no runner loses the turn's progress.
    """

    def __init__(self) -> None:
        self.action_space = spaces.Discrete(2 * len(ORDERS))
        self.observation_space = spaces.Dict(
            {
                "progress": spaces.Box(0, 13, (2, 11), np.int8),
                "runners": spaces.Box(0, 13, (11,), np.int8),
                "dice": spaces.Box(1, 6, (4,), np.int8),
                "player": spaces.Discrete(2),
            }
        )

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.progress = np.zeros((2, 11), np.int8)
        self.runners = np.zeros(11, np.int8)
        self.player = 0
        self._roll()
        return self._observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        order, stops = divmod(int(action), 2)
        own = self.progress[self.player]
        for column in self._columns(order):
            if self._can_advance(column):
                self.runners[column] = max(self.runners[column], own[column]) + 1
        if stops:
            np.maximum(own, self.runners, out=own)
            self._end_turn()

        has_won = bool((own >= HEIGHTS).sum() >= COLUMNS_TO_WIN)
        if not has_won:
            self._roll()
        observation, info = self._observe()
        return observation, float(has_won), has_won, False, info

    def _columns(self, order: int) -> tuple[int, int]:
        a, b, c, d = (self.dice[index] for index in ORDERS[order])
        return a + b - 2, c + d - 2

    def _can_advance(self, column: int) -> bool:
        if self.is_closed[column] or self.runners[column] >= HEIGHTS[column]:
            return False
        return bool(self.runners[column] or np.count_nonzero(self.runners) < NUM_RUNNERS)

    def _roll(self) -> None:
        self.is_closed: Any = (self.progress >= HEIGHTS).any(axis=0)
        while True:
            self.dice: list[int] = sorted(self.np_random.integers(1, 7, 4).tolist())
            self.is_legal = [self._can_advance(self._columns(x)[0]) for x in range(len(ORDERS))]
            if any(self.is_legal):
                return
            self._end_turn()

    def _end_turn(self) -> None:
        self.runners[:] = 0
        self.player = 1 - self.player

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        observation = {
            "progress": self.progress.copy(),
            "runners": self.runners.copy(),
            "dice": np.array(self.dice, np.int8),
            "player": self.player,
        }
        return observation, {"to_play": self.player, "action_mask": np.repeat(self.is_legal, 2)}


gymnasium.register("SuiteCantStop-v0", f"{__name__}:CantStop")
