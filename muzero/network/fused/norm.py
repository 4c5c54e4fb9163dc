"""Batch norm, residual and ReLU as one pass over memory, and the way back as one or two.

In torch they are a dozen, which take half as long as the convolution in front of them.

Kernels see several pixels as one row, with what belongs to a channel repeated along it: a row of 8 or 32 channels alone is too short for
vectors, and a float32 sum over all pixels too long to be exact.

Letters: `n` positions, `C` channels, `r` rows of a kernel, `W` their width, a multiple of `C`.
"""

import math
from typing import Any

import numpy as np
import torch
from torch import Tensor

from mcts.jit import compiled
from muzero.network.fused.fusing import as_rows, empty_channels_last
from muzero.network.fused.kernels import ZERO, Array

MAX_WIDTH = 512
"""Of a row of several pixels: some of them stay in the first-level cache."""


class FusedNorm(torch.autograd.Function):
    """`relu((x - mean) * inverse * weight + bias + skip)`, `inverse` being one over the deviation.

    Arguments: `x` `[n, C, ...]`, `skip` of that shape or None, weight and bias `[C]`, epsilon, `num_counted`, mean and inverse `[C]`.
    If the last two are None, they are those of the first `num_counted` positions. Returns the result, channels last, and the
    statistics if they were made here: what later calls send back to them goes on to those positions.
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
        """See the class."""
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
        """See the class."""
        x, y, *of_channels = ctx.saved_tensors
        gradient, *of_later_calls = gradients
        weight, mean, inverse, *later = (t.numpy(force=True) for t in of_channels + of_later_calls)
        to_x = empty_channels_last(*x.shape)
        to_skip = empty_channels_last(*x.shape) if ctx.has_skip else None
        rows, outputs, given, to_rows = (as_rows(t, ctx.width) for t in (x, y, gradient, to_x))
        passed = rows[:0] if to_skip is None else as_rows(to_skip, ctx.width)
        with np.errstate(all="ignore"):  # a step that is not finite is the learner's to tell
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
    """`[C]` -> `[W]`."""
    row = np.empty(width, np.float32)
    for j in range(width):
        row[j] = of_channels[j % len(of_channels)]
    return row


@compiled(error_model="numpy")
def _by_channel(row: Array, num_channels: int, factor: float) -> Array:
    """`[W]` -> `factor` times the sums `[C]`."""
    sums = np.empty(num_channels, np.float32)
    for channel in range(num_channels):
        total = 0.0
        for j in range(channel, len(row), num_channels):
            total += row[j]
        sums[channel] = factor * total
    return sums


@compiled(error_model="numpy", fastmath={"contract"})
def _measure(x: Array, num_channels: int, epsilon: float) -> tuple[Array, Array]:
    """`[r, W]` -> mean and one over the deviation `[C]`."""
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
    """Add `(x - mean) * slope + offset`, of `[r, W]` and three `[C]`, to the first `r` rows of `to_x`."""
    num_rows, width = x.shape
    mean, slope, offset = _repeated(mean, width), _repeated(slope, width), _repeated(offset, width)
    for i in range(num_rows):
        for j in range(width):
            to_x[i, j] += (x[i, j] - mean[j]) * slope[j] + offset[j]


@compiled(error_model="numpy", fastmath={"contract"})
def _activate(x: Array, skip: Array, mean: Array, scale: Array, bias: Array, y: Array) -> None:
    """`y = relu((x - mean) * scale + bias + skip)`, of `[r, W]` and three `[C]`; `skip` may be empty."""
    num_rows, width = x.shape
    mean, scale, bias = _repeated(mean, width), _repeated(scale, width), _repeated(bias, width)
    nothing = np.zeros(width, np.float32)
    for i in range(num_rows):
        added = skip[i] if len(skip) else nothing
        for j in range(width):
            total = (x[i, j] - mean[j]) * scale[j] + bias[j] + added[j]
            y[i, j] = ZERO if total <= ZERO else total  # a NaN passes


@compiled(error_model="numpy", fastmath={"contract"})
def _activate_backward(
    x: Array, y: Array, gradient: Array, mean: Array, scale: Array, to_x: Array, to_skip: Array
) -> tuple[Array, Array]:
    """Gradient of `y` of `_activate` -> `to_x`, and `to_skip` unless it is empty; returns those of bias and scale `[C]`."""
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
