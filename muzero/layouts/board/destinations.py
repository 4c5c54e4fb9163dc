"""Finds the second square of moves that lead from one square to another.

Shapes: `T` moves, `A` actions, `N = H W` squares.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from muzero.envs.symmetry import IndexArray
from muzero.layouts.board.action_layouts import Moves

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

MIN_AGREEMENT = 0.9
"""Fraction of an option's moves that must change the square at one offset. Some captures leave
their destination as it was.
"""
MIN_COVERAGE = 0.5
"""Fraction of all moves that must have a destination. With fewer, the offsets are coincidences."""


def find_destinations(board: Board, moves: Moves) -> IndexArray | None:
    """Returns `Board.destinations`, given the squares that moves changed in the mover's view.

    An option's destination is the furthest offset that nearly all of its moves change, so a jump
    leads to where it lands, and not to the piece that it captures.
    """
    if board.squares.shape[2] > 1 or board.pieces is not None or board.num_square_options == 1:
        return None
    size = board.num_cells
    origins = board.squares[..., 0]
    places = np.stack(np.divmod(np.arange(size + 1), board.width), 1)
    played = origins[moves.players, moves.actions]
    options = board.options[moves.players, moves.actions]

    destinations = np.full_like(origins, size)
    for option in np.unique(options[played < size]):
        own = np.flatnonzero(options == option)
        move, square = np.nonzero(moves.changed[own])
        seen = places[square] - places[played[own[move]]]
        offsets, counts = np.unique(seen, axis=0, return_counts=True)
        lengths = np.abs(offsets).sum(1) * (counts >= MIN_AGREEMENT * len(own))
        if not lengths.any():
            continue
        has_option = board.options == option
        row, column = (places[origins[has_option]] + offsets[lengths.argmax()]).T
        is_inside = (row >= 0) & (row < board.height) & (column >= 0) & (column < board.width)
        destinations[has_option] = np.where(is_inside, row * board.width + column, size)
    coverage = (destinations[moves.players, moves.actions] < size).mean()
    return destinations if coverage >= MIN_COVERAGE else None
