"""Finds the pieces that won a game: a line of pieces, or a chain across a Hex board."""

from collections import deque
from typing import Any

from muzero.envs.display import Board

_DIRECTIONS = ((0, 1), (1, 0), (1, 1), (1, -1))
_NEIGHBOURS = ((0, 1), (0, -1), (1, 0), (-1, 0), (1, -1), (-1, 1))  # of a hexagon
_IN_A_ROW = {"connect_four": "x_in_row", "mnk": "k", "gomoku": "connect"}


def winning_cells(game: Any, board: Board, winner: int, last: int) -> list[int]:
    """Return the winning cells of the final `board`; empty for games won in other ways.

    Args:
        game: A `pyspiel.Game`.
        board: The final position.
        winner: The winning player.
        last: The cell of the last move.
    """
    name, parameters = game.get_type().short_name, game.get_parameters()
    own = {
        divmod(number, board.columns)
        for number, cell in enumerate(board.cells)
        if cell is not None and cell.player == winner
    }
    if name == "hex":
        found = _chain(own, board, winner)
    elif name in _IN_A_ROW or name == "tic_tac_toe":
        length = int(parameters[_IN_A_ROW[name]]) if name in _IN_A_ROW else 3
        found = _runs(own, divmod(last, board.columns), length)
    else:
        found = set()
    return sorted(row * board.columns + column for row, column in found)


def _runs(own: set[tuple[int, int]], last: tuple[int, int], length: int) -> set[tuple[int, int]]:
    """Return all runs of at least `length` through `last`; one move can complete several."""
    found: set[tuple[int, int]] = set()
    for down, right in _DIRECTIONS:
        run = {last}
        for sign in (1, -1):
            row, column = last
            while (row := row + sign * down, column := column + sign * right) in own:
                run.add((row, column))
        if len(run) >= length:
            found |= run
    return found


def _chain(own: set[tuple[int, int]], board: Board, winner: int) -> set[tuple[int, int]]:
    """Return a shortest winning chain: top to bottom for player 0, left to right for player 1."""
    last = (board.columns if winner else board.rows) - 1
    parents: dict[tuple[int, int], tuple[int, int] | None] = {
        cell: None for cell in sorted(own) if cell[winner] == 0
    }
    queue = deque(parents)
    while queue:
        cell = queue.popleft()
        if cell[winner] == last:
            chain = {cell}
            while (before := parents[cell]) is not None:
                cell = before
                chain.add(cell)
            return chain
        for down, right in _NEIGHBOURS:
            neighbour = cell[0] + down, cell[1] + right
            if neighbour in own and neighbour not in parents:
                parents[neighbour] = cell
                queue.append(neighbour)
    return set()
