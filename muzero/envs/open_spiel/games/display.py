"""Converts OpenSpiel positions to grids of pieces for display, and moves to the cells they touch.

This module knows no game rules. Cells are parsed from OpenSpiel's text of a position, or read from
the observation tensor if it is one-hot per cell. Other games are displayed as text, and their moves
are chosen from a list.
"""

import re
from collections.abc import Sequence
from typing import Any

import numpy as np

from muzero.envs.display import LETTERS, Board, Cell, MoveText, column_label
from muzero.envs.states import State

_ANSI = re.compile(r"\x1b\[[0-9;]*m")
_SQUARE = re.compile(r"([a-z])(\d+)")
_OTHER_SQUARES = re.compile(r"\d+[a-z]")  # in shogi, 7g does not mean column g, row 7
# Tokens for player 0, player 1 and empty cells. Unlisted games use `_USUAL_PIECES`.
_PIECES = {
    "breakthrough": ("b", "w", "."),
    "checkers": ("o8", "+*", "."),
    "clobber": ("o", "x", "."),
    "go": ("X", "O", "+"),
    "gomoku": ("b", "w", "."),
    "hex": ("xyzX", "opqO", "."),
    "amazons": ("X", "O", "."),
}
_USUAL_PIECES = ("xX@", "oO", ".-_")
_STYLES = {
    "connect_four": "drop",
    "hex": "hex",
    "go": "stones",
    "gomoku": "stones",
    "othello": "discs",
    "chess": "chess",
    "antichess": "chess",
}


class BoardReader:
    """Converts the positions of one game to `Board` objects."""

    def __init__(self, game: Any) -> None:
        """`game` is a `pyspiel.Game`."""
        self.name: str = game.get_type().short_name
        self._style = _STYLES.get(self.name, "square")
        shape = game.observation_tensor_shape()
        parameters = game.get_parameters()
        if self.name == "gomoku" and parameters.get("dims") == 2:
            shape = [parameters["size"]] * 2
        elif self._style == "chess":
            shape = [8, 8]
        self._size = (shape[-2], shape[-1]) if len(shape) in (2, 3) else None
        num_cells = 0 if self._size is None else self._size[0] * self._size[1]
        self.plays_cells: bool = game.num_distinct_actions() in (num_cells, num_cells + 1)
        """Whether every action is a cell index or a pass."""
        self._num_planes = shape[0] if len(shape) == 3 else 0
        self._has_planes = self._num_planes > 1 and self._fits_planes(game.new_initial_state())

    def read(self, state: State) -> Board:
        """Returns the board of `state`."""
        text = _ANSI.sub("", str(state)).rstrip("\n")
        if self._size is None:
            return Board("text", text)
        rows, columns = self._size
        found = self._grid_of_fen(text) if self._style == "chess" else self._grid_of_text(text)
        if found is None and self._has_planes:
            found = (self._grid_of_planes(state), [], [])
        if found is None:
            return Board("text", text)
        tokens, row_labels, column_labels = found
        mine, theirs, empty = _PIECES.get(self.name, _USUAL_PIECES)
        if self._style == "chess":  # white is OpenSpiel's player 1
            mine, theirs = "pnbrqk", "PNBRQK"

        def cell(token: str) -> Cell | None:
            if token in empty or (self.name == "2048" and token == "0"):
                return None
            return Cell(token, 0 if token in mine else 1 if token in theirs else None)

        if self._style == "drop":
            row_labels, column_labels = [""] * rows, [str(column) for column in range(columns)]
        return Board(
            self._style,
            text,
            rows,
            columns,
            [cell(token) for token in tokens],
            row_labels or [str(row + 1) for row in range(rows)],
            column_labels or [column_label(column) for column in range(columns)],
        )

    def describe(self, state: State, board: Board, action: int) -> MoveText:
        """Describes a legal action of `state`, whose board is `board`."""
        name = state.action_to_string(action)
        if board.style == "chess":  # chess notation omits the origin square
            cells = _moved_piece(board, self.read(state.child(action)), state.current_player())
        else:
            cells = self.cells_of(board, action, name)
        return MoveText(name, self._label(board, name, cells), cells)

    def label(self, start: Board, action: int) -> str:
        """Names an action whose position is unknown, given the game's first board."""
        return self._label(start, f"#{action}", self.cells_of(start, action, ""))

    def _label(self, board: Board, name: str, cells: Sequence[int]) -> str:
        """Returns a move's displayed column or cell, or `name` if one cell does not identify it."""
        if "pass" in name.lower():
            return "pass"
        if board.style == "drop" and cells:
            return str(cells[0] % board.columns + 1)
        if len(cells) != 1 or not self.plays_cells:
            return name
        row, column = divmod(cells[0], board.columns)
        return f"{board.column_labels[column]}{board.row_labels[row]}"

    def cells_of(self, board: Board, action: int, name: str) -> list[int]:
        """Returns the cells that a move touches, in order (from, to); empty if unknown.

        Args:
            board: The position before the move.
            name: OpenSpiel's name of the move in that position.
        """
        if not board.cells:
            return []
        rows, columns = board.rows, board.columns
        if board.style == "drop":
            free = [row for row in range(rows) if board.cells[row * columns + action] is None]
            return [(free[-1] if free else 0) * columns + action]
        if self.plays_cells:
            if action >= rows * columns:
                return []  # a pass
            row, column = divmod(action, columns)
            if board.row_labels[0].isdigit() and int(board.row_labels[0]) > 1:
                row = rows - 1 - row  # the text has the highest row on top
            return [row * columns + column]
        found = []
        for letter, number in _SQUARE.findall(name):
            if letter in board.column_labels and number in board.row_labels:
                row = board.row_labels.index(number)
                found.append(row * columns + board.column_labels.index(letter))
        return found

    def _grid_of_text(self, text: str) -> tuple[list[str], list[str], list[str]] | None:
        assert self._size is not None
        rows, columns = self._size
        tokens: list[str] = []
        row_labels: list[str] = []
        column_labels: list[str] = []
        for line in text.replace("[", " ").replace("]", " ").splitlines():
            parts = line.split()
            if _is_header(parts, columns):
                column_labels = list("".join(parts).lower())
                continue
            found = _row_of(parts, columns)
            if found is not None:
                label, row = found
                tokens += row
                row_labels += [label] if label else []
        if len(tokens) != rows * columns:
            return None
        return tokens, row_labels if len(row_labels) == rows else [], column_labels

    @staticmethod
    def _grid_of_fen(text: str) -> tuple[list[str], list[str], list[str]] | None:
        ranks = text.split(" ")[0].split("/")
        tokens = list("".join("." * int(x) if x.isdigit() else x for x in "".join(ranks)))
        return (tokens, list("87654321"), list("abcdefgh")) if len(tokens) == 64 else None

    def _planes(self, state: State) -> Any:
        """Returns player 0's observation as `[planes, rows * columns]`."""
        return np.asarray(state.observation_tensor(0), np.float32).reshape(self._num_planes, -1)

    def _fits_planes(self, state: State) -> bool:
        """Returns whether the planes are one-hot at every cell and move names refer to cells."""
        if state.is_chance_node() or self._size is None:
            return False
        planes = self._planes(state)
        names = [state.action_to_string(action) for action in state.legal_actions()]
        return bool(
            ((planes == 0) | (planes == 1)).all()
            and (planes.sum(axis=0) == 1).all()
            and all(_SQUARE.search(name) and not _OTHER_SQUARES.match(name) for name in names)
        )

    def _grid_of_planes(self, state: State) -> list[str]:
        """Returns one token per cell. The fullest plane of the initial position means "empty"."""
        empty = int(self._planes(state.get_game().new_initial_state()).sum(axis=1).argmax())
        names = iter("xo" + LETTERS[:14].replace("o", ""))
        tokens = ["." if plane == empty else next(names, "?") for plane in range(self._num_planes)]
        return [tokens[plane] for plane in self._planes(state).argmax(axis=0).tolist()]


def _moved_piece(before: Board, after: Board, player: int) -> list[int]:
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


def _is_header(parts: list[str], columns: int) -> bool:
    """Returns whether a line holds the column letters (possibly skipping i)."""
    letters = "".join(parts)
    return (
        len(letters) == columns >= 2
        and letters.isalpha()
        and list(letters.lower()) == sorted(set(letters.lower()))
        and letters[0] in "aA"
    )


def _row_of(parts: list[str], columns: int) -> tuple[str, list[str]] | None:
    """Returns the label and cells of a line of text; None if it is not a row of the board."""
    if len(parts) == columns > 1 and all(len(part) == 1 or part.isdigit() for part in parts):
        return "", parts
    if len(parts) >= columns + 1 and parts[0].isdigit() and parts[1 + columns :] in ([], parts[:1]):
        return parts[0], parts[1 : 1 + columns]
    if len(parts) == 1:
        cells = parts[0].lstrip("0123456789")
        label = parts[0][: len(parts[0]) - len(cells)]
        if len(cells) != columns and len(parts[0]) >= columns:  # a piece may be a digit
            label, cells = parts[0][:-columns], parts[0][-columns:]
            if label and not label.isdigit():
                return None
        return (label, list(cells)) if len(cells) == columns else None
    if len(parts) == 2 and parts[0].isdigit() and len(parts[1]) == columns:
        return parts[0], list(parts[1])
    return None
