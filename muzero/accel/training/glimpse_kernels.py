"""Computes the foreground and the glimpses of one image at a time, while it is in the cache.

PyTorch makes about ten passes over the whole batch for them, which take longer than the
convolutions.

Shapes as in `glimpse_stem.py`. A prime marks a size that is padded with zeros to whole panels.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled, inlined
from muzero.accel.training.kernels import Array
from muzero.accel.training.small_products import address_of, multiply
from muzero.accel.training.vectors import MAX_TILE_ROWS, PANEL

Span = tuple[int, int]


class Filter(NamedTuple):
    """The weights of one axis for each center, and the pixels `[centers, 2]` that they cover."""

    weights: Array
    spans: npt.NDArray[np.int64]


class Filters(NamedTuple):
    """The filters of both axes. The weights of the columns are transposed."""

    row_blur: Filter
    """`[Y, H]`."""
    column_blur: Filter
    """`[W, X']`."""
    row_cells: Filter
    """`[Y, N, H]`."""
    column_cells: Filter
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
        _blur(summed, filters.row_blur, filters.column_blur, half, whole)
        _peak(whole, 1.0, filters, half, centers[index, 0])
        _peak(whole, -1.0, filters, half, centers[index, 1])
        if num_frames > 1:
            _sum(planes[num_planes - 2 * count : num_planes - count], half)
            _distance(summed, half)
            _blur(summed, filters.row_blur, filters.column_blur, half, whole)
            _peak(whole, 1.0, filters, half, centers[index, 2])
        for glimpse in range(centers.shape[1]):
            row, column = centers[index, glimpse, 0], centers[index, glimpse, 1]
            for plane in range(num_planes):
                _crop(planes[plane], filters, row, column, half, whole)
                for y in range(crops.shape[3]):
                    for x in range(crops.shape[4]):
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


@inlined
def _blur(image: Array, rows: Filter, columns: Filter, half: Array, out: Array) -> None:
    """Computes `out = rows @ image @ columns`, with `half` as scratch memory."""
    num_rows, num_columns = len(rows.spans), len(columns.spans)
    for first in range(0, num_rows, MAX_TILE_ROWS):
        stop = min(first + MAX_TILE_ROWS, num_rows)
        terms = rows.spans[first, 0], rows.spans[stop - 1, 1]
        _multiply(rows.weights, image, half, (first, stop), terms, (0, image.shape[1]))
    for first in range(0, num_columns, PANEL):
        terms = columns.spans[first, 0], columns.spans[min(first + PANEL, num_columns) - 1, 1]
        _multiply(half, columns.weights, out, (0, num_rows), terms, (first, first + PANEL))


@inlined
def _crop(image: Array, filters: Filters, y: int, x: int, half: Array, out: Array) -> None:
    """Computes the cells of the glimpse at the center `(y, x)`."""
    rows, columns = filters.row_cells, filters.column_cells
    left, right = rows.weights[y], columns.weights[x]
    cells, (first, stop) = (0, len(left)), (columns.spans[x, 0], columns.spans[x, 1])
    start = min(first, image.shape[1] - PANEL)
    terms = rows.spans[y, 0], rows.spans[y, 1]
    _multiply(left, image, half, cells, terms, (start, max(stop, start + PANEL)))
    _multiply(half, right, out, cells, (first, stop), (0, right.shape[1]))


@compiled()
def _multiply(a: Array, b: Array, out: Array, rows: Span, terms: Span, columns: Span) -> None:
    """Computes `out[rows, columns] = a[rows, terms] @ b[terms, columns]`, for a panel or more."""
    multiply(
        (rows[1] - rows[0], terms[1] - terms[0], columns[1] - columns[0]),
        (address_of(a, rows[0]) + 4 * terms[0], a.strides[0], 4),
        (address_of(b, terms[0]) + 4 * columns[0], b.strides[0]),
        (address_of(out, rows[0]) + 4 * columns[0], out.strides[0]),
        False,
    )


@inlined
def _peak(values: Array, sign: float, filters: Filters, scratch: Array, out: Array) -> None:
    """Writes the row and column of the first maximum of `sign * values`."""
    num_rows, num_columns = len(filters.row_blur.spans), len(filters.column_blur.spans)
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
