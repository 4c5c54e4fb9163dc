"""Pools features over regions: connected squares with equal content.

Shapes: `B` batch size, `N` squares, `P` planes, `C` channels.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor, nn

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board


_KEY_BITS = 24
"""Sums of this many powers of two are exact in float32. Further planes share them."""


class RegionPooling(nn.Module):
    """Gives each square the sum of the features of its region. It has no weights."""

    neighbors: Tensor
    """`[4 N]`. A square is its own neighbor at an edge."""
    bits: Tensor
    """`[P]` what each binary plane adds to the key of a square's content."""

    def __init__(self, board: Board) -> None:
        super().__init__()
        size = board.height * board.width
        padded = np.pad(np.arange(size).reshape(board.height, board.width), 1, mode="edge")
        sides = padded[:-2, 1:-1], padded[2:, 1:-1], padded[1:-1, :-2], padded[1:-1, 2:]
        bits = board.is_binary * 2 ** (np.arange(board.num_planes) % _KEY_BITS)
        self.register_buffer("neighbors", torch.tensor(np.ravel(sides)), persistent=False)
        self.register_buffer("bits", torch.tensor(bits), persistent=False)
        # A fixed number, so that a GPU need not report when the labels have converged.
        self._num_rounds = math.ceil(math.log2(size))

    def labels(self, position: Tensor) -> Tensor:
        """Returns `[B, N]` the first square of each square's region.

        Each round hooks trees to their neighbors and halves their depth (Shiloach and Vishkin).
        """
        key = (position.float() * self.bits).sum(2)
        own = torch.arange(key.shape[1], device=key.device)
        is_equal = key[:, self.neighbors] == key.repeat(1, 4)
        links = torch.where(is_equal, self.neighbors, own.repeat(4))
        labels = torch.zeros_like(key) + own  # floats have faster kernels
        for _ in range(self._num_rounds):
            lowest = labels.gather(1, links).unflatten(1, (4, -1)).amin(1)
            labels = labels.minimum(lowest).scatter_reduce(1, labels.long(), lowest, "amin")
            labels = labels.gather(1, labels.long())
        return labels.long()

    def forward(self, position: Tensor, features: Tensor) -> Tensor:
        """Pools `features` `[B, N, C]` over the regions of `position` `[B, N, P]`."""
        index = self.labels(position)[..., None].expand_as(features)
        return torch.zeros_like(features).scatter_add(1, index, features).gather(1, index)
