"""Horizontal reductions and the exponential function for the SIMD vectors of `mcts.vectors`."""

from collections.abc import Callable
from typing import Any

import numpy as np
from llvmlite import ir
from numba import types

from mcts.vectors import (
    LANE_INT,
    LANE_INTS,
    LANES,
    comparison,
    instruction,
    intrinsic,
    lane_by_lane,
)


def _half(builder: Any, lanes: Any, start: int, count: int) -> Any:
    places = ir.Constant(ir.VectorType(LANE_INT, count), list(range(start, start + count)))
    return builder.shuffle_vector(lanes, ir.Constant(lanes.type, ir.Undefined), places)


def _reduction(combine: Callable[..., Any], document: str) -> Any:
    def operation(typing_context: Any, lanes: Any) -> Any:
        def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
            value, count = arguments[0], LANES
            while count > 1:  # combine the upper and lower halves, always in the same order
                count //= 2
                low, high = (_half(builder, value, start, count) for start in (0, count))
                value = combine(builder, lanes.dtype, low, high)
            return builder.extract_element(value, ir.Constant(LANE_INT, 0))

        return lanes.dtype(lanes), generate

    operation.__doc__ = document
    return intrinsic(operation)


def _taken_if(sign: str) -> Callable[..., Any]:
    """Build an operation that returns `left` where `left <sign> right`, otherwise `right`."""
    compare = comparison(sign)

    def choose(builder: Any, dtype: types.Type, left: Any, right: Any) -> Any:
        return builder.select(compare(builder, dtype, left, right), left, right)

    return choose


_smaller_of, _larger_of = _taken_if("<"), _taken_if(">")


def _spread_reduction(combine: Callable[..., Any], document: str) -> Any:
    def operation(typing_context: Any, lanes: Any) -> Any:
        def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
            value, distance = arguments[0], LANES
            while distance > 1:
                distance //= 2
                places = ir.Constant(LANE_INTS, [lane ^ distance for lane in range(LANES)])
                undefined = ir.Constant(value.type, ir.Undefined)
                other = builder.shuffle_vector(value, undefined, places)
                value = combine(builder, lanes.dtype, value, other)
            return value

        return lanes(lanes), generate

    operation.__doc__ = document
    return intrinsic(operation)


@intrinsic
def first_lane(typing_context: Any, lanes: Any) -> Any:
    """Return the value in the first lane."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return builder.extract_element(arguments[0], ir.Constant(LANE_INT, 0))

    return lanes.dtype(lanes), generate


smaller = lane_by_lane(_smaller_of, "`left` where it is below `right`, else `right`.")
larger = lane_by_lane(_larger_of, "`left` where it is above `right`, else `right`.")
lowest = _reduction(_smaller_of, "The lowest lane.")
highest = _reduction(_larger_of, "The highest lane.")
# Three shuffles leave the result in every lane, so these cost no more than a scalar reduction and
# need no broadcast.
spread_lowest = _spread_reduction(_smaller_of, "The lowest lane, in every lane.")
spread_highest = _spread_reduction(_larger_of, "The highest lane, in every lane.")
total = _reduction(
    instruction("fadd"), "The sum of the lanes, computed by repeatedly adding the two halves."
)


@intrinsic
def exponential(typing_context: Any, lanes: Any) -> Any:
    """Compute `e ** x` to within 2 ULP for `x <= 88`.

    float32 is vectorized (range reduction by a power of two, then the Cephes polynomial) and clamps
    `x` to at least -87. float64 calls the C library.
    """

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        x = arguments[0]
        if lanes.dtype != types.float32:
            library = builder.module.declare_intrinsic("llvm.exp", [x.type.element])
            for place in (ir.Constant(LANE_INT, lane) for lane in range(LANES)):
                power = builder.call(library, [builder.extract_element(x, place)])
                x = builder.insert_element(x, power, place)
            return x

        def constant(number: float) -> Any:
            return ir.Constant(x.type, [ir.Constant(x.type.element, number)] * LANES)

        x = _larger_of(builder, lanes.dtype, x, constant(-87.0))
        # Adding and subtracting 1.5 * 2**23 rounds to the nearest integer.
        scaled = builder.fmul(x, constant(_f32(1.4426950408889634)))
        rounder = constant(12582912.0)
        power = builder.fsub(builder.fadd(scaled, rounder), rounder)
        ln_2 = (0.693359375, -2.12194440e-4)  # in two parts, so that the product is exact
        for part in ln_2:
            x = builder.fsub(x, builder.fmul(power, constant(_f32(part))))
        series = constant(_f32(_COEFFICIENTS[0]))
        for coefficient in _COEFFICIENTS[1:]:
            series = builder.fadd(builder.fmul(series, x), constant(_f32(coefficient)))
        series = builder.fadd(builder.fmul(builder.fmul(series, x), x), x)
        fraction = builder.fadd(series, constant(1.0))
        exponent = builder.add(
            builder.fptosi(power, LANE_INTS), ir.Constant(LANE_INTS, [127] * LANES)
        )
        bits = builder.shl(exponent, ir.Constant(LANE_INTS, [23] * LANES))
        return builder.fmul(fraction, builder.bitcast(bits, x.type))

    return lanes(lanes), generate


_COEFFICIENTS = (
    1.9875691500e-4, 1.3981999507e-3, 8.3334519073e-3,
    4.1665795894e-2, 1.6666665459e-1, 5.0000001201e-1,
)  # fmt: skip


def _f32(number: float) -> float:
    return float(np.float32(number))
