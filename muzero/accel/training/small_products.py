"""Small matrix multiplications inside kernels, where BLAS call overhead would dominate.

Unlike the inference tiles, which need packed weights, these read both operands in place.
"""

from typing import Any

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils

from mcts.jit import inlined
from muzero.accel.training.kernels import Array
from muzero.accel.training.vectors import (
    FLOAT,
    LANES,
    MAX_TILE_ROWS,
    PANEL,
    PANEL_VECTORS,
    Value,
    broadcast,
    call,
    cases,
    intrinsic,
    load,
    loop,
    number,
    splat,
    store,
)


@inlined
def address_of(array: Array, index: int) -> int:
    """Return the address of `array[index]`."""
    return int(np.int64(array.ctypes.data) + index * array.strides[0])


@inlined
def multiply(
    shape: tuple[int, int, int],
    a: tuple[int, int, int],
    b: tuple[int, int],
    out: tuple[int, int],
    adds: bool,
) -> None:
    """Compute `out = a @ b` in float32, or `out += a @ b` if `adds`.

    Args:
        shape: Rows of `a`, rows of `b` and columns of `b`. The column count must be at least
            `LANES`, and a multiple of it if `adds`.
        a: Address, row stride and column stride, in bytes.
        b: Address and row stride.
        out: Address and row stride.
    """
    num_rows, depth, width = shape
    column = 0
    while column < width:
        # The rest after the whole panels takes single vectors. The last one overlaps the previous
        # one instead of reading past the end.
        is_narrow = width - column < PANEL
        first = 4 * min(column, width - LANES)
        column += LANES if is_narrow else PANEL
        for row in range(0, num_rows, MAX_TILE_ROWS):
            _tile(
                (min(MAX_TILE_ROWS, num_rows - row), depth, int(is_narrow)),
                (a[0] + row * a[1], a[1], a[2]),
                (b[0] + first, b[1]),
                (out[0] + row * out[1] + first, out[1]),
                adds,
            )


@intrinsic
def _tile(typing: Any, shape: Any, a: Any, b: Any, out: Any, adds: Any) -> Any:
    """Multiply one panel with as many rows as have their accumulators in registers.

    `shape` is the rows, the depth, and 1 for a panel of a single vector.
    """
    pair, triple = (types.UniTuple(types.int64, count) for count in (2, 3))

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
        *tuples, adds = arguments
        shape, *matrices = (cgutils.unpack_tuple(builder, each) for each in tuples)
        num_rows, depth, is_narrow = shape
        chosen = builder.add(num_rows, builder.mul(is_narrow, number(MAX_TILE_ROWS)))
        sizes = [(r, v) for v in (PANEL_VECTORS, 1) for r in range(1, MAX_TILE_ROWS + 1)]
        for case in cases(builder, chosen, len(sizes)):
            _emit_tile(builder, *sizes[case - 1], depth, matrices, adds)
        return context.get_dummy_value()

    return types.void(triple, triple, pair, pair, types.boolean), generate


def _emit_tile(
    builder: Any, rows: int, vectors: int, depth: Value, matrices: list[Value], adds: Value
) -> None:
    (a, a_row, a_column), b, out = matrices
    vector, name = ir.VectorType(FLOAT, LANES), f"llvm.fmuladd.v{LANES}f32"

    def at(index: Value, address: Value, step: Value) -> Value:
        return builder.add(address, builder.mul(index, step))

    def panel(address: Value) -> list[Value]:
        return [builder.add(address, number(4 * LANES * v)) for v in range(vectors)]

    def add_term(k: Value, sums: list[Value]) -> list[Value]:
        columns = [load(builder, address, vector) for address in panel(at(k, *b))]
        before, after = iter(sums), []
        for row in range(rows):
            factor = load(builder, at(number(row), at(k, a, a_column), a_row), FLOAT)
            factors = broadcast(builder, factor, LANES)
            after += [call(builder, name, vector, factors, x, next(before)) for x in columns]
        return after

    sums = loop(builder, depth, [splat(vector, 0.0)] * (rows * vectors), add_term)
    places = [address for row in range(rows) for address in panel(at(number(row), *out))]
    with builder.if_else(adds) as (then, otherwise):
        with then:
            for place, total in zip(places, sums, strict=True):
                store(builder, builder.fadd(total, load(builder, place, vector)), place)
        with otherwise:
            for place, total in zip(places, sums, strict=True):
                store(builder, total, place)
