"""Register-tiled matrix multiplication: a few rows times a column panel, summed in float32.

Operands are float32, or bfloat16 on CPUs with AVX512_BF16. There, one instruction adds two products
to each sum in the time that float32 needs for one. A *word* is the four bytes multiplied at once:
one float32, or two consecutive bfloat16 inputs of a row.

For a few rows and a small weight, a BLAS call costs more than the multiplication itself. A tile is
therefore compiled for each number of rows. Every output is summed in a fixed order, so it depends
neither on the rest of the batch nor on memory alignment.

The input of a row is `taps` runs of `depth` elements: one run for a linear layer, and nine for a
3x3 convolution over a channels-last image.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils

from muzero.accel.inference.emit import BFLOAT16, inlined, load_numbers, store_numbers
from muzero.accel.inference.records import job_at
from muzero.accel.training.vectors import (
    FLOAT,
    INT32,
    INT64,
    LANES,
    MAX_TILE_ROWS,
    PANEL,
    PANEL_VECTORS,
    broadcast,
    call,
    cases,
    intrinsic,
    load,
    loop,
    number,
    splat,
)

_FLOAT32, _BFLOAT16 = np.float32(0.0), np.uint16(0)
"""Example scalars whose type selects the specialization that numba compiles."""


@intrinsic
def _tile(
    typing: Any, shape: Any, x: Any, weight: Any, bias: Any, extra: Any, out: Any, example: Any
) -> Any:
    """Compute one tile: `out[r] = bias[bias_rows[r]] + extra[r] + x[r] @ weight`.

    Row strides are in elements.

    Args:
        shape: Number of rows, and number of vectors in the panel.
        x: Address, address of the tap offsets, number of taps, and `depth` (also the stride).
        weight: Address of the panel.
        bias: Address (float32), address of `bias_rows`, stride.
        extra: Address, stride.
        out: Address, stride, whether to apply ReLU, whether to write float32.
        example: A scalar of the operands' dtype.
    """
    pair, triple, four = (types.UniTuple(types.int64, count) for count in (2, 3, 4))
    result = types.Tuple((*pair, types.boolean, types.boolean))
    signature = types.void(pair, four, types.int64, triple, pair, result, example)
    is_float = example == types.float32

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
        shape, x, weight, bias, extra, out, _ = arguments
        num_rows, num_vectors = cgutils.unpack_tuple(builder, shape)
        matrices = [cgutils.unpack_tuple(builder, each) for each in (x, bias, extra, out)]
        shapes = [(r, v) for v in range(1, PANEL_VECTORS + 1) for r in range(1, MAX_TILE_ROWS + 1)]
        chosen = builder.add(
            builder.mul(builder.sub(num_vectors, number(1)), number(MAX_TILE_ROWS)), num_rows
        )
        for case in cases(builder, chosen, len(shapes)):
            _emit_tile(builder, *shapes[case - 1], weight, matrices, is_float)
        return context.get_dummy_value()

    return signature, generate


def _emit_tile(
    builder: Any, rows: int, vectors: int, weight: Any, matrices: Sequence[Any], is_float: bool
) -> None:
    """Emit the code for one tile shape. `matrices` holds `x`, `bias`, `extra` and `out`."""
    x, taps, num_taps, depth = matrices[0]
    bias, bias_rows, bias_step = matrices[1]
    extra, extra_step = matrices[2]
    out, out_step, relu, to_float = matrices[3]
    vector = ir.VectorType(FLOAT, LANES)
    size = 4 if is_float else 2
    word = FLOAT if is_float else INT32
    words = ir.VectorType(word, LANES)
    num_words = depth if is_float else builder.lshr(depth, number(1))
    places = [(r, v) for r in range(rows) for v in range(vectors)]

    def after(address: Any, count: Any, num_bytes: int) -> Any:
        return builder.add(address, builder.mul(count, number(num_bytes)))

    sums = []
    for r in range(rows):
        row = load(builder, builder.add(bias_rows, number(8 * r)), INT64, 8)
        own_bias = after(bias, builder.mul(row, bias_step), 4)
        own_extra = after(extra, builder.mul(number(r), extra_step), size)
        for v in range(vectors):
            column = number(LANES * v)
            first = load_numbers(builder, own_bias, column, LANES, is_float=True)
            added = load_numbers(builder, own_extra, column, LANES, is_float)
            sums.append(builder.fadd(first, added))
    starts = [after(x, builder.mul(number(r), depth), size) for r in range(rows)]

    def over_taps(tap: Any, carried: list[Any]) -> list[Any]:
        offset = load(builder, builder.add(taps, builder.mul(tap, number(8))), INT64, 8)
        inputs = [after(start, offset, size) for start in starts]
        panel = after(weight, builder.mul(builder.mul(tap, num_words), number(LANES * vectors)), 4)

        def over_depth(k: Any, carried: list[Any]) -> list[Any]:
            row = after(panel, builder.mul(k, number(LANES * vectors)), 4)
            columns = [
                load(builder, builder.add(row, number(4 * LANES * v)), words)
                for v in range(vectors)
            ]
            scalars = [
                broadcast(builder, load(builder, after(start, k, 4), word), LANES)
                for start in inputs
            ]
            return [
                _multiply_add(builder, scalars[r], columns[v], total)
                for (r, v), total in zip(places, carried, strict=True)
            ]

        return loop(builder, num_words, carried, over_depth)

    sums = loop(builder, num_taps, sums, over_taps)
    zero = splat(vector, 0.0)
    # The unordered comparison lets NaN propagate.
    positive = [
        builder.select(builder.fcmp_unordered(">", total, zero), total, zero) for total in sums
    ]
    sums = [builder.select(relu, *each) for each in zip(positive, sums, strict=True)]

    def write(is_float: bool) -> None:
        for (r, v), total in zip(places, sums, strict=True):
            row = after(out, builder.mul(number(r), out_step), 4 if is_float else 2)
            store_numbers(builder, total, row, number(LANES * v), is_float)

    if is_float:
        write(is_float=True)
        return
    with builder.if_else(to_float) as (then, otherwise):
        with then:
            write(is_float=True)
        with otherwise:
            write(is_float=False)


def _multiply_add(builder: Any, words: Any, others: Any, total: Any) -> Any:
    """Emit `total` plus the products of two vectors of words."""
    if words.type.element == FLOAT:
        name = f"llvm.fmuladd.v{LANES}f32"
        return call(builder, name, total.type, words, others, total)
    pairs = ir.VectorType(BFLOAT16, 2 * LANES)
    words, others = (builder.bitcast(each, pairs) for each in (words, others))
    name = f"llvm.x86.avx512bf16.dpbf16ps.{32 * LANES}"
    return call(builder, name, total.type, total, words, others)


@inlined
def _multiply_panel(job: Any, first: int, place: int, to: int, size: int, example: Any) -> None:
    """Multiply the pixel row at `place` by the panel at column `first`, writing at pixel `to`."""
    depth, width, num_rows = job.depth, job.width, job.row_length
    num_vectors, column = min(PANEL, width - first) // LANES, to * width + first
    out_size = 4 if job.to_float != 0 else size
    x, out = job.x + size * place * depth, job.out + out_size * column
    weight = job.weights + size * job.num_taps * depth * first
    bias, bias_rows = job.bias + 4 * first, job.bias_rows + 8 * place
    extra, extra_step = (job.extra + size * column, width) if job.extra != 0 else (job.zeros, 0)
    num_tiles = -(-num_rows // MAX_TILE_ROWS)
    done = 0
    for tile in range(num_tiles):
        rows = (num_rows - done) // (num_tiles - tile)
        _tile(
            (rows, num_vectors),
            (x + size * done * depth, job.taps, job.num_taps, depth),
            weight,
            (bias, bias_rows + 8 * done, width),
            (extra + size * done * extra_step, extra_step),
            (out + out_size * done * width, width, job.relu != 0, job.to_float != 0),
            example,
        )
        done += rows


@inlined
def _multiply(job: Any, size: int, example: Any) -> None:
    """Run a job whose elements have the type of `example` and take `size` bytes each."""
    for first in range(0, job.width, PANEL):
        for image in range(job.num_images):
            for row in range(job.height):
                place = job.first + image * job.image_step + row * job.row_step
                to = job.out_first + image * job.out_image_step + row * job.out_row_step
                _multiply_panel(job, first, place, to, size, example)


def run_layer(address: int) -> None:
    """Run the job at `address` in float32."""
    _multiply(job_at(address), 4, _FLOAT32)


def run_layer_bfloat16(address: int) -> None:
    """Run the job at `address` in bfloat16. Requires `has_avx512_bf16()`."""
    _multiply(job_at(address), 2, _BFLOAT16)
