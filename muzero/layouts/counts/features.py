"""The inputs that the networks of counts read.

Shapes: `B` batch size, `N` counts of a position.
"""

import numpy as np
import torch
from torch import Tensor, nn

from muzero.envs.symmetry import IndexArray

MAX_LEVELS = 16
"""The lowest values of a count get a feature each, since rules depend on exact numbers."""


class CountFeatures(nn.Module):
    """Encodes each count divided by the square root of its range, and one-hot if it is small.

    Args:
        lowest: `[N]`, like `highest`: the range that random games showed.
        is_bounded: Whether the scaled counts begin near 0, and grow only logarithmically beyond
            their range. A value that random games never showed then cannot drown out the others.
    """

    entries: Tensor
    levels: Tensor
    ranges: Tensor
    bounds: Tensor

    def __init__(self, lowest: IndexArray, highest: IndexArray, *, is_bounded: bool) -> None:
        super().__init__()
        ranges = np.maximum(highest - lowest, 1)
        sizes = np.where(ranges > 1, np.minimum(ranges + 1, MAX_LEVELS), 0)
        entries = np.repeat(np.arange(len(sizes)), sizes)
        levels = lowest[entries] + np.concatenate([np.arange(size) for size in sizes])
        bounds = np.stack((lowest, lowest + ranges, np.clip(0, lowest, highest)))
        tables = {"entries": entries, "levels": levels, "ranges": ranges, "bounds": bounds}
        for name, table in tables.items():
            self.register_buffer(name, torch.tensor(table), persistent=False)
        self._is_bounded = is_bounded
        self.size = len(entries) + len(sizes) + 1

    def forward(self, position: Tensor, player: Tensor) -> Tensor:
        """Maps positions `[B, N, 1]` and their players `[B]` to `[B, size]`."""
        counts = position[..., 0]
        distance = counts.index_select(1, self.entries) - self.levels.to(counts.dtype)
        one_hot = (1.0 - distance.abs()).relu()
        if self._is_bounded:
            lowest, highest, origin = self.bounds.to(counts.dtype)
            within = torch.minimum(torch.maximum(counts, lowest), highest)
            excess = counts - within
            counts = within - origin + excess.sign() * (1.0 + excess.abs()).log()
        numbers = counts * self.ranges.to(counts.dtype).rsqrt()
        return torch.cat((one_hot, numbers, 2.0 * player[:, None].to(counts.dtype) - 1.0), 1)
