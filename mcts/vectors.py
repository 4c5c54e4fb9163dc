"""Explicit 8-lane SIMD operations, for loops that Numba does not vectorize.

A compiler that preserves the order of floating-point operations cannot vectorize a sum or a
maximum, and calls the C library for every exponential. These intrinsics fix the order explicitly,
so results are identical on every CPU, and compile to whatever vector instructions it has. A `Lanes`
value holds `LANES` numbers of one type; a mask holds one boolean per lane.

Indices are flat offsets into contiguous arrays of any shape. They are not bounds-checked, and
negative indices do not wrap around, which saves two instructions per access compared with Numba's
indexing.
"""

from collections.abc import Callable
from typing import Any

from llvmlite import ir
from numba import extending, types
from numba.core import cgutils
from numba.core.errors import TypingError
from numba.extending import models, register_model

# Typed as Any because the decorator removes the first parameter of the decorated function.
intrinsic: Any = extending.intrinsic

LANES = 8
"""Vector width. Data that is read as vectors is padded to a multiple of this."""


class Lanes(types.Type):
    """Numba type of a vector of `LANES` numbers."""

    def __init__(self, dtype: types.Type) -> None:
        self.dtype = dtype
        super().__init__(name=f"Lanes({dtype})")


@register_model(Lanes)
class _LanesModel(models.PrimitiveModel):
    def __init__(self, manager: Any, lanes: Lanes) -> None:
        is_mask = lanes.dtype == types.boolean
        element = ir.IntType(1) if is_mask else manager.lookup(lanes.dtype).get_data_type()
        super().__init__(manager, lanes, ir.VectorType(element, LANES))


MASK = Lanes(types.boolean)
LANE_INT = ir.IntType(32)
LANE_INTS = ir.VectorType(LANE_INT, LANES)


def _spread(builder: Any, scalar: Any) -> Any:
    undefined = ir.Constant(ir.VectorType(scalar.type, LANES), ir.Undefined)
    first = builder.insert_element(undefined, scalar, ir.Constant(LANE_INT, 0))
    return builder.shuffle_vector(first, undefined, ir.Constant(LANE_INTS, [0] * LANES))


def _is_below(builder: Any, count: Any) -> Any:
    places = ir.Constant(LANE_INTS, list(range(LANES)))
    return builder.icmp_signed("<", places, _spread(builder, count))


def _address(context: Any, builder: Any, signature: Any, arguments: Any, lanes: Any) -> Any:
    """Return the address of an array element as a pointer to the type `lanes`."""
    array = context.make_array(signature.args[0])(context, builder, arguments[0])
    index = context.cast(builder, arguments[1], signature.args[1], types.intp)
    return builder.bitcast(builder.gep(array.data, [index]), lanes.as_pointer())


@intrinsic
def read(typing_context: Any, array: Any, index: Any) -> Any:
    """Read one element of a contiguous array."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        number = context.get_data_type(array.dtype)
        return builder.load(_address(context, builder, signature, arguments, number))

    return array.dtype(array, index), generate


@intrinsic
def write(typing_context: Any, array: Any, index: Any, value: Any) -> Any:
    """Set one element of a contiguous array."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        number = context.get_data_type(array.dtype)
        cast = context.cast(builder, arguments[2], value, array.dtype)
        builder.store(cast, _address(context, builder, signature, arguments, number))
        return context.get_dummy_value()

    return types.void(array, index, value), generate


@intrinsic
def bits_per_number(typing_context: Any, array: Any) -> Any:
    """Return the bit width of the elements. Unlike `itemsize`, it is a compile-time constant."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return ir.Constant(ir.IntType(64), array.dtype.bitwidth)

    return types.int64(array), generate


@intrinsic
def next_lanes(typing_context: Any, first: Any) -> Any:
    """Return `first + LANES`, hidden from the optimizer to prevent loop unrolling.

    Loops over vectors usually run one to three iterations. If the compiler can derive the trip
    count, it unrolls them for long inputs, and branching through the unrolled code costs more than
    the iterations do. Together with a power computed inside the loop, this was measured at a third
    of the time of a simulation.
    """

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        number = ir.IntType(64)
        start = context.cast(builder, arguments[0], first, types.int64)
        following = builder.add(start, ir.Constant(number, LANES))
        return builder.asm(ir.FunctionType(number, [number]), "", "=r,0", [following], False)

    return types.int64(first), generate


@intrinsic
def load(typing_context: Any, array: Any, index: Any) -> Any:
    """Load a vector from a contiguous array, starting at `index`."""
    result = Lanes(array.dtype)

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        lanes = context.get_value_type(result)
        read = builder.load(_address(context, builder, signature, arguments, lanes))
        read.align = array.dtype.bitwidth // 8
        return read

    return result(array, index), generate


@intrinsic
def load_first(typing_context: Any, array: Any, index: Any, count: Any, otherwise: Any) -> Any:
    """Load the first `count` lanes from `index` and fill the rest with `otherwise`.

    `count` may be any integer. The memory of the remaining lanes is not accessed.
    """
    result = Lanes(array.dtype)

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        lanes = context.get_value_type(result)
        address = _address(context, builder, signature, arguments, lanes)
        mask_type = ir.VectorType(ir.IntType(1), LANES)
        masked_load = cgutils.get_or_insert_function(
            builder.module,
            ir.FunctionType(lanes, [address.type, LANE_INT, mask_type, lanes]),
            f"llvm.masked.load.v{LANES}f{array.dtype.bitwidth}.p0",
        )
        align = ir.Constant(LANE_INT, array.dtype.bitwidth // 8)
        mask = _is_below(builder, context.cast(builder, arguments[2], count, types.int32))
        fill = context.cast(builder, arguments[3], otherwise, array.dtype)
        return builder.call(masked_load, [address, align, mask, _spread(builder, fill)])

    return result(array, index, count, otherwise), generate


@intrinsic
def store(typing_context: Any, array: Any, index: Any, value: Any) -> Any:
    """Store a vector in a contiguous array, starting at `index`."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        lanes = context.get_value_type(value)
        address = _address(context, builder, signature, arguments, lanes)
        builder.store(arguments[2], address).align = array.dtype.bitwidth // 8
        return context.get_dummy_value()

    return types.void(array, index, value), generate


@intrinsic
def spread(typing_context: Any, scalar: Any) -> Any:
    """Broadcast a scalar to all lanes."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return _spread(builder, arguments[0])

    return Lanes(scalar)(scalar), generate


@intrinsic
def count_from(typing_context: Any, first: Any) -> Any:
    """Return `first`, `first + 1`, ... as a vector of 32-bit integers."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        start = context.cast(builder, arguments[0], first, types.int32)
        return builder.add(_spread(builder, start), ir.Constant(LANE_INTS, list(range(LANES))))

    return Lanes(types.int32)(first), generate


@intrinsic
def spread_minus_infinity(typing_context: Any, lanes: Any) -> Any:
    """Return a vector of minus infinity with the same type as `lanes`."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        number = arguments[0].type
        return ir.Constant(number, [ir.Constant(number.element, float("-inf"))] * LANES)

    return lanes(lanes), generate


@intrinsic
def spread_place(typing_context: Any, place: Any) -> Any:
    """Broadcast an index as a 32-bit integer, for comparison with `count_from`."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return _spread(builder, context.cast(builder, arguments[0], place, types.int32))

    return Lanes(types.int32)(place), generate


@intrinsic
def below(typing_context: Any, count: Any) -> Any:
    """Return a mask of the first `count` lanes."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return _is_below(builder, context.cast(builder, arguments[0], count, types.int32))

    return MASK(count), generate


@intrinsic
def choose(typing_context: Any, mask: Any, value: Any, other: Any) -> Any:
    """Select `value` where the mask is set and `other` elsewhere."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return builder.select(*arguments)

    return value(mask, value, other), generate


def lane_by_lane(combine: Callable[..., Any], document: str, *, gives_mask: bool = False) -> Any:
    """Build an elementwise binary intrinsic from `combine(builder, dtype, left, right)`."""

    def operation(typing_context: Any, left: Any, right: Any) -> Any:
        if left != right:
            raise TypingError(f"lanes of different types: {left} and {right}")

        def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
            return combine(builder, left.dtype, *arguments)

        return (MASK if gives_mask else left)(left, right), generate

    operation.__doc__ = document
    return intrinsic(operation)


def instruction(name: str) -> Callable[..., Any]:
    """Return an emitter of the LLVM instruction `name`, for `lane_by_lane`."""
    return lambda builder, dtype, left, right: getattr(builder, name)(left, right)


def comparison(sign: str) -> Callable[..., Any]:
    """Return an emitter of an integer or floating-point comparison, for `lane_by_lane`."""

    def compare(builder: Any, dtype: types.Type, left: Any, right: Any) -> Any:
        is_integer = isinstance(dtype, types.Integer)
        made: Callable[..., Any] = builder.icmp_signed if is_integer else builder.fcmp_ordered
        return made(sign, left, right)

    return compare


add = lane_by_lane(instruction("fadd"), "`left + right`.")
subtract = lane_by_lane(instruction("fsub"), "`left - right`.")
multiply = lane_by_lane(instruction("fmul"), "`left * right`.")
divide = lane_by_lane(instruction("fdiv"), "`left / right`.")
both = lane_by_lane(instruction("and_"), "Mask of the lanes where both masks hold.")
equal = lane_by_lane(comparison("=="), "Mask of `left == right`.", gives_mask=True)
less = lane_by_lane(
    comparison("<"), "Mask of `left < right`, False where one is NaN.", gives_mask=True
)
greater = lane_by_lane(
    comparison(">"), "Mask of `left > right`, False where one is NaN.", gives_mask=True
)


@intrinsic
def bits_of(typing_context: Any, mask: Any) -> Any:
    """Convert a mask to an integer whose bit `i` is lane `i`."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return builder.zext(builder.bitcast(arguments[0], ir.IntType(LANES)), ir.IntType(64))

    return types.int64(mask), generate


@intrinsic
def count_bits(typing_context: Any, bits: Any) -> Any:
    """Return the number of set bits in a 64-bit integer."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        count = builder.module.declare_intrinsic("llvm.ctpop", [ir.IntType(64)])
        return builder.call(count, arguments)

    return types.int64(bits), generate


@intrinsic
def lowest_bit(typing_context: Any, bits: Any) -> Any:
    """Return the index of the lowest set bit of a 64-bit integer, or 0 if none is set."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        # cttz returns 64 if no bit is set, and 64 & 63 is 0.
        place = builder.cttz(arguments[0], ir.Constant(ir.IntType(1), 0))
        return builder.and_(place, ir.Constant(ir.IntType(64), 63))

    return types.int64(bits), generate
