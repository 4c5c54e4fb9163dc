"""The spec of a network whose observations have named parts, and the built-in encoders for them.

Shapes: `B` batch size, `S` stacked frames, `R` elements in one flat frame.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from math import prod

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.envs.layout import FrameLayout
from muzero.network.base import NetworkSpec
from muzero.network.encoders.pooled_stem import PooledStem
from muzero.network.towers import LeanStem

DEFAULT_CHANNELS = 32
"""Channels of an image encoder if `network.num_channels` is 0."""
LARGEST_GRID = 16
"""Images with no longer side are grids of objects, in which striding would lose single cells."""
NUM_HEADS = 4

Shapes = Mapping[str, tuple[int, ...]]


@dataclass(frozen=True, slots=True, kw_only=True)
class StructuredSpec(NetworkSpec):
    """A `NetworkSpec` for observations with named parts, which `unpack` extracts."""

    layout: FrameLayout

    @property
    def part_shapes(self) -> dict[str, tuple[int, ...]]:
        """The shape of each part that `unpack` returns, without the batch axis."""
        return {
            part.name: (self.num_stacked_frames * part.shape[0], *part.shape[1:])
            for part in self.layout.parts
        }

    def unpack(self, observation: Tensor, dtype: torch.dtype | None = None) -> dict[str, Tensor]:
        """Splits observations into parts `[B, *part_shapes[name]]`.

        The stacked frames of a part are concatenated along its first axis, oldest first.

        Args:
            observation: `[B, S R]` as stored. In place of packed bytes, which ONNX cannot
                reinterpret, an export passes the values of all parts as float32 `[B, S, values]`.
            dtype: Convert to this floating-point type and scale, so that pixels are in [0, 1].
                None returns the parts as they are stored.

        Raises:
            ValueError: Packed observations were converted from uint8 to another dtype.
        """
        layout = self.layout
        if layout.is_packed and observation.dim() == 3 and observation.is_floating_point():
            layout = FrameLayout(layout.parts)
        if layout.is_packed and observation.dtype != torch.uint8:
            raise ValueError(
                f"observations with an image part are packed bytes, but these are "
                f"{observation.dtype}; unpack them before converting or scaling them"
            )
        batch_size = observation.shape[0]  # `len` would fix the batch size of an export
        frames = observation.reshape(batch_size, self.num_stacked_frames, layout.size)
        parts, shapes = {}, self.part_shapes
        for part, position in layout.slices():
            values = frames[:, :, position]
            if layout.is_packed and part.dtype == "float32":
                values = values.contiguous().view(torch.float32)
            if dtype is not None:
                values = values.to(dtype) if part.scale == 1.0 else values.to(dtype) * part.scale
            elif layout is not self.layout:
                values = values.to(getattr(torch, part.dtype))
            parts[part.name] = values.reshape(batch_size, *shapes[part.name])
        return parts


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


class MemoryEncoder(nn.Module):
    """Encodes each stacked frame with shared weights, then reads the sequence.

    The reader is a GRU, or one transformer layer with learned positions. No state is carried from
    one observation to the next, so replayed and reanalyzed positions need no burn-in.
    """

    def __init__(self, spec: StructuredSpec, config: MLPConfig) -> None:
        super().__init__()
        self.num_frames, self.num_features = spec.num_stacked_frames, config.latent_size
        self.shapes = {part.name: part.shape for part in spec.layout.parts}
        width = self.num_features
        # BatchNorm would see `S` correlated frames per sample, so the tokens use LayerNorm.
        self.frame = PartsEncoder(self.shapes, config, "none")
        self.token = nn.Sequential(nn.Linear(self.frame.num_features, width), nn.LayerNorm(width))
        self.reader = (
            _Recurrent(width) if config.memory == "gru" else _Attention(width, self.num_frames)
        )

    def forward(self, parts: Mapping[str, Tensor]) -> Tensor:
        """Maps stacked floating-point parts to features `[B, num_features]`."""
        frames = {name: parts[name].reshape(-1, *shape) for name, shape in self.shapes.items()}
        tokens = self.token(self.frame(frames)).unflatten(0, (-1, self.num_frames))
        features: Tensor = self.reader(tokens)
        return features


class _Recurrent(nn.Module):
    """Returns a GRU's last state."""

    def __init__(self, width: int) -> None:
        super().__init__()
        # Unlike nn.GRU, a cell has no flat weight buffer that copies of the network would lose.
        self.cell = nn.GRUCell(width, width)
        with torch.no_grad():
            # The update gate starts mostly closed, so that gradients reach the oldest frames.
            self.cell.bias_hh[width : 2 * width] += 2.0

    def forward(self, tokens: Tensor) -> Tensor:
        state = torch.zeros_like(tokens[:, 0])
        for token in tokens.unbind(1):
            state = self.cell(token, state)
        return state


class _Attention(nn.Module):
    """Returns the newest token after it has attended to all tokens.

    The representation's hidden layers follow, and serve as the feed-forward block.
    """

    def __init__(self, width: int, num_frames: int) -> None:
        super().__init__()
        self.positions = nn.Parameter(torch.randn(num_frames, width))
        self.attention = nn.MultiheadAttention(width, NUM_HEADS, batch_first=True)

    def forward(self, tokens: Tensor) -> Tensor:
        tokens = tokens + self.positions
        newest = tokens[:, -1:]
        attended: Tensor = self.attention(newest, tokens, tokens, need_weights=False)[0]
        return (newest + attended)[:, 0]
