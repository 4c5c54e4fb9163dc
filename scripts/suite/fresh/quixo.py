"""Quixo, by Thierry Chapeau."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

MAX_MOVES = 150

# Each move is the row and column of a border cube, then those at which it is pushed back in.
MOVES = [
    (row, column, *end)
    for row in range(5)
    for column in range(5)
    if row in (0, 4) or column in (0, 4)
    for end in ((0, column), (4, column), (row, 0), (row, 4))
    if end != (row, column)
]
TAKEN_ROWS = np.array([move[0] for move in MOVES])
TAKEN_COLUMNS = np.array([move[1] for move in MOVES])


class Quixo(gymnasium.Env):
    """Take a blank or own cube from the border, and push it back in with your symbol on top.

    Five in a line win, but a move that completes a line for the opponent always loses. The board
    is kept from the mover's point of view: 1 is an own cube, and -1 an opposing one.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(-1.0, 1.0, (5, 5), np.float32)
        self.action_space = spaces.Discrete(len(MOVES))

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        """Turns all cubes to their blank side."""
        super().reset(seed=seed)
        self.cubes = np.zeros((5, 5), np.float32)
        self.moves_made = 0
        return self.cubes.copy(), self._info()

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        """Takes a cube and slides its row or column. The move limit truncates the game."""
        row, column, end_row, end_column = MOVES[action]
        if row == end_row:
            line, taken, inserted = self.cubes[row], column, end_column
        else:
            line, taken, inserted = self.cubes[:, column], row, end_row
        shifted = line.tolist()
        del shifted[taken]
        shifted.insert(inserted, 1)
        line[:] = shifted

        sums = [*self.cubes.sum(0), *self.cubes.sum(1), self.cubes.trace()]
        sums.append(self.cubes[::-1].trace())
        reward = -1.0 if -5 in sums else float(5 in sums)

        self.cubes = 0 - self.cubes
        self.moves_made += 1
        terminated = reward != 0
        truncated = not terminated and self.moves_made >= MAX_MOVES
        return self.cubes.copy(), reward, terminated, truncated, self._info()

    def _info(self) -> dict[str, Any]:
        mask = self.cubes[TAKEN_ROWS, TAKEN_COLUMNS] >= 0
        return {"to_play": self.moves_made % 2, "action_mask": mask}


gymnasium.register("Quixo-v0", f"{__name__}:Quixo")
