"""Kernels that pool the cells of a grid, and sample its next bits.

Shapes: `B` batch size, `H, W` grid size, `N = H W` cells, `P` planes, `D` channels after padding to
a multiple of `LANES`, `R` pooled vectors, in the order of `GridPrediction.pool`.
"""

from typing import NamedTuple

import numpy as np

from mcts.jit import compiled, inlined
from muzero.accel.grids.lanes import add, fill, multiply_add, read, where_above, write
from muzero.accel.training.kernels import Array
from muzero.accel.training.small_products import address_of, multiply
from muzero.accel.training.vectors import LANES

Neighbors = tuple[tuple[int, int], ...]


@compiled()
def pool(cells: Array, planes: Array, neighbors: Neighbors, out: Array) -> None:
    """Pool `cells` `[B, H, W, D]` into zeros `[B, R, D]`."""
    _, height, width, depth = cells.shape
    for state in range(len(cells)):
        for first in range(0, depth, LANES):
            most, total = fill(-np.inf), fill(0.0)
            for y in range(height):
                for x in range(width):
                    cell = read(cells, (state, y, x, first))
                    most, total = where_above(cell, most, cell, most), add(total, cell)
            write(out, (state, 0, first), most)
            mean = multiply_add(total, fill(1.0 / (height * width)), fill(0.0))
            write(out, (state, out.shape[1] - 1, first), mean)
        _around_objects(cells[state], planes[state], neighbors, out[state], False)


@compiled()
def pool_backward(
    cells: Array, planes: Array, neighbors: Neighbors, pooled: Array, to_pooled: Array, out: Array
) -> None:
    """Compute the gradient `out` of the `cells` that `pool` turned into `pooled`."""
    _, height, width, depth = cells.shape
    zero = fill(0.0)
    for state in range(len(cells)):
        for first in range(0, depth, LANES):
            most, to_most = read(pooled, (state, 0, first)), read(to_pooled, (state, 0, first))
            to_mean = read(to_pooled, (state, pooled.shape[1] - 1, first))
            to_mean = multiply_add(to_mean, fill(1.0 / (height * width)), zero)
            for y in range(height):
                for x in range(width):
                    cell = read(cells, (state, y, x, first))
                    gradient = add(to_mean, where_above(most, cell, zero, to_most))
                    write(out, (state, y, x, first), gradient)
                    to_most = where_above(most, cell, to_most, zero)  # only the first maximum
        _around_objects(out[state], planes[state], neighbors, to_pooled[state], True)


@inlined
def _around_objects(
    cells: Array, planes: Array, neighbors: Neighbors, pooled: Array, is_backward: bool
) -> None:
    """Add the means of the cells next to each plane's bits to `pooled`, or the other way round."""
    height, width, num_planes = planes.shape
    for plane in range(num_planes):
        count = 0
        for y in range(height):
            for x in range(width):
                count += planes[y, x, plane] != 0.0
        weight = fill(1.0 / max(count, 1))
        for y in range(height if count else 0):
            for x in range(width):
                if planes[y, x, plane] == 0.0:
                    continue
                for side, (down, right) in enumerate(neighbors):
                    if not (0 <= y - down < height and 0 <= x - right < width):
                        continue
                    for first in range(0, cells.shape[2], LANES):
                        cell = y - down, x - right, first
                        mean = 1 + side * num_planes + plane, first
                        a, b = read(cells, cell), read(pooled, mean)
                        if is_backward:
                            write(cells, cell, multiply_add(b, weight, a))
                        else:
                            write(pooled, mean, multiply_add(a, weight, b))


@compiled()
def _product(a: Array, weight: Array, out: Array) -> None:
    """Compute `out = a[:, :len(weight)] @ weight`. The columns are a multiple of `PANEL`."""
    multiply(
        (len(a), len(weight), weight.shape[1]),
        (address_of(a, 0), a.strides[0], 4),
        (address_of(weight, 0), weight.strides[0]),
        (address_of(out, 0), out.strides[0]),
        False,
    )


@inlined
def _maximum(cells: Array, out: Array, row: int) -> None:
    """Write the maximum of `cells` `[N, D]` to `out[row]`."""
    for first in range(0, cells.shape[1], LANES):
        most = read(cells, (0, first))
        for index in range(1, len(cells)):
            cell = read(cells, (index, first))
            most = where_above(cell, most, cell, most)
        write(out, (row, first), most)


class Heads(NamedTuple):
    """A transition's layers after its tower, transposed, and padded to multiples of `PANEL`."""

    local: Array
    broadcast: Array
    broadcast_bias: Array
    output: Array
    output_bias: Array
    compare: Array


@compiled()
def read_cells(
    cells: Array, planes: Array, heads: Heads, scratch: Array, whole: Array, flips: Array
) -> None:
    """Compute `GridTransition.read_cells` for `cells` `[B, N, D]`. `scratch` has 3 matrices."""
    (_, num_cells, num_planes), zero = planes.shape, fill(0.0)
    shift, hidden, logits = scratch[0], scratch[1], scratch[2]
    for state in range(len(cells)):
        _maximum(cells[state], whole, state)
        _product(whole[state : state + 1], heads.broadcast, shift)
        _product(cells[state], heads.local, hidden)
        for first in range(0, cells.shape[2], LANES):
            added = add(read(shift, (0, first)), read(heads.broadcast_bias, (0, first)))
            for cell in range(num_cells):
                total = add(read(hidden, (cell, first)), added)
                write(hidden, (cell, first), where_above(total, zero, total, zero))
        _product(hidden, heads.output, logits)
        for cell in range(num_cells):
            for plane in range(num_planes):
                index = np.uint64(plane + num_planes * (planes[state, cell, plane] != 0.0))
                flips[state, cell, plane] = logits[cell, index] + heads.output_bias[0, index]


@compiled()
def summarize(planes: Array, expected: Array, weight: Array, scratch: Array, out: Array) -> None:
    """Compute `GridTransition.summarize` without its bias, with `scratch` `[N, wide]`."""
    num_cells, num_planes = planes.shape[1:]
    for state in range(len(planes)):
        _product(expected[state], weight[num_planes:], scratch)
        for cell in range(num_cells):
            for plane in range(num_planes):
                if planes[state, cell, plane] != 0.0:
                    for first in range(0, scratch.shape[1], LANES):
                        total = add(read(scratch, (cell, first)), read(weight, (plane, first)))
                        write(scratch, (cell, first), total)
        _maximum(scratch, out, state)


@compiled()
def sample(expected: Array, offset: Array, out: Array) -> None:
    """Compute `GridTransition.sample` for `expected` `[B, N, P]` and `offset` `[B]`."""
    for state in range(len(expected)):
        for plane in range(expected.shape[2]):
            total, count = 0.0, np.float32(0.0)
            for cell in range(expected.shape[1]):
                out[state, cell, plane] = 0.0
                if expected[state, cell, plane] != 0.0:
                    total += expected[state, cell, plane]
                    before, count = count, np.floor(np.float32(total) + offset[state])
                    out[state, cell, plane] = min(count - before, np.float32(1.0))
