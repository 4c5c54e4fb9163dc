"""The dice game Pig."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

ROLL, BANK = 0, 1


class Pig(gymnasium.Env[Any, Any]):
    """A player rolls a die again or banks the turn's points. A 1 loses them and the turn."""

    def __init__(self, goal: int = 20) -> None:
        self.goal = goal
        self.observation_space = spaces.Box(0, goal + 6, (3,), np.int16)
        self.action_space = spaces.Discrete(2)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.points = [0, 0]
        self.stake = 0
        self.player = 0
        return self._observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        if action == BANK:
            self.points[self.player] += self.stake
            self.stake = 0
        else:
            die = int(self.np_random.integers(1, 7))
            self.stake = 0 if die == 1 else self.stake + die

        has_won = self.points[self.player] + self.stake >= self.goal
        if self.stake == 0:
            self.player = 1 - self.player
        observation, info = self._observe()
        return observation, float(has_won), has_won, False, info

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        seen = [self.points[self.player], self.points[1 - self.player], self.stake]
        mask = np.array([True, self.stake > 0])
        return np.array(seen, np.int16), {"to_play": self.player, "action_mask": mask}


gymnasium.register("SuitePig-v0", f"{__name__}:Pig")
