"""Whole-board Toom-Cook (Winograd) 3x3 convolution for training on small boards.

Convolving a line of `H` squares with 3 weights is a polynomial multiplication, whose result is
determined by its values at `H + 2` points. The board and the kernel are therefore evaluated at `(H
+ 2) (W + 2)` points, the channels are mixed by one matrix multiplication per point, and the result
is interpolated back. That takes about a fifth of the multiplications: 72 instead of 378 for Connect
Four. All three steps are linear, so the backward pass applies their transposes.

Interpolation amplifies rounding errors, more so on larger boards: the relative error is 6e-6 at 6 x
7 and 1e-4 at 9 x 9. That is still below the error of TF32, which torch uses for convolutions on
CUDA.

Shapes: `B` batch size, `C` input channels, `D` output channels, `H, W` board size.
"""

from functools import cache
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.accel.training.board_kernels import Basis, convolve_boards, kernel_gradient, room_for
from muzero.accel.training.fusing import as_rows, empty_channels_last, fuses_layer, padded
from muzero.accel.training.kernels import Array
from muzero.accel.training.vectors import PANEL

MIN_SIDE, MAX_SIDE = 3, 9


def convolve(conv: nn.Conv2d, x: Tensor) -> Tensor:
    """Compute `conv(x)` for `x` `[B, C, H, W]` with the fastest implementation for its shape."""
    if not fuses_layer(x):
        return conv(x)
    if (conv.kernel_size, conv.stride, conv.padding) == ((1, 1), (1, 1), (0, 0)):
        # As one matrix multiplication, this takes two thirds of the convolution's time.
        return F.linear(x.movedim(1, -1), conv.weight.flatten(1), conv.bias).movedim(-1, 1)
    if not _benefits_from_transform(conv, x):
        return conv(x)
    y = FusedConvolution.apply(x, conv.weight)
    return y if conv.bias is None else y + conv.bias[:, None, None]


def _benefits_from_transform(conv: nn.Conv2d, x: Tensor) -> bool:
    num_positions, _, *sides = x.shape
    after, before = conv.weight.shape[:2]
    return (
        (conv.kernel_size, conv.stride, conv.padding) == ((3, 3), (1, 1), (1, 1))
        and all(MIN_SIDE <= side <= MAX_SIDE for side in sides)
        and x.shape[1] == before >= PANEL
        and after >= PANEL
        # Transforming the kernel costs about as much as transforming this many positions.
        and num_positions >= after
    )


class FusedConvolution(torch.autograd.Function):
    """`conv2d(x, weight, padding=1)` for `x` `[B, C, H, W]` and `weight` `[D, C, 3, 3]`.

    The output is channels-last. Call it through `convolve`, which checks that the shape is
    supported.
    """

    @staticmethod
    def forward(ctx: Any, x: Tensor, weight: Tensor) -> Tensor:
        """Compute the convolution."""
        ctx.save_for_backward(x, weight)
        num_positions, _, height, width = x.shape
        y = empty_channels_last(num_positions, len(weight), height, width)
        room = room_for(height, width, max(weight.shape))
        kernel = _boards(weight.transpose(0, 1))
        convolve_boards(bases_for(height, width), _boards(x), kernel, _boards(y), room)
        return y

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor, Tensor]:
        """Return the gradients of the input and the weight."""
        x, weight = ctx.saved_tensors
        _, num_channels, height, width = x.shape
        to_x = empty_channels_last(*x.shape)
        to_y = _boards(gradient)
        whole_vectors = padded(torch.from_numpy(to_y)).numpy()
        to_kernel = empty_channels_last(num_channels, whole_vectors.shape[3], 3, 3)
        bases = bases_for(height, width)
        room = room_for(height, width, max(to_kernel.shape))
        kernel_gradient(bases, _boards(x), _boards(to_kernel), whole_vectors, room)
        convolve_boards(bases[::-1], to_y, _boards(weight), _boards(to_x), room)
        return to_x, to_kernel.transpose(0, 1)[: len(weight)]


def _boards(x: Tensor) -> Array:
    """Convert a tensor `[B, C, H, W]` to an array `[B, H, W, C]`."""
    _, num_channels, height, width = x.shape
    return as_rows(x, height, width, num_channels)


@cache
def bases_for(height: int, width: int) -> tuple[Basis, Basis, Basis]:
    """Return the transforms of the input, the kernel and the output."""
    of_input, of_kernel, of_output = map(Basis, _line(height), _line(width), strict=True)
    return of_input, of_kernel, of_output


def _line(length: int) -> list[Array]:
    """Return the 1D input, kernel and interpolation matrices, each `[points, squares]`."""
    # Points (cos : sin) spaced evenly on the projective line keep rounding errors small.
    angles = np.pi * np.arange(length + 2)[:, None] / (length + 2)
    line, kernel, product = (
        np.sin(angles) ** degree * np.cos(angles) ** degree[::-1]
        for degree in map(np.arange, (length, 3, length + 2))
    )
    # Torch computes cross-correlation, so the kernel is flipped. The first and last coefficients of
    # the product fall outside the board.
    matrices = line, kernel[:, ::-1], np.linalg.inv(product)[1:-1].T
    return [np.ascontiguousarray(matrix, np.float32) for matrix in matrices]
