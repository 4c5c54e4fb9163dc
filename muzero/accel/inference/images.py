"""Padded image buffers, and the jobs that run ResNet layers on them.

Shapes: `m` images, `C` channels, `H` and `W` image size, `P` pixels per image including padding.
"""

import math
from collections.abc import Sequence

import numpy as np
from torch import Tensor, nn

from muzero.accel.inference.layers import (
    VECTOR,
    FloatArray,
    PackedLayer,
    Workspace,
    address,
    aligned,
    round_up,
)
from muzero.accel.inference.panels import Number
from muzero.accel.inference.records import Records
from muzero.network.towers import Head


class Images:
    """Creates buffers of `m` padded images and jobs that operate on them.

    The layout is described in `muzero.accel.inference.image_latents`.
    """

    def __init__(
        self, height: int, width: int, num_images: int, space: Workspace, dtype: Number
    ) -> None:
        self.height, self.width, self.num_images = height, width, num_images
        self.dtype, self.space = dtype, space
        self.num_pixels = (self.height + 1) * (self.width + 1)
        self._margin = self.width + 2  # margin for the first and last pixels' neighbours
        self._fields = {
            "height": self.height,
            "row_length": self.width,
            "first": self.width + 1,
            "image_step": self.num_pixels,
            "row_step": self.width + 1,
        }

    def buffer(self, channels: int) -> int:
        """Allocate a zeroed buffer `[m, P, C]` and return the address of pixel 0."""
        pixels = self.num_images * self.num_pixels + 2 * self._margin
        array = self.space.keep(aligned(pixels * channels, self.dtype))
        return address(array) + self._margin * channels * self.dtype.itemsize

    def convolution(self, layer: PackedLayer, x: int, out: int, extra: int = 0) -> Records:
        """Return a job for a 3x3 convolution from buffer `x` to buffer `out`.

        `extra` is a buffer that is added before the ReLU. It may be `out` itself.
        """
        around = (-1, 0, 1)
        steps = [dy * (self.width + 1) + dx for dy in around for dx in around]
        taps = self.space.keep(np.array(steps, np.int64) * layer.depth)
        return self.space.job(
            layer,
            x,
            out,
            extra=extra,
            taps=address(taps),
            **self._fields,
            out_first=self.width + 1,
            out_image_step=self.num_pixels,
            out_row_step=self.width + 1,
        )

    def pixelwise(self, layer: PackedLayer, x: int, out: int) -> Records:
        """Return a job for a 1x1 convolution whose output has no padding."""
        return self.space.job(
            layer,
            x,
            out,
            **self._fields,
            out_image_step=self.height * self.width,
            out_row_step=self.width,
        )


def convolution_matrix(weight: Tensor) -> FloatArray:
    """Rearrange a convolution weight from `[C_out, C_in, k, k]` to `[k k, C_in, C_out]`."""
    matrix: FloatArray = weight.permute(2, 3, 1, 0).flatten(0, 1).contiguous().numpy()
    return matrix


class HeadLayers:
    """Merged layers of heads that share an input. Their outputs are concatenated.

    Args:
        shape: `(H, W)` of the input.
        depth: Input channels, including padding.
    """

    def __init__(
        self, heads: Sequence[Head], shape: tuple[int, int], depth: int, dtype: Number
    ) -> None:
        self._num_squares = math.prod(shape)
        channels = sum(head.conv.conv.out_channels for head in heads)
        hidden = sum(head.hidden.out_features for head in heads)
        outputs = sum(head.output.out_features for head in heads)
        self._step = round_up(channels, VECTOR)
        inputs, hidden = self._num_squares * self._step, round_up(hidden, VECTOR)
        self._layers = [
            PackedLayer(1, depth, self._step, relu=True, dtype=dtype),
            PackedLayer(1, inputs, hidden, relu=True, dtype=dtype),
            PackedLayer(1, hidden, round_up(outputs, VECTOR), relu=False, dtype=dtype),
        ]

    def jobs(self, images: Images, x: int) -> list[Records]:
        """Return the jobs that compute float32 outputs, in new buffers, from the images at `x`."""
        conv, inner, last = self._layers
        space, dtype = images.space, images.dtype
        rows = images.num_images + 1  # a vector load may read past the last element
        squares = address(space.keep(aligned(rows * inner.depth, dtype)))
        units = address(space.keep(aligned(rows * last.depth, dtype)))
        result = space.keep(aligned(rows * last.width, np.float32))
        return [
            images.pixelwise(conv, x, squares),
            space.job(inner, squares, units),
            space.job(last, units, address(result), to_float=1),
        ]

    def write(self, heads: Sequence[Head]) -> None:
        """Copy the weights of `heads`, whose normalization layers must already be folded."""
        conv, inner, last = self._layers
        conv_matrix, conv_bias = np.zeros((1, conv.depth, conv.width), np.float32), []
        inner_matrix = np.zeros((1, inner.depth, inner.width), np.float32)
        last_matrix = np.zeros((1, last.depth, last.width), np.float32)
        squares = inner_matrix.reshape(self._num_squares, self._step, inner.width)
        channel = unit = output = 0
        for head in heads:
            weight = convolution_matrix(head.conv.conv.weight)[0]
            channels = slice(channel, channel + weight.shape[1])
            units = slice(unit, unit + head.hidden.out_features)
            outputs = slice(output, output + head.output.out_features)
            conv_matrix[0, : len(weight), channels] = weight
            conv_bias.append(bias_of(head.conv.conv))
            by_channel = (
                head.hidden.weight.t().numpy().reshape(weight.shape[1], -1, units.stop - unit)
            )
            squares[:, channels, units] = by_channel.transpose(1, 0, 2)
            last_matrix[0, units, outputs] = head.output.weight.t().numpy()
            channel, unit, output = channels.stop, units.stop, outputs.stop
        conv.write(conv_matrix, np.concatenate(conv_bias))
        inner.write(inner_matrix, np.concatenate([bias_of(head.hidden) for head in heads]))
        last.write(last_matrix, np.concatenate([bias_of(head.output) for head in heads]))


def bias_of(layer: nn.Conv2d | nn.Linear) -> FloatArray:
    """Return a layer's bias as an array. Layers with folded normalization always have one."""
    assert layer.bias is not None
    bias: FloatArray = layer.bias.detach().numpy()
    return bias
