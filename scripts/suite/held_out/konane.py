"""Konane, or Hawaiian checkers, on 6x6 squares with two central stones already removed."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

SIZE = 6
EMPTY, BLACK, WHITE = 0, 1, 2

# An action is an index into this list, which holds the squares that each possible jump touches.
JUMPS = [
    [(row + step * down) * SIZE + column + step * right for step in range(length + 1)]
    for row in range(SIZE)
    for column in range(SIZE)
    for down, right in ((-1, 0), (0, 1), (1, 0), (0, -1))
    for length in range(2, SIZE, 2)
    if 0 <= row + length * down < SIZE and 0 <= column + length * right < SIZE
]


class Konane(gymnasium.Env[Any, Any]):
    """Every move captures by jumping once or more in a straight line. The last move wins."""

    def __init__(self) -> None:
        self.observation_space = spaces.Box(EMPTY, WHITE, (SIZE, SIZE), np.int32)
        self.action_space = spaces.Discrete(len(JUMPS))

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.squares = [BLACK + sum(divmod(square, SIZE)) % 2 for square in range(SIZE * SIZE)]
        self.squares[14] = self.squares[15] = EMPTY
        self.mover, self.waiter = BLACK, WHITE
        return self.position()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        path = JUMPS[action]
        for square in path:
            self.squares[square] = EMPTY
        self.squares[path[-1]] = self.mover
        self.mover, self.waiter = self.waiter, self.mover

        board, info = self.position()
        has_won = not any(info["action_mask"])
        return board, int(has_won), has_won, False, info

    def can_jump(self, path: list[int]) -> bool:
        """Returns whether the mover can jump along these squares."""
        return (
            self.squares[path[0]] == self.mover
            and all(self.squares[square] == self.waiter for square in path[1::2])
            and all(self.squares[square] == EMPTY for square in path[2::2])
        )

    def position(self) -> tuple[Any, dict[str, Any]]:
        """Returns the board and the info."""
        board = np.array(self.squares, np.int32).reshape(SIZE, SIZE)
        mask = [self.can_jump(path) for path in JUMPS]
        return board, {"to_play": self.mover - BLACK, "action_mask": mask}


gymnasium.register("Konane-v0", f"{__name__}:Konane")
