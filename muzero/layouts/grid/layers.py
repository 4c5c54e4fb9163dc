"""The convolutions that a grid's transition and prediction are both built from.

Shapes: `B` batch size, `H, W` grid size, `P` planes, `G` features, `C` channels.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.precision import without_autocast

if TYPE_CHECKING:
    from muzero.layouts.grid.layout import Grid, TiledGrid


def split_state(grid: Grid, state: Tensor) -> tuple[Tensor, Tensor]:
    """Splits states into planes `[B, H, W, P]` and features `[B, G]`."""
    planes, features = state.split([grid.size - grid.num_features, grid.num_features], 1)
    return planes.unflatten(1, (grid.height, grid.width, grid.num_planes)), features


def max_pool(cells: Tensor) -> Tensor:
    """Returns the maximum `[B, C]` of each channel of `[B, H, W, C]`."""
    # On a CPU this is several times as fast as `amax`, above all in the backward pass.
    return F.max_pool2d(cells.permute(0, 3, 1, 2), tuple(cells.shape[1:3])).flatten(1)


class GridTower(nn.Module):
    """Residual convolutions that also see the features, each cell's coordinates and the border.

    It has no normalization layers: the planes are binary, and Muon conditions the updates.
    """

    coordinates: Tensor

    def __init__(self, grid: Grid, num_channels: int, num_layers: int) -> None:
        super().__init__()
        sides = (torch.linspace(-1.0, 1.0, side) for side in (grid.height, grid.width))
        y, x = torch.meshgrid(*sides, indexing="ij")
        # Each cell's window of these planes, which is 0 beyond the border.
        windows = F.unfold(torch.stack([torch.ones_like(y), y, x])[None], 3, padding=1)
        coordinates = windows[0].T.unflatten(0, y.shape).contiguous()
        self.register_buffer("coordinates", coordinates, persistent=False)
        self.stem = nn.Conv2d(grid.num_planes, num_channels, 3, padding=1)
        self.position = nn.Linear(coordinates.shape[2], num_channels, bias=False)
        self.features = nn.Linear(grid.num_features, num_channels) if grid.num_features else None
        self.layers = nn.ModuleList(
            nn.Conv2d(num_channels, num_channels, 3, padding=1) for _ in range(num_layers)
        )
        nn.init.normal_(self.stem.weight, std=0.25)  # few of its inputs are 1
        self.position.weight.data *= 0.3
        self.to(memory_format=torch.channels_last)

    def adam_layers(self) -> list[nn.Module]:
        """Returns the output layers and embeddings, which Muon leaves to Adam."""
        return [self.position]

    def start_as_identity(self) -> None:
        """Silences the residual layers, for a tower that gets deeper."""
        for parameter in self.layers.parameters():
            nn.init.zeros_(parameter)

    def forward(self, planes: Tensor, features: Tensor, bias: Tensor | None = None) -> Tensor:
        """Returns `[B, H, W, C]`. A `bias` that broadcasts to that is added in the first layer."""
        offset = self.position(self.coordinates)[None]
        if self.features is not None:
            offset = offset + self.features(features)[:, None, None]
        if bias is not None:
            offset = offset + bias
        x = self.stem(planes.permute(0, 3, 1, 2)).add_(offset.permute(0, 3, 1, 2)).relu_()
        for layer in self.layers:
            x = layer(x).add_(x).relu_()
        cells: Tensor = x.permute(0, 2, 3, 1)
        return cells


class TileCodes(nn.Module):
    """Finds each cell's nearest tile, and whether it differs from that. It has no parameters."""

    codebook: Tensor

    def __init__(self, grid: TiledGrid) -> None:
        super().__init__()
        _, num_channels, side, _ = grid.tiles.shape
        self._shape = num_channels, grid.height, side, grid.width, side
        self._tolerance = grid.tolerance
        self.register_buffer("codebook", torch.tensor(grid.codebook), persistent=False)

    def forward(self, images: Tensor) -> Tensor:
        """Maps images `[B, *O]` to the codes and then the flags of their cells `[B, 2 H W]`."""
        patches = images.reshape(-1, *self._shape).permute(0, 2, 4, 1, 3, 5)
        patches = patches.flatten(3).flatten(1, 2).float()
        with without_autocast(images.device):  # a distance is a difference of large terms
            distances = self.codebook.square().sum(1) - 2.0 * (patches @ self.codebook.T)
        least, codes = distances.min(2)
        is_new = least + patches.square().sum(2) > self._tolerance
        return torch.cat([codes.float(), is_new.float()], 1)
