"""Yavalath, which Cameron Browne's program Ludi invented, without the swap rule."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

# Axial coordinates of a hexagon with five cells on each side.
CELLS = [(q, r) for r in range(-4, 5) for q in range(-4, 5) if abs(q + r) <= 4]
INDEX = {cell: index for index, cell in enumerate(CELLS)}
AXES = ((1, 0), (0, 1), (1, -1))


class Yavalath(gymnasium.Env[Any, Any]):
    """Four stones in a row win, but three in a row without a four lose."""

    def __init__(self) -> None:
        self.observation_space = spaces.Box(-1, 1, (len(CELLS),), np.int8)
        self.action_space = spaces.Discrete(len(CELLS))

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.stones = np.zeros(len(CELLS), np.int8)
        self.colour = 1
        return self.stones.copy(), self.info()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        self.stones[action] = self.colour
        longest = max(
            1 + self.count(action, dq, dr) + self.count(action, -dq, -dr) for dq, dr in AXES
        )
        reward = 1.0 if longest >= 4 else -1.0 if longest == 3 else 0.0
        self.colour = -self.colour
        is_over = longest >= 3 or bool(self.stones.all())
        return self.stones.copy(), reward, is_over, False, self.info()

    def count(self, cell: int, dq: int, dr: int) -> int:
        """Counts the mover's stones that follow a cell in one direction."""
        q, r = CELLS[cell]
        neighbour = INDEX.get((q + dq, r + dr))
        if neighbour is None or self.stones[neighbour] != self.colour:
            return 0
        return 1 + self.count(neighbour, dq, dr)

    def info(self) -> dict[str, Any]:
        """Returns the player to move and the legal actions."""
        return {"to_play": 0 if self.colour == 1 else 1, "action_mask": self.stones == 0}


gymnasium.register("Yavalath-v0", f"{__name__}:Yavalath")
