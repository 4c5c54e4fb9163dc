"""A layer without weights that shows the planes of a `Board` in the mover's view.

Shapes: `B` batch size, `P` planes, `N` squares, `*O` observation shape. A position is `[B, N, P]`,
and `player` is `[B]` (int64).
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
