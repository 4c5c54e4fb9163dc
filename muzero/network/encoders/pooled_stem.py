"""A convolutional encoder for small grids of objects."""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional as F

WEIGHT_STD, COORDINATE_STD = 0.3, 0.045
"""Initial weights: objects decide where a channel peaks, and coordinates only shift its value."""
VIEW_STD = 0.1


class EgocentricView(nn.Module):
    """Encodes the surroundings of each object that is alone on its plane, such as the player.

    What matters in a grid game is mostly where things are relative to the player, which a
    flattened or pooled feature map has to learn separately for every position. Planes with no
    object or several contribute nothing, so the player's plane need not be named.

    Args:
        shape: `(H, W)` of the grid.
        radius: Number of cells that the view extends in each direction.
    """

    offsets: Tensor

    def __init__(self, num_planes: int, num_outputs: int, shape: Sequence[int], radius: int):
        super().__init__()
        self.radius = radius
        steps = torch.arange(2 * radius + 1)
        offsets = steps[:, None] * (shape[1] + 2 * radius) + steps
        self.register_buffer("offsets", offsets.flatten(), persistent=False)
        self.linear = nn.Linear(num_planes**2 * offsets.numel(), num_outputs, bias=False)
        nn.init.normal_(self.linear.weight, 0.0, VIEW_STD)

    def forward(self, grid: Tensor) -> Tensor:
        """Maps grids `[B, H, W, num_planes]` to `[B, num_outputs]`."""
        batch_size, _, width, num_planes = grid.shape
        is_object = (grid != 0).flatten(1, 2).to(torch.float32)
        cells = torch.arange(is_object.shape[1], device=grid.device)
        # The upper left corner of each cell's window in the padded grid.
        corners = (cells + cells // width * 2 * self.radius).to(torch.float32)
        is_alone = is_object.sum(1) == 1
        corner = ((is_object * corners[:, None]).sum(1) * is_alone).long()
        padded = F.pad(grid, (0, 0, *[self.radius] * 4)).flatten(1, 2)
        first = torch.arange(batch_size, device=grid.device)[:, None] * padded.shape[1]
        # Other planes read cell 0, which is padding.
        index = ((first + corner)[..., None] + self.offsets) * is_alone[..., None]
        views = padded.reshape(-1, num_planes).index_select(0, index.flatten())
        return self.linear(views.view(-1, self.linear.in_features))


class PooledStem(nn.Module):
    """A 3x3 convolution over the grid and its coordinates, followed by a global maximum.

    Each channel detects a local pattern anywhere on the grid, and the two coordinate planes let
    it report where. Unlike a flattened feature map, this generalizes over positions and ignores
    irrelevant cells, which takes far less data. It cannot count patterns or list many of them.

    Args:
        shape: `(H, W)` of the grid.
        view_radius: If above 0, an `EgocentricView` adds `num_channels` more outputs.
    """

    coordinates: Tensor

    def __init__(
        self, num_planes: int, num_channels: int, shape: Sequence[int], view_radius: int = 0
    ) -> None:
        super().__init__()
        self.conv = nn.Conv2d(num_planes + 2, num_channels, 3, padding=1)
        with torch.no_grad():
            self.conv.weight[:, :num_planes].normal_(0.0, WEIGHT_STD)
            self.conv.weight[:, num_planes:].normal_(0.0, COORDINATE_STD)
        axes = torch.meshgrid(*(torch.linspace(-1.0, 1.0, side) for side in shape), indexing="ij")
        self.register_buffer("coordinates", torch.stack(axes, -1), persistent=False)
        self.view: EgocentricView | None = None
        self.num_outputs = num_channels
        if view_radius > 0:
            self.view = EgocentricView(num_planes, num_channels, shape, view_radius)
            self.num_outputs += num_channels

    def forward(self, grid: Tensor) -> Tensor:
        """Maps `[B, num_planes, H, W]` to `[B, num_outputs, 1, 1]`."""
        # Concatenating along the last axis keeps the faster channels-last layout.
        coordinates = self.coordinates.expand(len(grid), -1, -1, -1)
        cells = grid.permute(0, 2, 3, 1)
        features = self.conv(torch.cat((cells, coordinates), 3).permute(0, 3, 1, 2))
        pooled = F.max_pool2d(features, features.shape[2:])
        if self.view is None:
            return pooled
        return torch.cat((pooled, self.view(cells)[:, :, None, None]), 1)
