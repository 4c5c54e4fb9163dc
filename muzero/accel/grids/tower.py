"""The forward and backward passes of a `GridTower`, one state at a time, in the CPU's cache.

Shapes: `B` batch size, `H, W` grid size, `P` planes, `L` residual layers, `D = K LANES` channels
after padding with zeros. `muzero.accel.grids.lanes` describes a map.
"""

from typing import NamedTuple

from mcts.jit import compiled, inlined
from muzero.accel.grids.lanes import (
    MAX_CELLS,
    add,
    add_outer_products,
    convolve_cells,
    fill,
    read,
    where_above,
    write,
)
from muzero.accel.training.kernels import Array
from muzero.accel.training.small_products import address_of
from muzero.accel.training.vectors import LANES


class Weights(NamedTuple):
    """A tower's parameters, or their gradients, in the order in which the kernels read them."""

    stem: Array
    """`[P, 3, 3, D]`."""
    offset: Array
    """`[H, W, D]` what the first layer adds for each cell."""
    kernels: Array
    """`[L, K, D, 3, 3, LANES]` by block of outputs, then by input."""
    biases: Array
    """`[L, D]`."""


@compiled()
def _convolve(x: Array, kernels: Array, num_channels: int, out: Array) -> None:
    """Convolve the map `x` into the cells of the map `out`."""
    height, width, cell = x.shape[1] - 2, x.shape[2] - 2, x.strides[2]
    num_parts = -(-width // MAX_CELLS)
    for block in range(len(out)):
        for row in range(height):
            source = address_of(x, 0) + row * x.strides[1]
            target = address_of(out, block) + (row + 1) * x.strides[1] + cell
            for part in range(num_parts):
                first, last = part * width // num_parts, (part + 1) * width // num_parts
                convolve_cells(
                    (last - first, num_channels),
                    (source + first * cell, x.strides[1], x.strides[0]),
                    address_of(kernels, block),
                    target + first * cell,
                )


@inlined
def _stem(planes: Array, stem: Array, sums: Array, is_backward: bool) -> None:
    """Add the stem's kernel to the map `sums` around each bit that is 1, or the other way round."""
    for y in range(planes.shape[0]):
        for x in range(planes.shape[1]):
            for plane in range(planes.shape[2]):
                if planes[y, x, plane] == 0.0:
                    continue
                for block in range(len(sums)):
                    for i in range(3):
                        for j in range(3):
                            tap, cell = (
                                (plane, i, j, block * LANES),
                                (block, y + 2 - i, x + 2 - j, 0),
                            )
                            total = add(read(stem, tap), read(sums, cell))
                            if is_backward:
                                write(stem, tap, total)
                            else:
                                write(sums, cell, total)


@compiled()
def forward(
    planes: Array, bias: Array, weights: Weights, num_channels: int, maps: Array, out: Array
) -> None:
    """Compute `out` `[B, H, W, D]` from binary `planes` `[B, H, W, P]`.

    Args:
        bias: `[1 or B, 1 or H, 1 or W, D]` added in the first layer.
        maps: `[1 or B, L + 1]` maps, which receive the activations.
    """
    _, height, width, _ = planes.shape
    zero, num_layers = fill(0.0), len(weights.kernels)
    along_y, along_x = int(bias.shape[1] > 1), int(bias.shape[2] > 1)
    for state in range(len(planes)):
        own, added = maps[min(state, len(maps) - 1)], bias[min(state, len(bias) - 1)]
        first = own[0]
        if state < len(maps):
            own[:] = 0.0  # here, since this also brings them into the cache
        for block in range(len(first)):
            for y in range(height):
                for x in range(width):
                    offset = read(weights.offset, (y, x, block * LANES))
                    more = read(added, (y * along_y, x * along_x, block * LANES))
                    write(first, (block, y + 1, x + 1, 0), add(offset, more))
        _stem(planes[state], weights.stem, first, False)
        for block in range(len(first)):
            for y in range(height + 2):
                for x in range(width + 2):
                    is_inside = 0 < y <= height and 0 < x <= width
                    total = read(first, (block, y, x, 0)) if is_inside else zero
                    write(first, (block, y, x, 0), where_above(total, zero, total, zero))
        for layer in range(num_layers):
            before, after = own[layer], own[layer + 1]
            _convolve(before, weights.kernels[layer], num_channels, after)
            for block in range(len(after)):
                shift = read(weights.biases, (layer, block * LANES))
                for y in range(height):
                    for x in range(width):
                        cell = block, y + 1, x + 1, 0
                        total = add(add(read(after, cell), shift), read(before, cell))
                        total = where_above(total, zero, total, zero)
                        write(after, cell, total)
                        if layer == num_layers - 1:
                            write(out, (state, y, x, block * LANES), total)


@inlined
def _add_kernel_gradient(x: Array, to_y: Array, to_kernels: Array) -> None:
    """Add the gradient of a convolution's kernels, from the maps of its input and its output."""
    row, cell = x.strides[1], x.strides[2]
    count = (x.shape[1] - 2) * x.shape[2] - 2  # from the first cell to the last, across the border
    for after in range(len(to_y)):
        for before in range(len(x)):
            for tap in range(9):
                add_outer_products(
                    count,
                    address_of(x, before) + tap // 3 * row + tap % 3 * cell,
                    address_of(to_y, after) + row + cell,
                    address_of(to_kernels, after) + (9 * LANES * before + tap) * cell,
                )


@compiled()
def backward(
    planes: Array,
    transposed: Array,
    num_channels: int,
    maps: Array,
    to_cells: Array,
    to_weights: Weights,
    scratch: Array,
) -> None:
    """Add the gradients of `forward` to `to_weights`.

    Args:
        transposed: The kernels of the transposed convolutions.
        to_cells: `[B, H, W, D]` the gradient of the output. It becomes that of a full `bias`.
        scratch: Two maps of zeros.
    """
    _, height, width, _ = planes.shape
    zero, to_sum, to_input = fill(0.0), scratch[0], scratch[1]
    for state in range(len(planes)):
        for depth in range(len(transposed), -1, -1):
            activations = maps[state, depth]
            for block in range(len(to_sum)):
                total = zero
                for y in range(height):
                    for x in range(width):
                        cell, place = (block, y + 1, x + 1, 0), (y, x, block * LANES)
                        if depth == len(transposed):
                            gradient = read(to_cells, (state, *place))
                        else:
                            gradient = add(read(to_sum, cell), read(to_input, cell))
                        gradient = where_above(read(activations, cell), zero, gradient, zero)
                        write(to_sum, cell, gradient)
                        total = add(total, gradient)
                        if depth == 0:
                            write(to_cells, (state, *place), gradient)
                            so_far = read(to_weights.offset, place)
                            write(to_weights.offset, place, add(so_far, gradient))
                if depth > 0:
                    index = depth - 1, block * LANES
                    write(to_weights.biases, index, add(read(to_weights.biases, index), total))
            if depth > 0:
                _add_kernel_gradient(maps[state, depth - 1], to_sum, to_weights.kernels[depth - 1])
                _convolve(to_sum, transposed[depth - 1], num_channels, to_input)
        _stem(planes[state], to_weights.stem, to_sum, True)
