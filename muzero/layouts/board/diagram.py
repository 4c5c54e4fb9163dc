"""Draws a board game from its planes, so that a person can play it without any UI of its own.

Planes that the players swap when the turn passes are pieces, `X` and `O`. The others are marks on
a cell, or numbers in the caption if they are the same on all cells.

Shapes: `T` positions, `P` planes, `N` squares, `V` numbers in a frame.
"""

from __future__ import annotations

from collections.abc import Sequence
from string import ascii_uppercase
from typing import TYPE_CHECKING

import numpy as np

from muzero.envs import display
from muzero.envs.base import BoolArray, FloatArray
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.games import Games
from muzero.layouts.board.planes import Planes

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

_TOKENS = "XO"


class BoardDiagram:
    """Implements `Diagram`. A position is `[P, N]`, in the view of player 0."""

    def __init__(self, board: Board, games: Games, sources: Sequence[display.Source]) -> None:
        self._board = board
        self._views = [
            Planes(board.height, board.width, entries, levels, board.is_binary)
            for entries, levels in zip(board.entries, board.levels, strict=True)
        ]
        self.has_several_moves_per_cell = board.num_square_options > 1
        entries = board.entries[0]
        is_number = (entries == entries[:, :1]).all(1)
        unnamed = display.Source("")
        self._sources = [sources[x] if x < len(sources) else unnamed for x in entries[:, 0]]
        self._names = [source.name for source in self._sources]
        self._is_choice = self._find_choices(games, is_number)
        seen = np.stack(list(map(self.read, games.frames, games.players.tolist(), strict=True)))
        self._pieces = self._find_pieces(seen, games, ~is_number)
        self._worth = self._find_worth(seen, is_number)

        # A plane of the empty cells, or of the player to move, shows nothing new.
        occupied = np.asarray(seen[:, self._pieces.ravel()].any(1))
        is_shown: BoolArray = np.asarray((seen != ~occupied[:, None]).any((0, 2)))
        is_shown &= ~((seen == seen[..., :1]).all((0, 2)) & seen.any((0, 2)))
        is_shown[self._pieces] = False
        channels = self._views[0].channels
        is_unseen = np.asarray(~seen.any((0, 2)))
        self._is_unknown = is_shown & is_unseen & np.isin(channels, channels[self._pieces])
        is_shown &= ~self._is_unknown
        self._marks = _grouped(channels, is_shown & ~is_number)
        self._numbers = _grouped(channels, is_number)
        self._is_flag = [
            (np.isin(seen[:, planes], (0, 1)).all() and np.isnan(board.levels[0, planes]).all())
            or bool((self._worth[planes] == 1).all() and board.is_binary[planes].all())
            for planes in self._marks
        ]

    def read(self, values: FloatArray, player: int) -> FloatArray:
        """Converts the numbers `[V]` of a frame in which `player` moves to a position."""
        position: FloatArray = self._views[player].read(values[None])[0]
        if player == 0:
            return position
        position = position.ravel()[self._board.handover].reshape(position.shape)
        position[self._is_choice] = self._views[0].read(values[None])[0, self._is_choice]
        return position

    def cells_of(self, position: FloatArray, player: int, action: int) -> list[int]:
        """Returns the cells on which an action is played."""
        board = self._board
        size = board.num_cells
        if board.pieces is not None and board.pieces[action] >= 0:
            plane = board.pieces[action]
            plane = board.handover[plane * size] // size if player else plane
            return [int(cell) for cell in np.flatnonzero(position[plane])[:1]]
        squares = board.squares[player, action]
        squares = squares[squares < size]
        return [int(cell) for cell in (board.handover[squares] % size if player else squares)]

    def board(self, position: FloatArray) -> display.Board:
        """Prepares a position for display."""
        board = self._board
        amounts = position * self._worth[:, None]
        return display.Board(
            "planes",
            "",
            board.height,
            board.width,
            [self._cell(position[:, x], amounts[:, x]) for x in range(board.num_cells)],
            [str(row + 1) for row in range(board.height)],
            [display.column_label(column) for column in range(board.width)],
            self._caption(amounts[:, 0]),
        )

    def _cell(self, bits: FloatArray, amounts: FloatArray) -> display.Cell | None:
        token = ""
        owner = None
        kinds, owners = np.nonzero(bits[self._pieces])
        if len(kinds):
            owner = int(owners[0])
            token = _TOKENS[owner]
            if len(self._pieces) > 1:
                token += "".join(ascii_uppercase[kind % 26] for kind in kinds[owners == owner])
        for index, planes in enumerate(self._marks):
            if amount := amounts[planes].sum():
                token += self._letter(index) + ("" if self._is_flag[index] else f"{amount:.3g}")
        token += "?" * bool(bits[self._is_unknown].any())  # a piece that random games never had
        return display.Cell(token, owner) if token else None

    def _letter(self, mark: int) -> str:
        is_only_number = len(self._marks) == 1 and not self._is_flag[0]
        return "" if is_only_number else display.LETTERS[mark % 26]

    def _caption(self, amounts: FloatArray) -> str:
        numbers: dict[str, dict[int, str]] = {}
        for planes in self._numbers:
            source = self._sources[planes[0]]
            shown = numbers.setdefault(source.name or "numbers", {})
            amount = amounts[planes].sum()
            if source.value is None:
                shown[-1 - len(shown)] = f"{self._lowest(planes) + amount:.3g}"
            elif amount > 0:
                shown[source.choice] = str(source.value)
            else:
                shown.setdefault(source.choice, "?")  # a value may have no plane
        parts = [f"{name}: {' '.join(shown.values())}" for name, shown in numbers.items()]
        parts += [
            f"{self._letter(index) or 'digits'} = {self._names[planes[0]]}"
            for index, planes in enumerate(self._marks)
            if self._names[planes[0]]
        ]
        return "; ".join(parts)

    def _lowest(self, planes: IndexArray) -> int:
        """Returns the number from which the planes of its steps count, such as 1 for a die."""
        levels = self._board.levels[0, planes]
        are_steps = self._board.is_binary[planes].all() and not np.isnan(levels[:, 1:]).all()
        if not are_steps:
            return 0
        first, second = np.sort(levels[:, 0])[:2]
        return round(first / (second - first)) - 1

    def _find_choices(self, games: Games, is_number: BoolArray) -> BoolArray:
        """Returns `[P]` the one-hot pairs, such as a phase, which flip but belong to no player."""
        size = self._board.num_cells
        partners = self._board.handover[::size] // size
        names = np.array(self._names)
        values = self._views[0].read(games.frames)[..., 0]
        is_one_hot = (values + values[:, partners] == 1.0).all(0)
        is_choice: BoolArray = is_number & is_one_hot & (names == names[partners])
        return is_choice

    def _find_pieces(self, seen: FloatArray, games: Games, is_plane: IndexArray) -> IndexArray:
        """Returns `[kinds, 2]` each player's planes, which are those that their moves add to."""
        size = self._board.num_cells
        partners = self._board.handover[::size] // size
        (first,) = np.nonzero(is_plane & (partners > np.arange(len(partners))))
        pairs = np.stack([first, partners[first]], 1)

        moves = games.continued
        signs = 1 - 2 * games.players[moves]
        gains = signs @ (seen[moves + 1] > seen[moves]).sum(2)
        lead = gains[pairs[:, 0]] - gains[pairs[:, 1]]
        lead = np.where(lead == 0, lead.sum(), lead)  # pieces that these games never moved
        return np.where(lead[:, None] < 0, pairs[:, ::-1], pairs)

    def _find_worth(self, seen: FloatArray, is_number: IndexArray) -> FloatArray:
        """Returns `[P]` factors that turn planes into multiples of their channel's least value."""
        board = self._board
        channels = self._views[0].channels
        is_level = board.is_binary & ~is_number
        levels = np.nan_to_num(board.levels[0, :, :1], nan=1.0).prod(1)
        worth = np.where(is_level, levels, 1.0)
        for channel in np.unique(channels):
            planes = channels == channel
            amounts = np.abs(seen[:, planes] * worth[planes, None]).ravel()
            amounts = np.append(amounts, np.abs(worth[planes & is_level]))
            if amounts.any():
                worth[planes] /= amounts[amounts > 0].min()
        return worth.astype(np.float32)


def _grouped(channels: IndexArray, is_chosen: IndexArray) -> list[IndexArray]:
    """Returns the chosen planes of each channel."""
    return [np.flatnonzero(is_chosen & (channels == x)) for x in np.unique(channels[is_chosen])]
