"""Knucklebones, the dice game of Cult of the Lamb."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces


def score(columns: list[list[int]]) -> int:
    """Adds up the dice, each multiplied by the number of equal dice in its column."""
    return sum(die * column.count(die) for column in columns for die in column)


class Knucklebones(gymnasium.Env[Any, Any]):
    """The rolled die goes into one of three columns, and destroys equal dice in the opposite one.

    The game ends when a player has nine dice, and the higher score wins. The observation lists
    the mover's nine places, the opponent's nine places and the rolled die.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.MultiDiscrete([7] * 19)
        self.action_space = spaces.Discrete(3)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.columns: list[list[list[int]]] = [[[], [], []], [[], [], []]]
        self.turn = 0
        self.die = int(self.np_random.integers(1, 7))
        return self._observation(), self._info()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        mine, theirs = self.columns[self.turn], self.columns[1 - self.turn]
        mine[action].append(self.die)
        theirs[action] = [die for die in theirs[action] if die != self.die]

        is_over = all(len(column) == 3 for column in mine)
        reward = float(np.sign(score(mine) - score(theirs))) if is_over else 0.0
        self.turn = 1 - self.turn
        self.die = int(self.np_random.integers(1, 7))
        return self._observation(), reward, is_over, False, self._info()

    def _observation(self) -> Any:
        places = []
        for column in self.columns[self.turn] + self.columns[1 - self.turn]:
            places += column + [0] * (3 - len(column))
        return np.array([*places, self.die])

    def _info(self) -> dict[str, Any]:
        mask = np.array([len(column) < 3 for column in self.columns[self.turn]], np.int8)
        return {"to_play": self.turn, "action_mask": mask}


gymnasium.register("Knucklebones-v0", f"{__name__}:Knucklebones")
