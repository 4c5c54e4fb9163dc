"""Onitama by Shimpei Sato, with the 16 cards of the base game. Player 0 always begins."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

# The steps of each card, as (forward, right).
CARDS = {
    "tiger": ((2, 0), (-1, 0)),
    "dragon": ((1, -2), (1, 2), (-1, -1), (-1, 1)),
    "frog": ((0, -2), (1, -1), (-1, 1)),
    "rabbit": ((0, 2), (1, 1), (-1, -1)),
    "crab": ((0, -2), (0, 2), (1, 0)),
    "elephant": ((0, -1), (0, 1), (1, -1), (1, 1)),
    "goose": ((0, -1), (1, -1), (0, 1), (-1, 1)),
    "rooster": ((0, 1), (1, 1), (0, -1), (-1, -1)),
    "monkey": ((1, -1), (1, 1), (-1, -1), (-1, 1)),
    "mantis": ((1, -1), (1, 1), (-1, 0)),
    "horse": ((0, -1), (1, 0), (-1, 0)),
    "ox": ((0, 1), (1, 0), (-1, 0)),
    "crane": ((1, 0), (-1, -1), (-1, 1)),
    "boar": ((0, -1), (0, 1), (1, 0)),
    "eel": ((1, -1), (-1, -1), (0, 1)),
    "cobra": ((1, 1), (-1, 1), (0, -1)),
}
STUDENT, MASTER = 1, 2
TEMPLE = (0, 2)
PASS = 2 * 25 * 25
MAX_MOVES = 150


class Onitama(gymnasium.Env[Any, Any]):
    """A piece moves as one of the mover's two cards shows, which is then swapped for the spare.

    Capturing the master wins, and so does moving one's master to the opposite temple. Everything
    is seen from the mover's side. The planes show four kinds of pieces and the five cards. An
    action is `card * 625 + origin * 25 + target`, or `PASS + card` if no piece can move.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0.0, 1.0, (9, 5, 5), np.float32)
        self.action_space = spaces.Discrete(PASS + 2)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.board = np.zeros((5, 5), np.int8)
        self.board[4] = [STUDENT, STUDENT, MASTER, STUDENT, STUDENT]
        self.board[0] = -self.board[4]
        # The mover's two cards, the opponent's two cards and the spare.
        self.cards: list[str] = self.np_random.choice(list(CARDS), 5, replace=False).tolist()
        self.moves = 0
        return self.planes(), self.info()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        has_won = False
        if action >= PASS:
            card = action - PASS
        else:
            card, squares = divmod(action, 625)
            origin, target = divmod(squares // 25, 5), divmod(squares % 25, 5)
            enters_temple = self.board[origin] == MASTER and target == TEMPLE
            has_won = bool(enters_temple or self.board[target] == -MASTER)
            self.board[target] = self.board[origin]
            self.board[origin] = 0

        self.cards[card], self.cards[4] = self.cards[4], self.cards[card]
        self.cards = self.cards[2:4] + self.cards[:2] + self.cards[4:]
        self.board = -self.board[::-1, ::-1]
        self.moves += 1
        is_truncated = not has_won and self.moves >= MAX_MOVES
        return self.planes(), float(has_won), has_won, is_truncated, self.info()

    def planes(self) -> Any:
        """Returns the observation."""
        planes = np.zeros((9, 5, 5), np.float32)
        for plane, piece in enumerate((STUDENT, MASTER, -STUDENT, -MASTER)):
            planes[plane] = self.board == piece
        for plane, card in enumerate(self.cards, start=4):
            for forward, right in CARDS[card]:
                planes[plane, 2 - forward, 2 + right] = 1
        return planes

    def info(self) -> dict[str, Any]:
        """Returns the player to move and the legal actions."""
        mask = np.zeros(PASS + 2, bool)
        for row, column in np.argwhere(self.board > 0).tolist():
            for card in (0, 1):
                for forward, right in CARDS[self.cards[card]]:
                    y, x = row - forward, column + right
                    if 0 <= y < 5 and 0 <= x < 5 and self.board[y, x] <= 0:
                        mask[card * 625 + (row * 5 + column) * 25 + y * 5 + x] = True
        mask[PASS:] = not mask.any()
        return {"to_play": self.moves % 2, "action_mask": mask}


gymnasium.register("Onitama-v0", f"{__name__}:Onitama")
