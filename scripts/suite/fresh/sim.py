"""Sim, the pencil game of Gustavus Simmons (1969)."""

from itertools import combinations
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

EDGES = list(combinations(range(6), 2))
TRIANGLES = [
    [EDGES.index(edge) for edge in combinations(corners, 2)]
    for corners in combinations(range(6), 3)
]


class Sim(gymnasium.Env):
    """Players colour the lines between six dots. Whoever completes a triangle of one colour loses.

    Ramsey's theorem rules out a draw. The observation holds the colour of each line (0 for none,
    1 for red and 2 for blue), and an action is the index of a line.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.MultiDiscrete([3] * len(EDGES))
        self.action_space = spaces.Discrete(len(EDGES))

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        """Erases all lines. Red starts."""
        super().reset(seed=seed)
        self.colours = [0] * len(EDGES)
        self.player = 0
        return np.array(self.colours), self.info()

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        """Colours one line."""
        colour = self.player + 1
        self.colours[action] = colour
        has_lost = any(all(self.colours[edge] == colour for edge in edges) for edges in TRIANGLES)
        self.player = 1 - self.player
        return np.array(self.colours), -1.0 if has_lost else 0.0, has_lost, False, self.info()

    def info(self) -> dict[str, Any]:
        """Returns the player to move and the uncoloured lines."""
        return {"to_play": self.player, "action_mask": np.array(self.colours) == 0}


gymnasium.register("Sim-v0", f"{__name__}:Sim")
