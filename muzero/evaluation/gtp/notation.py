"""Converts between OpenSpiel's actions and GTP's moves.

In all three games, action `row * num_columns + column` is the vertex with that column's letter and
the number `row + 1`. Go omits the letter I. Row 1 is at the bottom in Go and at the top in Othello
and Hex, in OpenSpiel and in GTP alike.
"""

import string

import pyspiel

_GAMES = {"go": "Go", "othello": "Othello", "hex": "Hex"}


class Notation:
    """The board size and move names of a game.

    Raises:
        ValueError: GTP does not support the game.
    """

    def __init__(self, game: pyspiel.Game) -> None:
        short_name, parameters = game.get_type().short_name, game.get_parameters()
        if short_name not in _GAMES:
            raise ValueError(f"GTP supports go, othello and hex, but the game is {short_name}")
        self.game_name = _GAMES[short_name]
        """`Go`, `Othello` or `Hex`, as in the command `set_game`."""
        size = parameters.get("board_size", 8)
        self.num_columns: int = parameters.get("num_cols", size)
        self.num_rows: int = parameters.get("num_rows", size)
        self.num_points = self.num_columns * self.num_rows
        """Also the action that passes in Go and Othello, and that swaps in Hex."""
        letters = string.ascii_lowercase.replace("i" if short_name == "go" else "", "")
        if self.num_columns > len(letters):
            raise ValueError(f"GTP supports at most {len(letters)} columns, but the game is {game}")
        self._names = [
            f"{letter}{row + 1}"
            for row in range(self.num_rows)
            for letter in letters[: self.num_columns]
        ]
        self._names.append("swap-pieces" if short_name == "hex" else "pass")
        self._actions = {name: action for action, name in enumerate(self._names)}
        if short_name == "hex":
            self._actions["swap"] = self.num_points

    @property
    def size(self) -> str:
        """The arguments of `boardsize`: one number, or the width and height of a Hex board."""
        if self.num_columns == self.num_rows:
            return str(self.num_rows)
        return f"{self.num_columns} {self.num_rows}"

    def move(self, action: int) -> str:
        """Returns the GTP name of an action."""
        return self._names[action]

    def action(self, move: str) -> int | None:
        """Returns the action of a GTP move in any case; None if it is not one on this board."""
        return self._actions.get(move.lower()) if move.isascii() else None
