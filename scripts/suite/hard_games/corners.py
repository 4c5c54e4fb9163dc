"""Corners, a small game in the style of Blokus. A set of squares is an integer with 49 bits."""

from collections.abc import Iterator, Sequence
from itertools import product
from typing import Any, NamedTuple

import gymnasium
import numpy as np
from gymnasium import spaces

from suite.hard_games.state_game import StateGame

Squares = Sequence[Sequence[int]]

SIZE = 7
SHAPES = (
    [[1]],
    [[1, 1]],
    [[1, 1, 1]],
    [[1, 1], [1, 0]],
    [[1, 1], [1, 1]],
    [[1, 1, 1], [0, 1, 0]],
    [[1, 1, 1, 1]],
    [[1, 1, 0], [0, 1, 1]],
)
FIRST_SQUARES = (1, 1 << SIZE**2 - 1)
"""The corner that each player's first piece must cover."""


def _placements() -> Iterator[tuple[int, Squares]]:
    """Yields each piece with its squares, in every orientation and position."""
    for piece, shape in enumerate(SHAPES):
        turned = (np.rot90(shape[::flip], turns) for turns in range(4) for flip in (1, -1))
        for form in sorted({tuple(map(tuple, np.argwhere(each).tolist())) for each in turned}):
            for top, left in np.ndindex(*(SIZE - np.max(form, axis=0))):
                yield piece, [(top + row, left + column) for row, column in form]


def _reached(steps: Squares) -> Any:
    """Returns for each action the squares that these steps reach from its piece."""

    def bits(squares: Squares) -> int:
        moved = {(y + down, x + right) for (y, x), (down, right) in product(squares, steps)}
        return sum(1 << SIZE * y + x for y, x in moved if 0 <= y < SIZE and 0 <= x < SIZE)

    return np.array([bits(squares) for _, squares in PLACEMENTS], np.int64)


PLACEMENTS = list(_placements())
PIECE = np.array([1 << piece for piece, _ in PLACEMENTS])
COVERED = _reached([(0, 0)])
EDGES = _reached([(0, 1), (1, 0), (0, -1), (-1, 0)])
CORNERS = _reached([(1, 1), (1, -1), (-1, 1), (-1, -1)])


class State(NamedTuple):
    """A position, with each player's covered squares and remaining pieces as bits."""

    player: int = 0
    result: int | None = None
    covered: tuple[int, ...] = (0, 0)
    left: tuple[int, ...] = (2 ** len(SHAPES) - 1,) * 2


class Corners(StateGame[State]):
    """A piece must touch its own colour, but only at corners. More covered squares win."""

    start = State()

    def __init__(self) -> None:
        self.action_space = spaces.Discrete(len(PLACEMENTS))
        self.observation_space = spaces.Dict(
            {
                "board": spaces.Box(-1, 1, (SIZE, SIZE), np.int8),
                "left": spaces.Box(0, 1, (2, len(SHAPES)), np.int8),
            }
        )

    def legal(self, state: State) -> Any:
        """Returns the placements that the player to move may choose."""
        own = state.covered[state.player]
        touches = CORNERS & own if own else COVERED & FIRST_SQUARES[state.player]
        conflicts = COVERED & sum(state.covered) | EDGES & own
        is_left = PIECE & state.left[state.player] != 0
        return np.flatnonzero(is_left & (touches != 0) & (conflicts == 0))

    def play(self, state: State, action: int) -> State:
        """Places a piece. A player who cannot move is skipped."""
        covered = list(state.covered)
        covered[state.player] |= int(COVERED[action])
        left = list(state.left)
        left[state.player] ^= int(PIECE[action])

        for player in (1 - state.player, state.player):
            following = State(player, None, tuple(covered), tuple(left))
            if len(self.legal(following)):
                return following
        lead = covered[0].bit_count() - covered[1].bit_count()
        return following._replace(player=1 - state.player, result=int(np.sign(lead)))

    def observe(self, state: State) -> dict[str, Any]:
        """Shows the board and the remaining pieces, from the mover's point of view."""
        order = [state.player, 1 - state.player]
        own, other = np.array(state.covered)[order, None] >> np.arange(SIZE**2) & 1
        left = np.array(state.left)[order, None] >> np.arange(len(SHAPES)) & 1
        board = (own - other).reshape(SIZE, SIZE)
        return {"board": board.astype(np.int8), "left": left.astype(np.int8)}


gymnasium.register("SuiteCorners-v0", f"{__name__}:Corners")
