"""Layers without weights that apply a `Board`: the mover's view, and the action layout.

Shapes: `B` batch size, `P` planes, `N` squares, `A` actions, `M` squares of one action, `K` options
of a square, `*O` observation shape. A position is `[B, N, P]`, and `player` is `[B]` (int64).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.layouts.board.planes import LEVEL_STEPS

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board


class BoardView(nn.Module):
    """Reads observations as positions in the view of the player to move."""

    entries: Tensor
    handover: Tensor
    is_binary: Tensor
    marks: Tensor
    levels: Tensor

    def __init__(self, board: Board) -> None:
        super().__init__()
        num_planes, size = self._shape = board.entries.shape[1:]
        planes, squares = np.divmod(board.handover.reshape(num_planes, size).T, size)
        has_levels = ~np.isnan(board.levels[0]).all(-1)
        tables = {
            "entries": board.entries.transpose(0, 2, 1).reshape(2, -1),
            "handover": np.stack([np.arange(planes.size), (squares * num_planes + planes).ravel()]),
            "is_binary": board.is_binary,
            "marks": board.is_binary & has_levels,
            # As integers, so that a cast of the network to bfloat16 does not round them.
            "levels": np.nan_to_num(np.rint(board.levels * LEVEL_STEPS), nan=2.0**62).astype(int),
        }
        for name, table in tables.items():
            self.register_buffer(name, torch.tensor(table), persistent=False)
        self._has_levels = bool(has_levels.any())

    def forward(self, frame: Tensor) -> tuple[Tensor, Tensor]:
        """Maps scaled float32 observations `[B, *O]` to positions and players."""
        flat = frame.flatten(1)
        player = (flat[:, -1] > 0.0).long()
        values = F.pad(flat, (0, 1)).gather(1, self.entries[player]).unflatten(1, self._shape[::-1])
        if not self._has_levels:
            return values, player
        steps = (values * LEVEL_STEPS).round().long()
        matches = (steps[..., None] == self.levels[player][:, None]).any(-1).float()
        return torch.where(self.marks, matches, values * (1.0 - matches)), player

    def hand_over(self, position: Tensor, passes: Tensor) -> Tensor:
        """Shows the board's planes in the other player's view where `passes` `[B]` is 1."""
        position = position[..., : self._shape[0]]
        return position.flatten(1).gather(1, self.handover[passes]).view(position.shape)

    def with_last_move(self, position: Tensor, before: Tensor, passes: Tensor) -> Tensor:
        """Adds planes for the squares that differ from `before`, and for `1 - passes`."""
        differs = (self.hand_over(before, passes) != position) & self.is_binary
        # A plane that changes everywhere, such as a castling right, says nothing about squares.
        changed = (differs & ~differs.all(1, keepdim=True)).any(2)
        stays = (passes == 0)[:, None].expand_as(changed)
        return torch.cat((position, torch.stack((changed, stays), 2).to(position.dtype)), 2)


class ActionSquares(nn.Module):
    """Finds the squares on which actions are played. `N` stands for none."""

    squares: Tensor
    pieces: Tensor

    def __init__(self, board: Board) -> None:
        super().__init__()
        self._follows_pieces = board.pieces is not None
        pieces = np.zeros(0, np.int64) if board.pieces is None else board.pieces
        self.register_buffer("squares", torch.tensor(board.squares), persistent=False)
        self.register_buffer("pieces", torch.tensor(pieces), persistent=False)

    def forward(self, position: Tensor, player: Tensor, action: Tensor | None = None) -> Tensor:
        """Returns `[B, M]` for the actions `[B]`, or `[B, A, M]` for all."""
        squares = self.squares[player] if action is None else self.squares[player, action]
        if not self._follows_pieces:
            return squares
        is_present, square = position.max(1)
        of_planes = torch.where(is_present > 0.0, square, position.shape[1])
        if action is None:
            own = of_planes.index_select(1, self.pieces.clamp(min=0))
            return torch.where(self.pieces[:, None] >= 0, own[..., None], squares)
        piece = self.pieces[action][:, None]
        return torch.where(piece >= 0, of_planes.gather(1, piece.clamp(min=0)), squares)


class ActionSlots(nn.Module):
    """Gives each action the output for its option at its square, the largest if it has several."""

    slots: Tensor
    options: Tensor

    def __init__(self, board: Board) -> None:
        super().__init__()
        self._count = board.num_square_options
        self._none = board.height * board.width * self._count
        slots = np.minimum(board.squares * self._count + board.options[..., None], self._none)
        self._shape = slots.shape[1:]
        self.squares = None if board.pieces is None else ActionSquares(board)
        self.register_buffer("slots", torch.tensor(slots).flatten(1), persistent=False)
        self.register_buffer("options", torch.tensor(board.options), persistent=False)

    def locate(self, position: Tensor, player: Tensor) -> Tensor:
        """Returns the index `[B, A M]` of each action's output."""
        if self.squares is None:
            return self.slots[player]
        slots: Tensor = (
            self.squares(position, player) * self._count + self.options[player][..., None]
        )
        return slots.clamp(max=self._none).flatten(1)

    def forward(self, outputs: Tensor, slots: Tensor) -> Tensor:
        """Maps `[B, N, K]` to `[B, A]`, which is 0 for actions without a square."""
        taken = F.pad(outputs.flatten(1), (0, 1)).gather(1, slots)
        return taken if self._shape[1] == 1 else taken.unflatten(1, self._shape).amax(2)
