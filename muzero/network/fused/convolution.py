"""3x3 convolutions of small boards in training, with a fifth of the multiplications (Toom-Cook, or Winograd's, over a whole board).

To convolve a line of `H` squares with 3 weights is to multiply two polynomials, and their product is known by its values at `H + 2`
points. So board and kernel are evaluated at `(H + 2) (W + 2)` points, channels are mixed there by one matrix product each, and the board is
interpolated back: 72 products for connect four instead of 378. All three steps are linear, so the way back is their transposes.

Interpolation magnifies rounding, the more the longer a line is: to 6e-6 of a result's size at 6 x 7 and 1e-4 at 9 x 9, which is still
below that of TF32, in which torch convolves on CUDA.

Letters: `B` positions, `C` and `D` channels before and after, `H, W` sides of the board.
"""

from functools import cache
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.fused.board_kernels import Basis, convolve_boards, kernel_gradient, room_for
from muzero.network.fused.fusing import as_rows, empty_channels_last, fuses_layer
from muzero.network.fused.kernels import Array
from muzero.network.fused.vectors import PANEL

MIN_SIDE, MAX_SIDE = 3, 9


def convolve(conv: nn.Conv2d, x: Tensor) -> Tensor:
    """`conv(x)` of `[B, C, H, W]`, by the fastest way that there is for its sizes."""
    if not fuses_layer(x):
        return conv(x)
    if (conv.kernel_size, conv.stride, conv.padding) == ((1, 1), (1, 1), (0, 0)):
        # One matrix product, in two thirds of a convolution's time.
        return F.linear(x.movedim(1, -1), conv.weight.flatten(1), conv.bias).movedim(-1, 1)
    if not _pays(conv, x):
        return conv(x)
    y = FusedConvolution.apply(x, conv.weight)
    return y if conv.bias is None else y + conv.bias[:, None, None]


def _pays(conv: nn.Conv2d, x: Tensor) -> bool:
    num_positions, _, *sides = x.shape
    after, before = conv.weight.shape[:2]
    return (
        (conv.kernel_size, conv.stride, conv.padding) == ((3, 3), (1, 1), (1, 1))
        and all(MIN_SIDE <= side <= MAX_SIDE for side in sides)
        and x.shape[1] == before >= PANEL
        and after % PANEL == 0
        # To transform the kernel costs as much as so many positions.
        and num_positions >= after
    )


class FusedConvolution(torch.autograd.Function):
    """`conv2d(x, weight, padding=1)` of `[B, C, H, W]` and `[D, C, 3, 3]`, channels last; `convolve` knows the sizes that it takes."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, weight: Tensor) -> Tensor:
        """See the class."""
        ctx.save_for_backward(x, weight)
        num_positions, _, height, width = x.shape
        y = empty_channels_last(num_positions, len(weight), height, width)
        room = room_for(height, width, max(weight.shape))
        kernel = _boards(weight.transpose(0, 1))
        convolve_boards(_bases(height, width), _boards(x), kernel, _boards(y), room)
        return y

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor, Tensor]:
        """See the class."""
        x, weight = ctx.saved_tensors
        _, num_channels, height, width = x.shape
        to_x, to_y = empty_channels_last(*x.shape), _boards(gradient)
        to_kernel = empty_channels_last(num_channels, len(weight), 3, 3)
        bases, room = _bases(height, width), room_for(height, width, max(weight.shape))
        kernel_gradient(bases, _boards(x), _boards(to_kernel), to_y, room)
        convolve_boards(bases[::-1], to_y, _boards(weight), _boards(to_x), room)
        return to_x, to_kernel.transpose(0, 1)


def _boards(x: Tensor) -> Array:
    """`[B, C, H, W]` -> `[B, H, W, C]`."""
    _, num_channels, height, width = x.shape
    return as_rows(x, height, width, num_channels)


@cache
def _bases(height: int, width: int) -> tuple[Basis, Basis, Basis]:
    """Of input, kernel and output."""
    of_input, of_kernel, of_output = map(Basis, _line(height), _line(width))
    return of_input, of_kernel, of_output


def _line(length: int) -> list[Array]:
    """What evaluates a line, what evaluates a kernel, and what interpolates their product: `[points, squares]` each."""
    # Points (cos : sin) evenly around the projective line keep rounding small.
    angles = np.pi * np.arange(length + 2)[:, None] / (length + 2)
    line, kernel, product = (
        np.sin(angles) ** degree * np.cos(angles) ** degree[::-1]
        for degree in map(np.arange, (length, 3, length + 2))
    )
    # Torch correlates, so the kernel is turned; a product's first and last term lie beside the board.
    matrices = line, kernel[:, ::-1], np.linalg.inv(product)[1:-1].T
    return [np.ascontiguousarray(matrix, np.float32) for matrix in matrices]
