"""Fused BatchNorm, residual addition and ReLU: one memory pass forward, one or two backward.

PyTorch needs about a dozen passes, which take half as long as the preceding convolution.

The kernels treat several pixels as one row and repeat the per-channel values along it. A row of
only 8 or 32 channels is too short to vectorize, and a float32 sum over all pixels is too long to be
accurate.

Shapes: `n` batch size, `C` channels, `r` kernel rows, `W` row width (a multiple of `C`).
"""

import math
from typing import Any

import numpy as np
import torch
from torch import Tensor

from mcts.jit import compiled
from muzero.accel.training.fusing import as_rows, empty_channels_last
from muzero.accel.training.kernels import ZERO, Array

MAX_WIDTH = 512
"""Maximum width of a multi-pixel row, so that several rows fit in the L1 cache."""


class FusedNorm(torch.autograd.Function):
    """Computes `relu((x - mean) * inverse * weight + bias + skip)`, with `inverse = 1 / std`.

    The arguments are `x` `[n, C, ...]`, `skip` (same shape, or None), `weight` and `bias` `[C]`,
    `epsilon`, `num_counted`, and `mean` and `inverse` `[C]`. If the last two are None, they are
    computed from the first `num_counted` batch elements and returned after the channels-last
    result. Gradients that later calls send to these statistics flow on to those batch elements.
    """

    @staticmethod
    def forward(
        ctx: Any,
        x: Tensor,
        skip: Tensor | None,
        weight: Tensor,
        bias: Tensor,
        epsilon: float,
        num_counted: int,
        mean: Tensor | None,
        inverse: Tensor | None,
    ) -> tuple[Tensor, ...]:
        """Return the output, followed by the statistics if this call computed them."""
        num_positions, num_channels, *sides = x.shape
        num_counted = min(num_counted, num_positions)
        together = math.gcd(num_positions, num_counted) * math.prod(sides)
        most = max(MAX_WIDTH // num_channels, 1)
        width = num_channels * max(d for d in range(1, most + 1) if together % d == 0)
        rows, made = as_rows(x, width), []
        ctx.width, ctx.num_counted_rows, ctx.has_skip = width, 0, skip is not None
        if mean is None or inverse is None:
            ctx.num_counted_rows = len(rows) * num_counted // num_positions
            measured = _measure(rows[: ctx.num_counted_rows], num_channels, epsilon)
            mean, inverse = made = [torch.from_numpy(each) for each in measured]
        y = empty_channels_last(*x.shape)
        added = rows[:0] if skip is None else as_rows(skip, width)
        scale = weight * inverse
        _activate(rows, added, mean.numpy(), scale.numpy(), bias.numpy(), as_rows(y, width))
        ctx.save_for_backward(x, y, weight, mean, inverse)
        return y, *made

    @staticmethod
    def backward(ctx: Any, *gradients: Tensor) -> tuple[Tensor | None, ...]:
        """Return the gradients of `x`, `skip`, `weight`, `bias` and any given statistics."""
        x, y, *of_channels = ctx.saved_tensors
        gradient, *of_later_calls = gradients
        weight, mean, inverse, *later = (t.numpy(force=True) for t in of_channels + of_later_calls)
        to_x = empty_channels_last(*x.shape)
        to_skip = empty_channels_last(*x.shape) if ctx.has_skip else None
        rows, outputs, given, to_rows = (as_rows(t, ctx.width) for t in (x, y, gradient, to_x))
        passed = rows[:0] if to_skip is None else as_rows(to_skip, ctx.width)
        with np.errstate(all="ignore"):  # the learner reports non-finite steps
            scale = weight * inverse
            to_bias, to_scale = _activate_backward(
                rows, outputs, given, mean, scale, to_rows, passed
            )
            to_mean, to_inverse = -to_bias * scale, to_scale * weight
            result = (
                to_x,
                to_skip,
                *map(torch.from_numpy, (to_scale * inverse, to_bias)),
                None,
                None,
            )
            if not later:
                return *result, *map(torch.from_numpy, (to_mean, to_inverse))
            counted = rows[: ctx.num_counted_rows]
            count = counted.size // len(mean)
            slope = (to_inverse + later[1]) * inverse**3 / -count
            _measure_backward(counted, mean, slope, (to_mean + later[0]) / count, to_rows)
        return *result, None, None


@compiled(error_model="numpy")
def _repeated(of_channels: Array, width: int) -> Array:
    """Tile per-channel values `[C]` to a row `[W]`."""
    row = np.empty(width, np.float32)
    for j in range(width):
        row[j] = of_channels[j % len(of_channels)]
    return row


@compiled(error_model="numpy")
def _by_channel(row: Array, num_channels: int, factor: float) -> Array:
    """Sum a row `[W]` by channel and multiply by `factor`, giving `[C]`."""
    sums = np.empty(num_channels, np.float32)
    for channel in range(num_channels):
        total = 0.0
        for j in range(channel, len(row), num_channels):
            total += row[j]
        sums[channel] = factor * total
    return sums


@compiled(error_model="numpy", fastmath={"contract"})
def _measure(x: Array, num_channels: int, epsilon: float) -> tuple[Array, Array]:
    """Return the per-channel mean and inverse standard deviation `[C]` of `x` `[r, W]`."""
    num_rows, width = x.shape
    total, squares = np.zeros(width, np.float32), np.zeros(width, np.float32)
    for i in range(num_rows):
        for j in range(width):
            total[j] += x[i, j]
    mean = _by_channel(total, num_channels, num_channels / x.size)
    means = _repeated(mean, width)
    for i in range(num_rows):
        for j in range(width):
            distance = x[i, j] - means[j]
            squares[j] += distance * distance
    inverse = _by_channel(squares, num_channels, num_channels / x.size)
    for channel in range(num_channels):
        inverse[channel] = 1.0 / math.sqrt(inverse[channel] + epsilon)
    return mean, inverse


@compiled(error_model="numpy", fastmath={"contract"})
def _measure_backward(x: Array, mean: Array, slope: Array, offset: Array, to_x: Array) -> None:
    """Add `(x - mean) * slope + offset` to `to_x[:r]`. `x` is `[r, W]` and the others `[C]`."""
    num_rows, width = x.shape
    mean, slope, offset = _repeated(mean, width), _repeated(slope, width), _repeated(offset, width)
    for i in range(num_rows):
        for j in range(width):
            to_x[i, j] += (x[i, j] - mean[j]) * slope[j] + offset[j]


@compiled(error_model="numpy", fastmath={"contract"})
def _activate(x: Array, skip: Array, mean: Array, scale: Array, bias: Array, y: Array) -> None:
    """Compute `y = relu((x - mean) * scale + bias + skip)`.

    `x`, `y` and `skip` are `[r, W]`, and the others are `[C]`. `skip` may be empty.
    """
    num_rows, width = x.shape
    mean, scale, bias = _repeated(mean, width), _repeated(scale, width), _repeated(bias, width)
    nothing = np.zeros(width, np.float32)
    for i in range(num_rows):
        added = skip[i] if len(skip) else nothing
        for j in range(width):
            total = (x[i, j] - mean[j]) * scale[j] + bias[j] + added[j]
            y[i, j] = ZERO if total <= ZERO else total  # NaN propagates


@compiled(error_model="numpy", fastmath={"contract"})
def _activate_backward(
    x: Array, y: Array, gradient: Array, mean: Array, scale: Array, to_x: Array, to_skip: Array
) -> tuple[Array, Array]:
    """Backpropagate through `_activate` into `to_x` and, unless it is empty, `to_skip`.

    Returns the gradients of `bias` and `scale`, each `[C]`.
    """
    (num_rows, width), num_channels = x.shape, len(mean)
    mean, scale = _repeated(mean, width), _repeated(scale, width)
    total, weighted = np.zeros(width, np.float32), np.zeros(width, np.float32)
    spare = np.empty(width, np.float32)
    for i in range(num_rows):
        passed = to_skip[i] if len(to_skip) else spare
        for j in range(width):
            given = gradient[i, j]
            kept = ZERO if y[i, j] <= ZERO else given
            passed[j] = kept
            total[j] += kept
            weighted[j] += kept * (x[i, j] - mean[j])
            to_x[i, j] = kept * scale[j]
    return _by_channel(total, num_channels, 1.0), _by_channel(weighted, num_channels, 1.0)
