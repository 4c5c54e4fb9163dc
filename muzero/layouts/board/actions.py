"""Layers without weights that apply the action layout of a `Board`.

Shapes: `B` batch size, `P` planes, `C` channels, `N` squares, `A` actions, `M` squares of one
action, `K` options of a square. A position is `[B, N, P]`, and `player` is `[B]` (int64).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.envs.symmetry import IndexArray

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

LEAST_SAVING = 3
"""Outputs are computed for each square separately if that divides their number by this much."""


class ActionSquares(nn.Module):
    """Finds the squares on which actions are played. `N` stands for none."""

    squares: Tensor
    pieces: Tensor | None
    conditions: Tensor | None

    def __init__(self, board: Board) -> None:
        super().__init__()
        tables = {"squares": board.squares, "pieces": board.pieces, "conditions": board.conditions}
        for name, table in tables.items():
            self.register_buffer(name, None if table is None else torch.tensor(table), False)

    def forward(self, position: Tensor, player: Tensor, action: Tensor) -> Tensor:
        """Returns `[B, M]` for the actions `[B]`. `M` is 1 if the position selects the square."""
        squares = self.squares[player, action]
        if self.conditions is not None:
            return _selected(position, squares, self.conditions)
        if self.pieces is None:
            return squares
        piece = self.pieces[action][:, None]
        return torch.where(piece >= 0, _squares_of(position).gather(1, piece.clamp(min=0)), squares)


class ActionSlots(nn.Module):
    """Gives each action the output for its option at its square, the largest if it has several.

    An action's *anchor* is its square, or the piece that it follows. From-to moves have hundreds of
    options, of which each anchor uses few, so only those outputs are computed.
    """

    slots: Tensor
    """`[2, A M]`, or `[1, A M]` for both players: the index of each action's output."""
    anchors: Tensor | None
    """`[U]` squares, or `N + 1` plus the plane of a piece. None computes all `[N, K]` outputs."""
    anchor_options: Tensor | None
    """`[U, k]` the options that each anchor uses."""
    options: Tensor

    def __init__(self, board: Board) -> None:
        super().__init__()
        size = board.num_cells
        self._count = board.num_square_options
        self._shape = board.squares.shape[1:]
        self.squares = ActionSquares(board)
        places = board.squares
        if board.pieces is not None:
            places = np.where(board.pieces[:, None] >= 0, size + 1 + board.pieces[:, None], places)
        slots = places * self._count + board.options[..., None] * (places != size)

        tables = {"slots": slots, "options": board.options, "anchors": None, "anchor_options": None}
        anchors, options, packed = _packed_slots(slots, self._count)
        is_sparse = LEAST_SAVING * options.size <= size * self._count
        if board.pieces is not None or (is_sparse and board.conditions is None):
            tables |= {"slots": packed, "anchors": anchors, "anchor_options": options}
        for name, table in tables.items():
            self.register_buffer(name, None if table is None else torch.tensor(table), False)
        self.slots = self.slots[: 1 if self.slots[0].equal(self.slots[1]) else 2].flatten(1)

    def locate(self, position: Tensor, player: Tensor) -> Tensor:
        """Returns the index `[B, A M]` of each action's output."""
        if self.squares.conditions is None:
            return of_players(self.slots, player)
        squares = _selected(position, self.squares.squares[player], self.squares.conditions)
        return squares[..., 0] * self._count + self.options[player]

    def forward(
        self,
        layer: nn.Linear,
        features: Tensor,
        position: Tensor,
        slots: Tensor,
        offset: Tensor | None = None,
    ) -> Tensor:
        """Applies `layer` to features `[B, N, C]`. Returns `[B, A]`, with 0 for no square.

        Args:
            offset: `[B, K]` added to each option on all squares.
        """
        if self.anchors is None:
            outputs = layer(features) if offset is None else layer(features) + offset[:, None]
            outputs = F.pad(outputs.flatten(1), (0, 1))
        else:
            outputs = self._at_anchors(layer, features, position, offset)
        taken = outputs.gather(1, slots)
        if taken.shape[1] == self._shape[0]:
            return taken
        return taken.unflatten(1, self._shape).amax(2)

    def _at_anchors(
        self, layer: nn.Linear, features: Tensor, position: Tensor, offset: Tensor | None
    ) -> Tensor:
        """Returns the outputs `[B, U k]`."""
        assert self.anchors is not None and self.anchor_options is not None
        size = features.shape[1]
        squares = self.anchors.expand(features.shape[0], -1)
        if self.squares.pieces is not None:
            of_pieces = _squares_of(position).gather(1, (squares - size - 1).clamp(min=0))
            squares = torch.where(squares > size, of_pieces, squares)

        # A channel of ones carries the bias. Like all others, it is 0 where there is no square.
        local = gather_squares(F.pad(F.pad(features, (0, 1), value=1.0), (0, 0, 0, 1)), squares)
        weights = torch.cat((layer.weight, layer.bias[:, None]), 1)
        options = self.anchor_options.flatten()
        weights = weights.index_select(0, options).unflatten(0, self.anchor_options.shape)
        outputs = torch.bmm(local.transpose(0, 1), weights.transpose(1, 2)).transpose(0, 1)
        if offset is not None:
            shifts = offset.gather(1, options.expand(offset.shape[0], -1)).view(outputs.shape)
            outputs = torch.addcmul(outputs, shifts, local[..., -1:].detach())
        return outputs.flatten(1)


def of_players(table: Tensor, player: Tensor) -> Tensor:
    """Returns each player's row of `table`. A single row serves both, and is not copied."""
    return table.expand(player.shape[0], -1) if len(table) == 1 else table.index_select(0, player)


def gather_squares(x: Tensor, index: Tensor) -> Tensor:
    """Takes the entries `index` `[B, m]` from `x` `[B, n, channels]`."""
    return x.gather(1, index[..., None].expand(-1, -1, x.shape[2]))


def _squares_of(position: Tensor) -> Tensor:
    """Returns `[B, P]` a square that each plane marks, or `N`."""
    is_present, square = position.max(1)
    return torch.where(is_present > 0.0, square, position.shape[1])


def _selected(position: Tensor, squares: Tensor, conditions: Tensor) -> Tensor:
    """Returns `[B, ..., 1]` the one of the squares `[B, ..., M]` whose condition holds."""
    entries = squares * position.shape[2] + conditions
    holds = position.flatten(1).gather(1, entries.flatten(1)).view(entries.shape)
    return squares.gather(-1, holds.argmax(-1, keepdim=True))


def _packed_slots(slots: IndexArray, count: int) -> tuple[IndexArray, IndexArray, IndexArray]:
    """Returns the anchors `[U]`, their options `[U, k]`, and the slots as indices of those."""
    used, inverse = np.unique(slots, return_inverse=True)
    anchors, firsts, rows = np.unique(used // count, return_index=True, return_inverse=True)
    columns = np.arange(len(used)) - firsts[rows]
    options = np.zeros((len(anchors), columns.max() + 1), np.int64)
    options[rows, columns] = used % count
    return anchors, options, (rows * options.shape[1] + columns)[inverse].reshape(slots.shape)
