"""Stems, towers and heads of the residual networks.

Shapes: `B` batch size, `C, H, W` latent shape.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.base import NetworkSpec
from muzero.network.encoders.difference_conv import DifferenceConv
from muzero.network.growth import Units, declare_units
from muzero.network.layers import ActionPlanes, ConvNorm, ResidualBlock, zero_init
from muzero.network.row_actions import RowPlanes

LEAN_STRIDE = 4
"""Stride of the first convolution of a lean stem."""

SQUARE_GAIN = 4.0
"""Factor of a `SpatialHead`'s term for each square, whose few weights must grow quickly."""

SQUARE_FLOOR = 8.0
"""That term is at least `-SQUARE_FLOOR`, so that it is a shifted ReLU unit."""


class Head(nn.Module):
    """A 1x1 convolution, a hidden layer and a zero-initialized output layer."""

    def __init__(
        self,
        latent_shape: tuple[int, int, int],
        num_outputs: int,
        *,
        head_channels: int,
        head_hidden_size: int,
        norm: str,
    ):
        super().__init__()
        num_channels, height, width = latent_shape
        self.conv = ConvNorm(num_channels, head_channels, 1, norm)
        self.hidden = nn.Linear(head_channels * height * width, head_hidden_size)
        declare_units(self.hidden, inputs=[Units(head_channels, size=height * width)])
        self.output = zero_init(nn.Linear(head_hidden_size, num_outputs))

    def forward(self, x: Tensor) -> Tensor:
        """Maps `[B, C, H, W]` to `[B, num_outputs]`."""
        features = self.conv.activated(x).flatten(1)
        return self.output(self.hidden(features).relu_())

    def dense(self) -> "Head":
        """Returns a plain `Head` that computes the same function."""
        return self


class SpatialHead(Head):
    """A policy head that adds a term from each square's own features to that square's logit.

    All squares share the term's weights, so a pattern that is learned on one applies to all. In a
    plain `Head` it would have to be learned for each square, through the narrow hidden layer.

    Args:
        num_outputs: The squares in row-major order, and optionally a pass.
    """

    def __init__(self, latent_shape: tuple[int, int, int], num_outputs: int, **options: Any):
        super().__init__(latent_shape, num_outputs, **options)
        self.square = zero_init(nn.Linear(self.conv.conv.out_channels, 1))

    def forward(self, x: Tensor) -> Tensor:
        """Maps `[B, C, H, W]` to `[B, num_outputs]`."""
        features = self.conv.activated(x)
        logits = self.output(self.hidden(features.flatten(1)).relu_())
        terms = (SQUARE_GAIN * self.square(features.movedim(1, -1))).flatten(1)
        terms = terms.clamp(min=-SQUARE_FLOOR)
        return logits + F.pad(terms, (0, logits.shape[1] - terms.shape[1]))

    @torch.no_grad()
    def dense(self) -> Head:
        """Returns an equal `Head` with one more hidden unit per square, for compiled inference."""
        hidden, output, square = self.hidden, self.output, self.square
        num_squares = hidden.in_features // square.in_features
        selects = torch.eye(output.out_features, num_squares).to(output.weight)
        head = Head.__new__(Head)
        nn.Module.__init__(head)
        head.conv = self.conv
        head.hidden = _linear(
            torch.cat(
                (hidden.weight, torch.kron(SQUARE_GAIN * square.weight, selects[:num_squares]))
            ),
            torch.cat(
                (hidden.bias, (SQUARE_GAIN * square.bias + SQUARE_FLOOR).expand(num_squares))
            ),
        )
        head.output = _linear(
            torch.cat((output.weight, selects), 1), output.bias - SQUARE_FLOOR * selects.sum(1)
        )
        return head


def _linear(weight: Tensor, bias: Tensor) -> nn.Linear:
    """Returns a frozen layer with these tensors, without using torch's random generator."""
    layer = nn.Linear(weight.shape[1], weight.shape[0], device="meta")
    layer.weight = nn.Parameter(weight, requires_grad=False)
    layer.bias = nn.Parameter(bias, requires_grad=False)
    return layer


class Stem(nn.Sequential):
    """A sequence of layers in which each `ConvNorm` is followed by a ReLU."""

    def forward(self, x: Tensor) -> Tensor:
        """Maps images `[B, C_in, ...]` to `[B, C, H, W]`."""
        for layer in self:
            if isinstance(layer, ConvNorm):
                x = layer.activated(x)
            # `activated` includes the ReLU. The module stays because state-dict keys are indices.
            elif not isinstance(layer, nn.ReLU):
                x = layer(x)
        return x


class Downsample(Stem):
    """Halves an image `log2(factor)` times, as in MuZero's Atari network (appendix F).

    The first two halvings are strided convolutions, and the others are average pooling. With more
    than one halving, the first uses half of the channels. Odd sizes are rounded up.
    """

    def __init__(self, num_inputs: int, num_channels: int, factor: int, norm: str):
        layers: list[nn.Module] = []
        for level in range(int(math.log2(factor))):
            if level < 2:
                width = max(num_channels // 2, 1) if level == 0 and factor > 2 else num_channels
                layers += [ConvNorm(num_inputs, width, 3, norm, stride=2), nn.ReLU()]
                num_inputs = width
            else:
                layers.append(nn.AvgPool2d(3, stride=2, padding=1))
            layers.append(ResidualBlock(num_inputs, norm))
        if factor == 1:
            layers += [ConvNorm(num_inputs, num_channels, 3, norm), nn.ReLU()]
        super().__init__(*layers)


class LeanStem(Stem):
    """Cheap downsampling: DQN's 8x8 convolution with stride 4, then 3x3 ones with stride 2.

    If others follow, the first convolution has half of the channels. Odd sizes are rounded up.

    Args:
        shape: `(H, W)` of the image.
        factor: Total downsampling factor, at least 4.
        num_frames: If above 1, the first convolution is a `DifferenceConv` over this many frames.
    """

    def __init__(
        self,
        num_inputs: int,
        num_channels: int,
        shape: Sequence[int],
        factor: int,
        norm: str,
        num_frames: int = 1,
    ):
        width = num_channels if factor == LEAN_STRIDE else max(num_channels // 2, 1)
        # Pads to the next multiple of the stride, and by 2 on either side.
        above, left = (2 + (-side % LEAN_STRIDE + 1) // 2 for side in shape)
        first = ConvNorm(num_inputs, width, 8, norm, stride=LEAN_STRIDE, padding=(above, left))
        if num_frames > 1:
            first.conv = DifferenceConv(first.conv, num_frames)
        layers: list[nn.Module] = [first, nn.ReLU()]
        for _ in range(int(math.log2(factor // LEAN_STRIDE))):
            layers += [ConvNorm(width, num_channels, 3, norm, stride=2), nn.ReLU()]
            width = num_channels
        super().__init__(*layers)


@dataclass(frozen=True, slots=True, kw_only=True)
class Towers:
    """Factory for the parts of one network, which share a width and a kind of normalization.

    Args:
        downsample: Ratio of the image's size to the latent's. It is 1 for board games.
        stem: First part of the representation: `residual` (`Downsample`) or `lean` (`LeanStem`).
        spatial_policy: Whether the policy head is a `SpatialHead`.
    """

    spec: NetworkSpec
    num_channels: int
    downsample: int
    head_channels: int
    head_hidden_size: int
    norm: str
    stem: str = "residual"
    spatial_policy: bool = False

    @property
    def latent_shape(self) -> tuple[int, int, int]:
        """`(C, H, W)`, with odd image sizes rounded up."""
        height, width = (-(-side // self.downsample) for side in self.spec.observation_shape[1:])
        return self.num_channels, height, width

    def representation(self, num_planes: int, num_blocks: int) -> nn.Sequential:
        """Returns a stem and tower that map `[B, num_planes, ...]` to `[B, C, H, W]`."""
        if self.stem == "lean":
            shape = self.spec.observation_shape[1:]
            stem: nn.Module = LeanStem(
                num_planes, self.num_channels, shape, self.downsample, self.norm
            )
        else:
            stem = Downsample(num_planes, self.num_channels, self.downsample, self.norm)
        return nn.Sequential(stem, self.blocks(num_blocks))

    def action_planes(self) -> ActionPlanes | RowPlanes:
        """Returns the action encoder. Without downsampling, actions can mark board squares."""
        _, height, width = self.latent_shape
        if self.spec.actions.is_row:
            return RowPlanes(self.spec.actions, (height, width))
        factors, is_board = self.spec.action_factors, self.downsample == 1
        return ActionPlanes(self.spec.num_actions, height, width, board=is_board, factors=factors)

    def entry(self, num_planes: int) -> ConvNorm:
        """Returns a convolution from `[B, C + num_planes, H, W]` to `[B, C, H, W]`."""
        return ConvNorm(self.num_channels + num_planes, self.num_channels, 3, self.norm)

    def blocks(self, number: int) -> nn.Sequential:
        """Returns a tower of `number` residual blocks."""
        return nn.Sequential(*(ResidualBlock(self.num_channels, self.norm) for _ in range(number)))

    def policy_head(self) -> Head:
        """Returns a head that maps a latent state to the policy's outputs."""
        return self.head(self.spec.num_actions, SpatialHead if self.spatial_policy else Head)

    def head(self, num_outputs: int, kind: type[Head] = Head) -> Head:
        """Returns a head that maps a latent state to `num_outputs` outputs."""
        return kind(
            self.latent_shape,
            num_outputs,
            head_channels=self.head_channels,
            head_hidden_size=self.head_hidden_size,
            norm=self.norm,
        )
