"""The encoder of observations that have named parts."""

from collections.abc import Mapping
from math import prod

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.encoders.choice import is_grid
from muzero.network.encoders.images import IMAGE_ENCODERS, Images, ImageStem, stem_channels

Shapes = Mapping[str, tuple[int, ...]]


class PartsEncoder(nn.Module):
    """Convolutions for each image and one hidden layer for all other parts together.

    Every branch ends in `network.latent_size` features, so that a few numbers are not outweighed
    by a large image.

    Args:
        encoder: The key in `IMAGE_ENCODERS` of the images' encoder.
        num_frames: Number of frames that are stacked in each part.
    """

    def __init__(
        self, shapes: Shapes, config: MLPConfig, encoder: str, norm: str, num_frames: int = 1
    ) -> None:
        super().__init__()
        width = config.latent_size
        # Lists, because nn.ModuleDict rejects names with dots.
        self.image_names = [name for name, shape in shapes.items() if len(shape) == 3]
        self.vector_names = [name for name in shapes if name not in self.image_names]
        self.images = nn.ModuleList(
            _image_encoder(encoder, config, Images(shapes[name], num_frames, norm))
            for name in self.image_names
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


def _image_encoder(encoder: str, config: MLPConfig, images: Images) -> nn.Module:
    if encoder != "grid" and is_grid(images.shape):
        # One setting serves all parts, and strides that suit the others would erase this one.
        (planes, *sides), channels = images.shape, stem_channels(config)
        layers = nn.Sequential(nn.Conv2d(planes, channels, 3, padding=1), nn.ReLU())
        stem = ImageStem(layers, channels * prod(sides))
    else:
        stem = IMAGE_ENCODERS[encoder](config, images)
    output = nn.Linear(stem.num_features, config.latent_size)
    return nn.Sequential(stem.layers, nn.Flatten(), output)
