"""A single round of Kamisado, by Peter Burley."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

ORANGE, BLUE, PURPLE, PINK, YELLOW, RED, GREEN, BROWN = range(8)
# The board looks the same from both sides.
SQUARES = (
    (ORANGE, BLUE, PURPLE, PINK, YELLOW, RED, GREEN, BROWN),
    (RED, ORANGE, PINK, GREEN, BLUE, YELLOW, BROWN, PURPLE),
    (GREEN, PINK, ORANGE, RED, PURPLE, BROWN, YELLOW, BLUE),
    (PINK, PURPLE, BLUE, ORANGE, BROWN, GREEN, RED, YELLOW),
    (YELLOW, RED, GREEN, BROWN, ORANGE, BLUE, PURPLE, PINK),
    (BLUE, YELLOW, BROWN, PURPLE, RED, ORANGE, PINK, GREEN),
    (PURPLE, BROWN, YELLOW, BLUE, GREEN, PINK, ORANGE, RED),
    (BROWN, GREEN, RED, YELLOW, PINK, PURPLE, BLUE, ORANGE),
)
PASS = 8 * 3 * 7


def encode(colour: int, sideways: int, distance: int) -> int:
    """Returns the action for a tower's move to the left (-1), straight (0) or to the right (1)."""
    return colour * 21 + (sideways + 1) * 7 + distance - 1


class Kamisado(gymnasium.Env):
    """Towers slide forward. The colour on which one lands is the tower that must move next.

    The far row wins. A blocked tower passes, which counts as landing on its square again, and
    whoever causes an endless sequence of passes loses.

    Each player sees the board from their own side and moves towards row 0. The planes are the
    eight own towers, the eight opposing towers, and the towers that the player may move.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, 1, (17, 8, 8), np.float32)
        self.action_space = spaces.Discrete(PASS + 1)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        """Puts each tower on its colour. The first move may use any tower."""
        super().reset(seed=seed)
        # Squares by player and colour, each in the coordinates of the tower's owner.
        self.towers = [[(7, 7 - colour) for colour in range(8)] for _ in range(2)]
        self.required: int | None = None
        self.current = 0
        return self._view()

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        """Moves a tower or passes."""
        own = self.towers[self.current]
        if action == PASS:
            assert self.required is not None
            row, column = own[self.required]
        else:
            colour, move = divmod(int(action), 21)
            sideways = move // 7 - 1
            distance = move % 7 + 1
            row = own[colour][0] - distance
            column = own[colour][1] + sideways * distance
            own[colour] = (row, column)

        self.required = SQUARES[row][column]
        self.current = 1 - self.current
        reward = 0.0
        if row == 0:
            reward = 1.0
        elif self._is_deadlock(self.current, self.required):
            reward = -1.0
        observation, info = self._view()
        return observation, reward, reward != 0, False, info

    def _moves(self, player: int, colour: int) -> list[int]:
        occupied = {*self.towers[player], *((7 - r, 7 - c) for r, c in self.towers[1 - player])}
        row, column = self.towers[player][colour]
        moves = []
        for sideways in (-1, 0, 1):
            for distance in range(1, row + 1):
                target = (row - distance, column + sideways * distance)
                if target in occupied or not 0 <= target[1] < 8:
                    break
                moves.append(encode(colour, sideways, distance))
        return moves

    def _is_deadlock(self, player: int, colour: int) -> bool:
        blocked = set()
        while (player, colour) not in blocked:
            if self._moves(player, colour):
                return False
            blocked.add((player, colour))
            row, column = self.towers[player][colour]
            colour = SQUARES[row][column]
            player = 1 - player
        return True

    def _view(self) -> tuple[np.ndarray, dict[str, Any]]:
        planes = np.zeros((17, 8, 8), np.float32)
        moves = []
        for colour, (row, column) in enumerate(self.towers[self.current]):
            planes[colour, row, column] = 1
            if self.required in (None, colour):
                planes[16, row, column] = 1
                moves += self._moves(self.current, colour)
        for colour, (row, column) in enumerate(self.towers[1 - self.current]):
            planes[8 + colour, 7 - row, 7 - column] = 1

        mask = np.zeros(PASS + 1, np.int8)
        mask[moves or [PASS]] = 1
        return planes, {"to_play": self.current, "action_mask": mask}


gymnasium.register("Kamisado-v0", f"{__name__}:Kamisado")
