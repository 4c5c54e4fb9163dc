"""An encoder of pixels that subtracts the background and looks closely at salient points.

Shapes: `B` batch size, `P` planes of all stacked frames, `H, W` image size, `G` glimpses, `N` cells
along a side of a glimpse, `Y, X` candidate centers along the height and the width.
"""

from collections.abc import Sequence
from math import ceil, log2, prod

import torch
from torch import Tensor, nn

from muzero.network.encoders.difference_conv import DifferenceConv
from muzero.network.precision import without_autocast

PATCH = 4
"""Kernel size and stride of the first convolution."""
BACKGROUND_RATE, BACKGROUND_STRIDE = 0.001, 8
"""The running statistics move at this rate per batch, and read every eighth image."""
MIN_VARIANCE = 1e-6
NUM_CELLS, MAX_CENTERS = 10, 64
EXTENT, BLUR = 3 / 8, 1 / 32
"""Side of a glimpse, and standard deviation of the saliency's blur, as fractions of the image's."""
TIE_BREAK = 1e-4
"""Relative preference for the next center, so that rounding does not decide between equal ones."""
GLIMPSE_GAIN, POSITION_GAIN = 0.1, 3.0
"""Give the glimpses and their few coordinates about the same weight as the feature map."""


class Foreground(nn.Module):
    """Subtracts the running mean image, and scales the remainder to unit variance.

    A static background has most of the variance of raw pixels, and would hide small objects from
    gradient descent. Unlike with BatchNorm, training and inference use the same statistics.
    """

    needs_float32 = True
    mean: Tensor
    variance: Tensor
    num_batches: Tensor

    def __init__(self, shape: Sequence[int]) -> None:
        super().__init__()
        self.register_buffer("mean", torch.zeros(1, *shape))
        self.register_buffer("variance", torch.ones(()))
        self.register_buffer("num_batches", torch.zeros((), dtype=torch.int64))

    def forward(self, images: Tensor) -> Tensor:
        """Standardizes images `[B, P, H, W]`. In training, it first updates the statistics."""
        if self.training:
            self.update(images.detach()[::BACKGROUND_STRIDE])
        scale, offset = self.affine()
        return torch.addcmul(offset, images, scale)

    def update(self, sample: Tensor) -> None:
        """Moves the running statistics towards those of the images `[n, P, H, W]`."""
        sample = sample.to(self.mean.dtype)
        rate = (1.0 / self.num_batches.add_(1)).clamp(min=BACKGROUND_RATE).to(sample.dtype)
        self.mean.lerp_(sample.mean(0, keepdim=True), rate)
        self.variance.lerp_((sample - self.mean).square().mean(), rate)

    def affine(self) -> tuple[Tensor, Tensor]:
        """Returns the scale, and the offset `[1, P, H, W]`, that standardize an image."""
        scale = (self.variance + MIN_VARIANCE).rsqrt()
        return scale, -scale * self.mean


class _Axis(nn.Module):
    """The linear filters along an image axis with `size` pixels."""

    blur: Tensor
    """`[Y, H]` Gaussian weights around each center."""
    cells: Tensor
    """`[Y, N, H]` triangular weights of the cells of a glimpse at each center."""
    coordinates: Tensor
    """`[Y]`."""

    def __init__(self, size: int) -> None:
        super().__init__()
        count, width = min(size, MAX_CENTERS), max(EXTENT * size / NUM_CELLS, 1.0)
        distance = torch.arange(size) - torch.linspace(0, size - 1, count)[:, None]
        deviations = distance / (BLUR * size)
        # Truncated, because the tails would give denormal numbers, which are slow.
        blur = (-0.5 * deviations.square()).exp() * (deviations.abs() < 4.0)
        offsets = torch.arange(NUM_CELLS)[:, None] - (NUM_CELLS - 1) / 2
        filters = {
            "blur": blur * (1.0 + TIE_BREAK * torch.arange(count)[:, None]),
            "cells": (1.0 - (distance[:, None] / width - offsets).abs()).clamp(min=0.0) / width,
            "coordinates": torch.linspace(-POSITION_GAIN, POSITION_GAIN, count),
        }
        for name, weights in filters.items():
            self.register_buffer(name, weights, persistent=False)


class Glimpses(nn.Module):
    """Crops around the brightest, the darkest and the most changed spot of the foreground.

    Rewards often depend on the offset between two objects, to within a pixel. Strided convolutions
    must learn that again at every position, whereas a crop around one object shows the other at
    the same place. There are no parameters. A single frame has no glimpse of change.
    """

    def __init__(self, shape: Sequence[int], num_frames: int) -> None:
        super().__init__()
        planes, height, width = shape
        self.rows, self.columns, self.num_frames = _Axis(height), _Axis(width), num_frames
        self.count = 2 + (num_frames > 1)
        self.num_outputs = self.count * (planes * NUM_CELLS**2 + 2)

    def centers(self, images: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the indices `[B, G]` of the salient centers along the height and the width."""
        planes = images.unbind(1)
        count = len(planes) // self.num_frames
        newest = sum(planes[-count:-1], planes[-1]).contiguous()
        brightness = self._blurred(newest)
        peaks = [_peak(brightness), _peak(-brightness)]
        if self.num_frames > 1:
            previous = sum(planes[-2 * count : -count - 1], planes[-count - 1])
            peaks.append(_peak(self._blurred((newest - previous).abs())))
        rows, columns = zip(*peaks, strict=True)
        return torch.stack(rows, 1), torch.stack(columns, 1)

    def _blurred(self, image: Tensor) -> Tensor:
        # bfloat16 cannot resolve `TIE_BREAK`, so the learner would crop elsewhere than the actors.
        with without_autocast(image.device):
            return self.rows.blur @ (image @ self.columns.blur.T)

    def forward(self, images: Tensor) -> Tensor:
        """Maps foregrounds `[B, P, H, W]` to the crops and their coordinates `[B, num_outputs]`."""
        (row, column), (_, planes, _, width) = self.centers(images), images.shape
        strips = self.rows.cells[row].flatten(1, 2) @ images.permute(0, 2, 3, 1).flatten(2)
        strips = strips.reshape(-1, NUM_CELLS, width, planes).permute(0, 3, 1, 2).flatten(1, 2)
        crops = strips @ self.columns.cells[column.flatten()].transpose(1, 2)
        return self.features(crops, row, column)

    def features(self, crops: Tensor, row: Tensor, column: Tensor) -> Tensor:
        """Joins the differences of the frames of crops `[B G, ...]` with their centers `[B, G]`."""
        frames = crops.flatten(1).unflatten(1, (self.num_frames, -1))
        crops = torch.cat([frames[:, 1:] - frames[:, :-1], frames[:, -1:]], 1)
        crops = GLIMPSE_GAIN * crops.reshape(row.shape[0], -1)
        return torch.cat([crops, self.rows.coordinates[row], self.columns.coordinates[column]], 1)


def _peak(maps: Tensor) -> tuple[Tensor, Tensor]:
    """Returns the row and column `[B]` of the maximum of `[B, Y, X]`, faster than a flat argmax."""
    row = maps.amax(2).argmax(1)
    return row, maps.gather(1, row[:, None, None].expand(-1, 1, maps.shape[2]))[:, 0].argmax(1)


class GlimpseStem(nn.Module):
    """Strided convolutions and `Glimpses` of the `Foreground`, side by side.

    Args:
        shape: `(P, H, W)`.
        factor: Total downsampling factor of the convolutions, at least 4.
    """

    def __init__(self, shape: Sequence[int], num_frames: int, channels: int, factor: int) -> None:
        super().__init__()
        planes, *sides = shape
        width = channels if factor == PATCH else max(channels // 2, 1)
        above, left = ((-side % PATCH + 1) // 2 for side in sides)
        first = nn.Conv2d(planes, width, PATCH, PATCH, (above, left))
        if num_frames > 1:
            first = DifferenceConv(first, num_frames, still_gain=1.0)
        layers: list[nn.Module] = [first, nn.ReLU(inplace=True)]
        for _ in range(int(log2(factor // PATCH))):
            layers += [nn.Conv2d(width, channels, 3, 2, 1), nn.ReLU(inplace=True)]
            width = channels
        self.foreground, self.glimpses = Foreground(shape), Glimpses(shape, num_frames)
        self.convolutions = nn.Sequential(*layers)
        num_cells = prod(ceil(side / factor) for side in sides)
        self.num_outputs = channels * num_cells + self.glimpses.num_outputs

    def forward(self, images: Tensor) -> Tensor:
        """Maps images `[B, P, H, W]` to features `[B, num_outputs, 1, 1]`."""
        images = self.foreground(images)
        return self.join(images, self.glimpses(images))[:, :, None, None]

    def join(self, foreground: Tensor, glimpses: Tensor) -> Tensor:
        """Returns the convolutions of the foreground, followed by its glimpses."""
        features = self.convolutions(foreground).permute(0, 2, 3, 1).flatten(1)
        return torch.cat([features, glimpses], 1)
