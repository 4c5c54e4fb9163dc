"""Builds the encoder that the settings and the observation call for."""

from math import prod

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.base import NetworkSpec
from muzero.network.encoders.choice import choose_encoder, reads_parts
from muzero.network.encoders.images import IMAGE_ENCODERS, Images, ImageStem, encode_images
from muzero.network.encoders.memory import MemoryEncoder
from muzero.network.encoders.parts import PartsEncoder
from muzero.network.structured import StructuredSpec


def make_encoder(config: MLPConfig, spec: NetworkSpec) -> "ObservationEncoder":
    """Returns the encoder for a network with an MLP backbone, with its width as `num_features`."""
    if reads_parts(config, spec):
        parts = make_parts_encoder(config, spec)
        return ObservationEncoder(spec, parts, parts.num_features)
    stem = make_stem(config, spec)
    return ObservationEncoder(spec, *(stem or (None, prod(spec.observation_shape))))


def make_stem(config: MLPConfig, spec: NetworkSpec) -> ImageStem | None:
    """Returns the convolutions over whole observations, or None if those are flattened."""
    name = choose_encoder(config, spec)
    if name == "flat":
        return None
    images = Images(spec.observation_shape, spec.num_stacked_frames, config.norm)
    stem = IMAGE_ENCODERS[name](config, images)
    # Channels-last convolutions are twice as fast on a CPU.
    stem.layers.to(memory_format=torch.channels_last)
    return stem


def make_parts_encoder(config: MLPConfig, spec: NetworkSpec) -> PartsEncoder | MemoryEncoder:
    """Returns the encoder of the scaled parts that `StructuredSpec.unpack` extracts."""
    assert isinstance(spec, StructuredSpec)
    name = choose_encoder(config, spec)
    if config.memory != "none":
        return MemoryEncoder(spec, config, name)
    return PartsEncoder(spec.part_shapes, config, name, config.norm, spec.num_stacked_frames)


class ObservationEncoder(nn.Module):
    """Maps observations `[B, *O]`, as they are stored, to features `[B, num_features]`.

    Args:
        layers: An encoder of parts, a stem's layers, or None to only scale and flatten.
    """

    like: Tensor
    """An empty tensor that follows the module's dtype, since there may be no parameters."""

    def __init__(self, spec: NetworkSpec, layers: nn.Module | None, num_features: int) -> None:
        super().__init__()
        self.spec, self.layers, self.num_features = spec, layers, num_features
        self.register_buffer("like", torch.empty(0), persistent=False)

    def forward(self, observation: Tensor) -> Tensor:
        """Casts, scales and encodes observations of any dtype."""
        dtype, scale = self.like.dtype, self.spec.observation_scale
        if self.layers is None:
            return observation.flatten(1).to(dtype) * scale
        if isinstance(self.layers, PartsEncoder | MemoryEncoder):
            assert isinstance(self.spec, StructuredSpec)
            features: Tensor = self.layers(self.spec.unpack(observation, dtype))
            return features
        return encode_images(self.layers, observation, scale, dtype)
