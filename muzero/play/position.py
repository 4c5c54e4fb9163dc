"""Positions and moves of a game in progress."""

from collections.abc import Sequence
from dataclasses import dataclass

from muzero.envs.open_spiel.games.display import Board, BoardReader
from muzero.envs.states import State
from muzero.play.analysis import Analysis


@dataclass(frozen=True, slots=True)
class Move:
    """A legal move."""

    action: int
    name: str
    """OpenSpiel's name for the move."""
    label: str
    """Name in the coordinates of the displayed board, from `move_label`."""
    cells: list[int]
    """Board cells that the user clicks to play it, such as origin and destination."""


@dataclass(frozen=True, slots=True)
class MadeMove(Move):
    """A move that was played."""

    player: int
    reward: float
    """Reward from the perspective of the player who moved."""
    is_agents: bool


@dataclass(slots=True)
class Position:
    """A position of the game, after any chance events."""

    state: State
    board: Board
    to_play: int
    """Player to move; negative if the game is over."""
    analysis: Analysis | None = None
    network_value: float | None = None
    """Network value for the player to move; None if not computed or if the game is over."""

    @property
    def is_over(self) -> bool:
        """Whether the game has ended here."""
        return self.to_play < 0


def move_label(reader: BoardReader, board: Board, name: str, cells: Sequence[int]) -> str:
    """Return a move's column or cell in the coordinates that the page displays.

    Args:
        reader: Board reader of the game.
        board: The position before the move.
        name: OpenSpiel's name for the move, which is used if a single cell does not identify it.
        cells: The cells that the move touches.
    """
    if "pass" in name.lower():
        return "pass"
    if board.style == "drop" and cells:
        return str(cells[0] % board.columns + 1)
    if len(cells) != 1 or not reader.plays_cells:
        return name
    row, column = divmod(cells[0], board.columns)
    return f"{board.column_labels[column]}{board.row_labels[row]}"


def moved_piece(before: Board, after: Board, player: int) -> list[int]:
    """Return the origin and destination of the piece that moved (the king when castling)."""
    ends = []
    for board, other in ((before, after), (after, before)):
        cells = [
            (cell.token.lower() != "k", number)
            for number, cell in enumerate(board.cells)
            if cell is not None and cell.player == player and cell != other.cells[number]
        ]
        ends.append(min(cells)[1])
    return ends
