"""The encoder of observations that have named parts."""

from collections.abc import Mapping
from math import prod

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.encoders.pooled_stem import PooledStem
from muzero.network.towers import LeanStem

DEFAULT_CHANNELS = 32
"""Channels of an image encoder if `network.num_channels` is 0."""
LARGEST_GRID = 16
"""Images with no longer side are grids of objects, in which striding would lose single cells."""

Shapes = Mapping[str, tuple[int, ...]]


class PartsEncoder(nn.Module):
    """Convolutions for each image and one hidden layer for all other parts together.

    Every branch ends in `network.latent_size` features, so that a few numbers are not outweighed
    by a large image.

    Args:
        num_frames: Number of frames that are stacked in each part.
    """

    def __init__(self, shapes: Shapes, config: MLPConfig, norm: str, num_frames: int = 1) -> None:
        super().__init__()
        width = config.latent_size
        # Lists, because nn.ModuleDict rejects names with dots.
        self.image_names = [name for name, shape in shapes.items() if len(shape) == 3]
        self.vector_names = [name for name in shapes if name not in self.image_names]
        self.images = nn.ModuleList(
            _image_encoder(shapes[name], config, norm, num_frames) for name in self.image_names
        )
        size = sum(prod(shapes[name]) for name in self.vector_names)
        self.vectors = nn.Sequential(nn.Linear(size, width), nn.ReLU()) if size else None
        self.num_features = width * (len(self.images) + bool(size))

    def forward(self, parts: Mapping[str, Tensor]) -> Tensor:
        """Maps floating-point parts `[B, ...]` to features `[B, num_features]`."""
        features = [
            encoder(parts[name].contiguous(memory_format=torch.channels_last))
            for name, encoder in zip(self.image_names, self.images, strict=True)
        ]
        if self.vectors is not None:
            vector = torch.cat([parts[name].flatten(1) for name in self.vector_names], 1)
            features.append(self.vectors(vector))
        return torch.cat(features, 1)


def _image_encoder(
    shape: tuple[int, ...], config: MLPConfig, norm: str, num_frames: int
) -> nn.Module:
    planes, *sides = shape
    channels = config.num_channels or DEFAULT_CHANNELS
    stem: nn.Module
    if config.global_pooling:
        stem = PooledStem(planes, channels, sides, config.view_radius)
        channels, cells = stem.num_outputs, 1
    elif max(sides) <= LARGEST_GRID:
        stem = nn.Sequential(nn.Conv2d(planes, channels, 3, padding=1), nn.ReLU())
        cells = prod(sides)
    else:
        differenced = num_frames if config.frame_differences else 1
        stem = LeanStem(planes, channels, sides, config.downsample, norm, differenced)
        cells = prod(-(-side // config.downsample) for side in sides)
    return nn.Sequential(stem, nn.Flatten(), nn.Linear(channels * cells, config.latent_size))
