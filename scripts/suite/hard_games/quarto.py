"""Quarto, in which the opponent chooses the piece that a player must place."""

from typing import Any, NamedTuple

import gymnasium
import numpy as np
from gymnasium import spaces

from suite.hard_games.state_game import StateGame

NO_PIECE = -1
PICK = 16
"""The first action that picks a piece. Those before it place the piece in hand on a square."""
LINES = (
    *(range(4 * row, 4 * row + 4) for row in range(4)),
    *(range(column, 16, 4) for column in range(4)),
    range(0, 16, 5),
    range(3, 13, 3),
)
TRAITS = np.array(
    [*([2 * (piece >> bit & 1) - 1 for bit in range(4)] for piece in range(16)), [0] * 4], np.int8
)
"""The four bits of each piece as -1 or 1, and zeros for `NO_PIECE`."""


class State(NamedTuple):
    """A position."""

    player: int = 0
    result: int | None = None
    board: tuple[int, ...] = (NO_PIECE,) * 16
    hand: int = NO_PIECE


def share_a_trait(a: int, b: int, c: int, d: int) -> bool:
    return NO_PIECE not in (a, b, c, d) and (a & b & c & d != 0 or a | b | c | d != 15)


class Quarto(StateGame[State]):
    """A turn places the piece in hand and picks the next. A line with a common trait wins."""

    start = State()

    def __init__(self) -> None:
        self.action_space = spaces.Discrete(2 * PICK)
        self.observation_space = spaces.Dict(
            {
                "board": spaces.Box(-1, 1, (4, 4, 4), np.int8),
                "hand": spaces.Box(-1, 1, (4,), np.int8),
                "unused": spaces.Box(0, 1, (16,), np.int8),
            }
        )

    def legal(self, state: State) -> list[int]:
        """Returns the free squares, or with an empty hand the unused pieces."""
        if state.hand == NO_PIECE:
            return [PICK + piece for piece in range(16) if piece not in state.board]
        return [square for square, piece in enumerate(state.board) if piece == NO_PIECE]

    def play(self, state: State, action: int) -> State:
        """Picks or places a piece."""
        if action >= PICK:
            return State(1 - state.player, None, state.board, action - PICK)
        board = (*state.board[:action], state.hand, *state.board[action + 1 :])
        if any(share_a_trait(*(board[x] for x in line)) for line in LINES if action in line):
            return State(state.player, 1 - 2 * state.player, board)
        return State(state.player, None if NO_PIECE in board else 0, board)

    def observe(self, state: State) -> dict[str, Any]:
        """Shows the traits of the pieces on the board and in hand, and which are unused."""
        used = {*state.board, state.hand}
        return {
            "board": TRAITS[list(state.board)].reshape(4, 4, 4),
            "hand": TRAITS[state.hand].copy(),
            "unused": np.array([piece not in used for piece in range(16)], np.int8),
        }


gymnasium.register("SuiteQuarto-v0", f"{__name__}:Quarto")
