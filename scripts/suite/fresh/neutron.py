"""Neutron, by Robert Kraus (1978)."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

EMPTY, WHITE, BLACK, NEUTRON = range(4)
HOME_ROWS = (4, 0)
COMPASS = ((-1, 0), (-1, 1), (0, 1), (1, 1), (1, 0), (1, -1), (0, -1), (-1, -1))
MAX_TURNS = 100


class Neutron(gymnasium.Env):
    """A turn slides the neutron and then an own soldier, each as far as it can go.

    White's first turn moves only a soldier. A player wins when the neutron reaches their home
    row, whoever moved it, or when the opponent cannot complete a turn.

    An action is `25 * direction + 5 * row + column` of the piece that slides.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Dict(
            board=spaces.Box(0, 3, (5, 5), np.int8),
            player=spaces.Discrete(2),
            moves_neutron=spaces.Discrete(2),
        )
        self.action_space = spaces.Discrete(8 * 25)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        """Puts the soldiers on their home rows and the neutron in the centre."""
        super().reset(seed=seed)
        self.grid = [[BLACK] * 5, *([EMPTY] * 5 for _ in range(3)), [WHITE] * 5]
        self.grid[2][2] = NEUTRON
        self.turn = 0
        self.moves_neutron = False
        return self.observe()

    def step(self, action: int) -> tuple[dict[str, Any], float, bool, bool, dict[str, Any]]:
        """Slides one piece."""
        mover = self.turn % 2
        direction, square = divmod(int(action), 25)
        row, column = divmod(square, 5)
        down, right = COMPASS[direction]
        piece = self.grid[row][column]
        self.grid[row][column] = EMPTY
        while self.is_free(row + down, column + right):
            row += down
            column += right
        self.grid[row][column] = piece

        self.moves_neutron = piece != NEUTRON
        if self.moves_neutron:
            self.turn += 1
        observation, info = self.observe()

        if piece == NEUTRON and row in HOME_ROWS:
            winner = HOME_ROWS.index(row)
        elif not info["action_mask"].any():
            winner = 1 - info["to_play"]
        else:
            return observation, 0.0, self.turn >= MAX_TURNS, False, info
        return observation, 1.0 if winner == mover else -1.0, True, False, info

    def is_free(self, row: int, column: int) -> bool:
        """Returns whether a square is on the board and empty."""
        return 0 <= row < 5 and 0 <= column < 5 and self.grid[row][column] == EMPTY

    def observe(self) -> tuple[dict[str, Any], dict[str, Any]]:
        """Returns the observation and the info."""
        player = self.turn % 2
        piece = NEUTRON if self.moves_neutron else (WHITE, BLACK)[player]
        board = np.array(self.grid, np.int8)
        mask = np.zeros((8, 5, 5), bool)
        for row, column in np.argwhere(board == piece).tolist():
            mask[:, row, column] = [self.is_free(row + dr, column + dc) for dr, dc in COMPASS]
        observation = {"board": board, "player": player, "moves_neutron": int(self.moves_neutron)}
        return observation, {"to_play": player, "action_mask": mask.ravel()}


gymnasium.register("Neutron-v0", f"{__name__}:Neutron")
