"""A convolutional encoder for small grids of objects."""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional as F

WEIGHT_STD, COORDINATE_STD = 0.3, 0.045
"""Initial weights: objects decide where a channel peaks, and coordinates only shift its value."""


class PooledStem(nn.Module):
    """A 3x3 convolution over the grid and its coordinates, followed by a global maximum.

    Each channel detects a local pattern anywhere on the grid, and the two coordinate planes let
    it report where. Unlike a flattened feature map, this generalizes over positions and ignores
    irrelevant cells, which takes far less data. It cannot count patterns or list many of them.

    Args:
        shape: `(H, W)` of the grid.
    """

    coordinates: Tensor

    def __init__(self, num_planes: int, num_channels: int, shape: Sequence[int]) -> None:
        super().__init__()
        self.conv = nn.Conv2d(num_planes + 2, num_channels, 3, padding=1)
        with torch.no_grad():
            self.conv.weight[:, :num_planes].normal_(0.0, WEIGHT_STD)
            self.conv.weight[:, num_planes:].normal_(0.0, COORDINATE_STD)
        axes = torch.meshgrid(*(torch.linspace(-1.0, 1.0, side) for side in shape), indexing="ij")
        self.register_buffer("coordinates", torch.stack(axes, -1), persistent=False)

    def forward(self, grid: Tensor) -> Tensor:
        """Maps `[B, num_planes, H, W]` to `[B, num_channels, 1, 1]`."""
        # Concatenating along the last axis keeps the faster channels-last layout.
        coordinates = self.coordinates.expand(len(grid), -1, -1, -1)
        planes = torch.cat((grid.permute(0, 2, 3, 1), coordinates), 3).permute(0, 3, 1, 2)
        features = self.conv(planes)
        return F.max_pool2d(features, features.shape[2:])
