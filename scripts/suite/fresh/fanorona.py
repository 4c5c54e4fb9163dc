"""Fanorona, the traditional game of Madagascar, on the full board of 5x9 points."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

type Point = tuple[int, int]

SETUP = ("BBBBBBBBB", "BBBBBBBBB", "BWBW.BWBW", "WWWWWWWWW", "WWWWWWWWW")
POINTS = frozenset((row, column) for row in range(5) for column in range(9))
STEPS = ((-1, -1), (-1, 0), (-1, 1), (0, -1), (0, 1), (1, -1), (1, 0), (1, 1))
PAIKA, APPROACH, WITHDRAWAL = range(3)
MOVE_SHAPE = (5, 9, len(STEPS), 3)
END_TURN = 5 * 9 * len(STEPS) * 3
QUIET_MOVE_LIMIT = 50


class Fanorona(gymnasium.Env):
    """A stone captures a line of opposing stones by approaching it or by withdrawing from it.

    Capturing is compulsory. The stone may then continue to capture, but it may not return to a
    point or move in the same direction twice in a row. A player without a move loses, and 50
    consecutive moves without a capture are a draw.

    An action is a point, a direction and a kind of move, or `END_TURN`. The channels are the
    mover's stones, the opponent's, the capturing stone, its earlier points, and the points that
    have diagonal lines.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, 1, (5, 9, 5), np.uint8)
        self.action_space = spaces.Discrete(END_TURN + 1)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        """Sets up 22 stones for each side. White starts."""
        super().reset(seed=seed)
        self.stones = [{(r, c) for r, c in POINTS if SETUP[r][c] == side} for side in "WB"]
        self.side = 0
        self.path: list[Point] = []
        self.quiet_moves = 0
        return self.position()

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        """Makes one step of a turn. The turn ends by itself when no capture can follow."""
        if action != END_TURN:
            row, column, direction, kind = map(int, np.unravel_index(action, MOVE_SHAPE))
            self.move((row, column), STEPS[direction], kind)
        if action == END_TURN or not self.path or not self.legal_actions():
            self.path = []
            self.side = 1 - self.side

        observation, info = self.position()
        has_won = not info["action_mask"].any()
        is_over = has_won or self.quiet_moves >= QUIET_MOVE_LIMIT
        return observation, float(has_won), is_over, False, info

    def move(self, origin: Point, step: Point, kind: int) -> None:
        """Moves a stone and removes the stones that it captures."""
        target = (origin[0] + step[0], origin[1] + step[1])
        self.stones[self.side].remove(origin)
        self.stones[self.side].add(target)
        if kind == PAIKA:
            self.quiet_moves += 1
        else:
            self.quiet_moves = 0
            self.stones[1 - self.side].difference_update(self.victims(origin, step, kind))
            self.path = [*(self.path or [origin]), target]

    def victims(self, origin: Point, step: Point, kind: int) -> list[Point]:
        """Returns the stones that an approach or a withdrawal would capture."""
        line = []
        for distance in range(2, 9) if kind == APPROACH else range(-1, -9, -1):
            point = (origin[0] + distance * step[0], origin[1] + distance * step[1])
            if point not in self.stones[1 - self.side]:
                break
            line.append(point)
        return line

    def legal_actions(self) -> list[int]:
        """Returns the legal moves of stones, without `END_TURN`."""
        free = POINTS.difference(*self.stones, self.path)
        captures = []
        paikas = []
        for row, column in self.path[-1:] or self.stones[self.side]:
            for direction, (dr, dc) in enumerate(STEPS):
                if (row + dr, column + dc) not in free or (dr and dc and (row + column) % 2):
                    continue
                if self.path and self.path[-2] == (row - dr, column - dc):
                    continue
                base = ((row * 9 + column) * len(STEPS) + direction) * 3
                paikas.append(base + PAIKA)
                for kind in (APPROACH, WITHDRAWAL):
                    if self.victims((row, column), (dr, dc), kind):
                        captures.append(base + kind)
        return captures if captures or self.path else paikas

    def position(self) -> tuple[np.ndarray, dict[str, Any]]:
        """Returns the observation and the info."""
        board = np.zeros((5, 9, 5), np.uint8)
        groups = (
            self.stones[self.side],
            self.stones[1 - self.side],
            self.path[-1:],
            self.path[:-1],
        )
        for channel, points in enumerate(groups):
            for row, column in points:
                board[row, column, channel] = 1
        board[::2, ::2, 4] = 1
        board[1::2, 1::2, 4] = 1

        mask = np.zeros(END_TURN + 1, bool)
        mask[self.legal_actions()] = True
        mask[END_TURN] = bool(self.path)
        return board, {"to_play": self.side, "action_mask": mask}


gymnasium.register("Fanorona-v0", f"{__name__}:Fanorona")
