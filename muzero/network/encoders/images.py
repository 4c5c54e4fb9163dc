"""The table of image encoders, which `network.encoder` selects from."""

from collections.abc import Callable
from math import prod
from typing import NamedTuple

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.encoders.glimpse_stem import GlimpseStem
from muzero.network.encoders.pooled_stem import PooledStem
from muzero.network.towers import LeanStem

DEFAULT_CHANNELS = 32
"""Channels of an image encoder if `network.num_channels` is 0."""


class Images(NamedTuple):
    """The input of an image encoder."""

    shape: tuple[int, ...]
    """`(channels, height, width)`, with the channels of all stacked frames."""
    num_frames: int
    norm: str
    """`batch` or `none`."""


class ImageStem(NamedTuple):
    """Layers that map scaled images `[B, *shape]` to feature maps `[B, C, H, W]`."""

    layers: nn.Module
    num_features: int
    """`C H W`."""


def stem_channels(config: MLPConfig) -> int:
    """Returns the number of channels of an image encoder."""
    return config.num_channels or DEFAULT_CHANNELS


def _strided(config: MLPConfig, images: Images, num_differenced: int = 1) -> ImageStem:
    (planes, *sides), channels, factor = images.shape, stem_channels(config), config.downsample
    layers = LeanStem(planes, channels, sides, factor, images.norm, num_differenced)
    return ImageStem(layers, channels * prod(-(-side // factor) for side in sides))


def _motion(config: MLPConfig, images: Images) -> ImageStem:
    return _strided(config, images, images.num_frames)


def _grid(config: MLPConfig, images: Images) -> ImageStem:
    planes, *sides = images.shape
    layers = PooledStem(planes, stem_channels(config), sides, config.view_radius)
    return ImageStem(layers, layers.num_outputs)


def _glimpse(config: MLPConfig, images: Images) -> ImageStem:
    layers = GlimpseStem(images.shape, images.num_frames, stem_channels(config), config.downsample)
    return ImageStem(layers, layers.num_outputs)


IMAGE_ENCODERS: dict[str, Callable[[MLPConfig, Images], ImageStem]] = {
    "conv": _strided,
    "motion": _motion,
    "grid": _grid,
    "glimpse": _glimpse,
}


def encode_images(layers: nn.Module, images: Tensor, scale: float, dtype: torch.dtype) -> Tensor:
    """Applies a stem's layers to unscaled images of any dtype, and returns `[B, num_features]`."""
    # This is memory-bound, so reorder the pixels while they are bytes and scale in place.
    if images.shape[1] > 1:  # three times as fast on a CPU as a change of the memory format
        images = torch.stack(images.unbind(1), 3).permute(0, 3, 1, 2)
    x = images.to(memory_format=torch.channels_last).to(dtype, copy=True).mul_(scale)
    # Flattening in channels-last order needs no copy.
    features: Tensor = layers(x).permute(0, 2, 3, 1).flatten(1)
    return features
