"""Brandubh, the Irish tafl game on 7x7 squares. A game of 100 moves is a draw."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

Square = tuple[int, int]

SETUP = ("...A...", "...A...", "...D...", "AADKDAA", "...D...", "...A...", "...A...")
SIDE = {"A": 0, "D": 1, "K": 1}
THRONE = (3, 3)
CORNERS = ((0, 0), (0, 6), (6, 0), (6, 6))
STEPS = ((-1, 0), (1, 0), (0, -1), (0, 1))
# An action is a row, a column, a direction and a distance.
ACTION_SHAPE = (7, 7, 4, 6)
MAX_MOVES = 100


def shifted(square: Square, step: Square, distance: int = 1) -> Square:
    return square[0] + distance * step[0], square[1] + distance * step[1]


class Brandubh(gymnasium.Env[Any, Any]):
    """Eight attackers try to capture a king, who tries to reach a corner with four defenders.

    Pieces move like rooks, and capture by enclosing an enemy from two opposite sides. The corners
    and the empty throne count as enemies. Only the king may enter a corner, and no piece may stop
    on the throne. On or next to the throne, the king must be enclosed from all sides. A player
    without a move loses.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Dict(
            {"board": spaces.MultiBinary((7, 7, 3)), "turn": spaces.Discrete(2)}
        )
        self.action_space = spaces.Discrete(int(np.prod(ACTION_SHAPE)))

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.pieces = {
            (row, column): piece
            for row, line in enumerate(SETUP)
            for column, piece in enumerate(line)
            if piece != "."
        }
        self.turn = 0
        self.num_moves = 0
        return self.observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        row, column, direction, distance = map(int, np.unravel_index(action, ACTION_SHAPE))
        target = shifted((row, column), STEPS[direction], distance + 1)
        self.pieces[target] = self.pieces.pop((row, column))
        for step in STEPS:
            if self.is_captured(shifted(target, step), step):
                del self.pieces[shifted(target, step)]

        self.turn = 1 - self.turn
        self.num_moves += 1
        observation, info = self.observe()
        has_won = (
            target in CORNERS or "K" not in self.pieces.values() or not info["action_mask"].any()
        )
        return observation, float(has_won), has_won or self.num_moves >= MAX_MOVES, False, info

    def is_captured(self, square: Square, step: Square) -> bool:
        """Returns whether a move next to this square, in this direction, captures its piece."""
        if square not in self.pieces or SIDE[self.pieces[square]] == self.turn:
            return False
        neighbours = [shifted(square, side) for side in STEPS]
        if self.pieces[square] == "K" and THRONE in (square, *neighbours):
            return all(map(self.helps_capture, neighbours))
        return self.helps_capture(shifted(square, step))

    def helps_capture(self, square: Square) -> bool:
        """Returns whether a square is hostile to the mover's opponent."""
        if square in self.pieces:
            return SIDE[self.pieces[square]] == self.turn
        return square == THRONE or square in CORNERS

    def legal_moves(self) -> Any:
        """Returns the action mask."""
        mask = np.zeros(ACTION_SHAPE, bool)
        for square, piece in self.pieces.items():
            if SIDE[piece] != self.turn:
                continue
            for direction, step in enumerate(STEPS):
                for distance in range(6):
                    target = shifted(square, step, distance + 1)
                    if target in self.pieces or min(target) < 0 or max(target) > 6:
                        break
                    if target != THRONE and (piece == "K" or target not in CORNERS):
                        mask[square][direction, distance] = True
        return mask.ravel()

    def observe(self) -> tuple[Any, dict[str, Any]]:
        """Returns the observation and the info."""
        board = np.zeros((7, 7, 3), np.int8)
        for square, piece in self.pieces.items():
            board[square]["ADK".index(piece)] = 1
        info = {"to_play": self.turn, "action_mask": self.legal_moves()}
        return {"board": board, "turn": self.turn}, info


gymnasium.register("Brandubh-v0", f"{__name__}:Brandubh")
