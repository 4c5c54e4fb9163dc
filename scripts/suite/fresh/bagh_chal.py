"""Bagh-Chal, the Nepalese game of tigers and goats."""

from typing import Any, NamedTuple

import gymnasium
import numpy as np
from gymnasium import spaces

VACANT, GOAT, TIGER = range(3)
MOVE_LIMIT = 200


class Move(NamedTuple):
    """A placement (no source), a step, or a jump over a goat. Points are numbered 0 to 24."""

    source: int | None
    target: int
    over: int | None = None


def all_moves() -> list[Move]:
    """Lists the placements, then the steps, then the jumps."""
    moves = [Move(None, point) for point in range(25)]
    for length in (1, 2):
        for point in range(25):
            y, x = divmod(point, 5)
            lines = [(0, 1), (1, 0), (0, -1), (-1, 0)]
            if point % 2 == 0:
                lines += [(1, 1), (1, -1), (-1, 1), (-1, -1)]
            for dy, dx in lines:
                if 0 <= y + length * dy < 5 and 0 <= x + length * dx < 5:
                    offset = 5 * dy + dx
                    over = point + offset if length == 2 else None
                    moves.append(Move(point, point + length * offset, over))
    return moves


MOVES = all_moves()


class BaghChal(gymnasium.Env):
    """Twenty goats (player 0) try to trap four tigers (player 1), which capture by jumping.

    Goats move only after all have been placed. Five captures win for the tigers, and a side
    without a move loses. A move limit, which is a draw, replaces the ban on repeating positions.

    The observation is the 25 points, the goats in hand, the captured goats and the side to move.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.MultiDiscrete([3] * 25 + [21, 6, 2])
        self.action_space = spaces.Discrete(len(MOVES))

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        """Puts the tigers in the corners."""
        super().reset(seed=seed)
        self.points = [TIGER if point in (0, 4, 20, 24) else VACANT for point in range(25)]
        self.in_hand = 20
        self.captured = 0
        self.ply = 0
        return self.get_observation(), self.get_info()

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        """Places or moves a piece."""
        move = MOVES[action]
        if move.source is None:
            self.in_hand -= 1
        else:
            self.points[move.source] = VACANT
        self.points[move.target] = TIGER if self.ply % 2 else GOAT
        if move.over is not None:
            self.points[move.over] = VACANT
            self.captured += 1
        self.ply += 1

        info = self.get_info()
        has_won = self.captured == 5 or not info["action_mask"].any()
        is_truncated = not has_won and self.ply >= MOVE_LIMIT
        return self.get_observation(), float(has_won), has_won, is_truncated, info

    def is_allowed(self, move: Move) -> bool:
        """Returns whether the side to move may make a move."""
        if self.points[move.target] != VACANT:
            return False
        animal = TIGER if self.ply % 2 else GOAT
        if animal == GOAT and self.in_hand:
            return move.source is None
        if move.source is None or self.points[move.source] != animal:
            return False
        return move.over is None or (animal == TIGER and self.points[move.over] == GOAT)

    def get_observation(self) -> np.ndarray:
        """Returns the points, followed by the counters."""
        return np.array([*self.points, self.in_hand, self.captured, self.ply % 2])

    def get_info(self) -> dict[str, Any]:
        """Returns the side to move and its legal moves."""
        mask = np.array([self.is_allowed(move) for move in MOVES])
        return {"to_play": self.ply % 2, "action_mask": mask}


gymnasium.register("BaghChal-v0", f"{__name__}:BaghChal")
