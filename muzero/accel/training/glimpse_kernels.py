"""Computes the foreground and the glimpses of one image at a time, while it is in the cache.

PyTorch makes about ten passes over the whole batch for them, which take longer than the
convolutions.

Shapes as in `glimpse_stem.py`. A prime marks a size that is padded with zeros to whole panels.
"""

from typing import NamedTuple

import numpy as np

from mcts.jit import compiled, inlined
from muzero.accel.training.kernels import Array
from muzero.accel.training.small_products import address_of, multiply


class Filters(NamedTuple):
    """The filters of both axes. Those of the columns are transposed."""

    row_blur: Array
    """`[Y, H]`."""
    column_blur: Array
    """`[W, X']`."""
    row_cells: Array
    """`[Y, N, H]`."""
    column_cells: Array
    """`[X, W, N']`."""


@compiled()
def look(
    images: Array,
    gain: float,
    offset: Array,
    num_frames: int,
    filters: Filters,
    scratch: Array,
    foreground: Array,
    centers: Array,
    crops: Array,
) -> None:
    """Computes `gain * images + offset`, and the centers and crops of its glimpses.

    Args:
        images: `[B, P, H, W]`.
        offset: `[P, H, W]`.
        scratch: Zeros `[P + 3, max(H, N), max(W', N')]`.
        foreground: The output `[B, H, W, P]`.
        centers: The output `[B, G, 2]`, of rows and columns.
        crops: The output `[B, G, P, N, N]`.
    """
    num_planes = images.shape[1]
    count = num_planes // num_frames
    planes, summed, half, whole = scratch[3:], scratch[0], scratch[1], scratch[2]
    for index in range(len(images)):
        _standardize(images[index], gain, offset, planes, foreground[index])
        _sum(planes[num_planes - count :], summed)
        _filter(filters.row_blur, summed, filters.column_blur, half, whole)
        _peak(whole, 1.0, filters, half, centers[index, 0])
        _peak(whole, -1.0, filters, half, centers[index, 1])
        if num_frames > 1:
            _sum(planes[num_planes - 2 * count : num_planes - count], half)
            _distance(summed, half)
            _filter(filters.row_blur, summed, filters.column_blur, half, whole)
            _peak(whole, 1.0, filters, half, centers[index, 2])
        for glimpse in range(centers.shape[1]):
            rows = filters.row_cells[centers[index, glimpse, 0]]
            columns = filters.column_cells[centers[index, glimpse, 1]]
            for plane in range(num_planes):
                _filter(rows, planes[plane], columns, half, whole)
                for y in range(len(rows)):
                    for x in range(len(rows)):
                        crops[index, glimpse, plane, y, x] = whole[y, x]


@inlined
def _standardize(image: Array, gain: float, offset: Array, planes: Array, out: Array) -> None:
    """Writes the foreground to `planes` `[P, H, W']` and to `out` `[H, W, P]`."""
    (num_planes, height, width), factor = image.shape, np.float32(gain)
    for plane in range(num_planes):
        for y in range(height):
            pixels, shift, row = image[plane, y], offset[plane, y], planes[plane, y]
            for x in range(width):
                row[x] = factor * np.float32(pixels[x]) + shift[x]
            interleaved = out[y, :, plane]
            for x in range(width):
                interleaved[x] = row[x]


@inlined
def _sum(planes: Array, out: Array) -> None:
    total = out.reshape(-1)
    for plane in range(len(planes)):
        values = planes[plane].reshape(-1)
        for index in range(len(total)):
            total[index] = total[index] + values[index] if plane else values[index]


@inlined
def _distance(out: Array, other: Array) -> None:
    """Computes `out = |out - other|`."""
    first, second = out.reshape(-1), other.reshape(-1)
    for index in range(len(first)):
        first[index] = abs(first[index] - second[index])


@compiled()
def _filter(left: Array, image: Array, right: Array, half: Array, out: Array) -> None:
    """Computes `out = left @ image @ right`, with `half` as scratch memory."""
    multiply(
        (len(left), left.shape[1], image.shape[1]),
        (address_of(left, 0), left.strides[0], 4),
        (address_of(image, 0), image.strides[0]),
        (address_of(half, 0), half.strides[0]),
        False,
    )
    multiply(
        (len(left), len(right), right.shape[1]),
        (address_of(half, 0), half.strides[0], 4),
        (address_of(right, 0), right.strides[0]),
        (address_of(out, 0), out.strides[0]),
        False,
    )


@inlined
def _peak(values: Array, sign: float, filters: Filters, scratch: Array, out: Array) -> None:
    """Writes the row and column of the first maximum of `sign * values`."""
    num_rows, num_columns = len(filters.row_cells), len(filters.column_cells)
    factor, highest = np.float32(sign), scratch[0]
    highest[:] = -np.inf
    for y in range(num_rows):  # the maxima of the columns, because this loop is vectorized
        for x in range(num_columns):
            highest[x] = max(highest[x], factor * values[y, x])
    most = highest[0]
    for x in range(num_columns):
        most = max(most, highest[x])
    out[0], out[1] = num_rows - 1, num_columns - 1
    for x in range(num_columns - 1, -1, -1):
        for y in range(out[0] + 1 if highest[x] == most else 0):
            if factor * values[y, x] == most:
                out[0], out[1] = y, x
                break
