"""A vector register as a Numba type, and the inner loops of a 3x3 convolution.

A *map* is a contiguous float32 array `[K, H + 2, W + 2, LANES]`: `K` blocks of channels, with a
border of zeros. Its cells are a constant number of bytes apart, whatever the number of channels.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.extending import models, register_model

from muzero.accel.training import vectors
from muzero.accel.training.vectors import FLOAT, LANES, Value, intrinsic, number, splat

MAX_CELLS = 10
"""Cells whose sums are in registers at once. Every supported CPU has at least 16 registers."""
_REGISTER, _BYTES = ir.VectorType(FLOAT, LANES), 4 * LANES


class _Lanes(types.Type):
    """`LANES` float32 values."""


_LANES = _Lanes("Lanes")
register_model(_Lanes)(lambda manager, kind: models.PrimitiveModel(manager, kind, _REGISTER))


def _address(context: Any, builder: Any, kinds: Any, values: Any) -> Value:
    """Emit the address of `array[index]`, from the first two arguments of an intrinsic."""
    array = context.make_array(kinds[0])(context, builder, values[0])
    index = cgutils.unpack_tuple(builder, values[1])
    pointer = cgutils.get_item_pointer(context, builder, kinds[0], array, index)
    return builder.ptrtoint(pointer, vectors.INT64)


def _index_of(array: Any) -> Any:
    return types.UniTuple(types.int64, array.ndim)


@intrinsic
def read(typing: Any, array: Any, index: Any) -> Any:
    """Return `LANES` consecutive elements, of which `array[index]` is the first."""

    def generate(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        return vectors.load(builder, _address(context, builder, signature.args, values), _REGISTER)

    return _LANES(array, _index_of(array)), generate


@intrinsic
def write(typing: Any, array: Any, index: Any, lanes: Any) -> Any:
    """Set the elements that `read` returns."""

    def generate(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        vectors.store(builder, values[2], _address(context, builder, signature.args, values))
        return context.get_dummy_value()

    return types.void(array, _index_of(array), _LANES), generate


def _operation(emit: Callable[..., Value], *kinds: Any) -> Any:
    """Return the signature and code generator of an intrinsic whose result is a register."""
    return _LANES(*kinds), lambda context, builder, _, values: emit(builder, *values)


@intrinsic
def fill(typing: Any, value: Any) -> Any:
    """Return a register with `value` in every lane."""
    return _operation(lambda builder, x: vectors.broadcast(builder, x, LANES), types.float32)


@intrinsic
def add(typing: Any, a: Any, b: Any) -> Any:
    """Return `a + b`."""
    return _operation(lambda builder, x, y: builder.fadd(x, y), _LANES, _LANES)


@intrinsic
def multiply_add(typing: Any, a: Any, b: Any, c: Any) -> Any:
    """Return `a * b + c`."""
    return _operation(_multiply_add, _LANES, _LANES, _LANES)


@intrinsic
def where_above(typing: Any, a: Any, b: Any, then: Any, otherwise: Any) -> Any:
    """Return `then` in the lanes where `a > b` or either is NaN, and `otherwise` elsewhere."""

    def emit(builder: Any, x: Value, y: Value, *choices: Value) -> Value:
        return builder.select(builder.fcmp_unordered(">", x, y), *choices)

    return _operation(emit, *[_LANES] * 4)


def _multiply_add(builder: Any, *operands: Value) -> Value:
    return vectors.call(builder, f"llvm.fmuladd.v{LANES}f32", _REGISTER, *operands)


def _after(builder: Any, address: Value, count: Value | int, step: Value | int) -> Value:
    count, step = (number(each) if isinstance(each, int) else each for each in (count, step))
    return builder.add(address, builder.mul(count, step))


def _broadcast_at(builder: Any, address: Value, offset: int) -> Value:
    scalar = vectors.load(builder, _after(builder, address, offset, 1), FLOAT)
    return vectors.broadcast(builder, scalar, LANES)


@intrinsic
def convolve_cells(typing: Any, shape: Any, x: Any, weight: Any, out: Any) -> Any:
    """Compute one block of output channels, for up to `MAX_CELLS` adjacent cells of a row.

    Args:
        shape: The numbers of cells and of input channels.
        x: In a map: the address of the first window's top left cell, and the bytes per row and
            per block.
        weight: The address of `[channels, 3, 3, LANES]`.
        out: The address of `[cells, LANES]`.
    """

    def generate(context: Any, builder: Any, _: Any, values: Any) -> Any:
        (num_cells, depth), x = (cgutils.unpack_tuple(builder, each) for each in values[:2])
        for count in vectors.cases(builder, num_cells, MAX_CELLS):
            for cell, total in enumerate(_emit_windows(builder, count, depth, x, values[2])):
                vectors.store(builder, total, _after(builder, values[3], cell, _BYTES))
        return context.get_dummy_value()

    pair, triple = (types.UniTuple(types.int64, count) for count in (2, 3))
    return types.void(pair, triple, types.int64, types.int64), generate


def _emit_windows(builder: Any, count: int, depth: Value, x: Any, weight: Value) -> list[Value]:
    start, row_bytes, block_bytes = x

    def add_row(y: Value, sums: list[Value]) -> list[Value]:
        def add_block(block: Value, sums: list[Value]) -> list[Value]:
            row = _after(builder, _after(builder, start, y, row_bytes), block, block_bytes)
            kernels = _after(builder, weight, block, 9 * LANES * _BYTES)
            left = builder.sub(depth, builder.mul(block, number(LANES)))
            lanes = builder.select(
                builder.icmp_signed("<", left, number(LANES)), left, number(LANES)
            )
            add_lane = partial(_emit_taps, builder, row, _after(builder, kernels, y, 3 * _BYTES))
            return vectors.loop(builder, lanes, sums, add_lane)

        return vectors.loop(builder, num_blocks, sums, add_block)

    num_blocks = builder.udiv(builder.add(depth, number(LANES - 1)), number(LANES))
    return vectors.loop(builder, number(3), [splat(_REGISTER, 0.0)] * count, add_row)


def _emit_taps(builder: Any, row: Value, kernels: Value, lane: Value, sums: Any) -> list[Value]:
    """Emit one channel's three taps of one row. More per iteration would spill registers."""
    row, kernel = _after(builder, row, lane, 4), _after(builder, kernels, lane, 9 * _BYTES)
    taps = [vectors.load(builder, _after(builder, kernel, x, _BYTES), _REGISTER) for x in range(3)]
    sums = list(sums)
    # Each input is used up before the next is loaded, or 16 registers would not hold them all.
    for cell in range(len(sums) + 2):
        x = _broadcast_at(builder, row, cell * _BYTES)
        for tap in range(3):
            if 0 <= cell - tap < len(sums):
                sums[cell - tap] = _multiply_add(builder, x, taps[tap], sums[cell - tap])
    return list(sums)


@intrinsic
def add_outer_products(typing: Any, count: Any, a: Any, b: Any, out: Any) -> Any:
    """Add `a.T @ b` to `out`, which are the addresses of `[count, LANES]` and of one tap.

    A tap is `[LANES, LANES]` within a weight `[channels, 3, 3, LANES]`.
    """

    def generate(context: Any, builder: Any, _: Any, values: Any) -> Any:
        count, a, b, out = values

        def add_cell(cell: Value, sums: list[Value]) -> list[Value]:
            row = _after(builder, a, cell, _BYTES)
            other = vectors.load(builder, _after(builder, b, cell, _BYTES), _REGISTER)
            return [
                _multiply_add(builder, _broadcast_at(builder, row, 4 * lane), other, total)
                for lane, total in enumerate(sums)
            ]

        places = [_after(builder, out, lane, 9 * _BYTES) for lane in range(LANES)]
        before = [vectors.load(builder, place, _REGISTER) for place in places]
        for place, total in zip(
            places, vectors.loop(builder, count, before, add_cell), strict=True
        ):
            vectors.store(builder, total, place)
        return context.get_dummy_value()

    return types.void(*[types.int64] * 4), generate
