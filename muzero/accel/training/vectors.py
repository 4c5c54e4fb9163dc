"""Helpers for emitting LLVM vector code that numba would not generate from Python loops.

Addresses are int64 values, which the numba kernels compute from arrays that they keep alive.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from llvmlite import binding, ir
from numba import types
from numba.core import cgutils
from numba.extending import intrinsic as _intrinsic

intrinsic: Any = _intrinsic
"""Numba's decorator, typed as Any because mypy cannot see that it drops the first argument."""

_FEATURES = binding.get_host_cpu_features()
LANES = 16 if _FEATURES.get("avx512f") else 8 if _FEATURES.get("avx2") else 4
"""Number of float32 values in one of this CPU's vector registers."""
PANEL_VECTORS, MAX_TILE_ROWS = {
    16: (2, 12),  # 24 accumulators in 32 registers
    8: (2, 6),  # 12 accumulators in 16 registers
    4: (4, 6),  # 24 accumulators in 32 registers (NEON)
}[LANES]
"""Vectors per panel and maximum rows per tile, chosen to fill this CPU's registers."""
PANEL = LANES * PANEL_VECTORS
"""Columns in a full panel. The last panel may have fewer vectors."""

INT64, INT32, INT16, INT8 = (ir.IntType(bits) for bits in (64, 32, 16, 8))
FLOAT = ir.FloatType()
POINTER = INT8.as_pointer()

Value = Any
"""An LLVM value. llvmlite has no type annotations."""


def number(value: int) -> Value:
    """Return an int64 constant."""
    return ir.Constant(INT64, value)


def splat(vector: Any, value: float) -> Value:
    """Return a constant vector with `value` in every lane."""
    return ir.Constant(vector, [value] * vector.count)


def broadcast(builder: Any, value: Value, lanes: int) -> Value:
    """Emit a vector of `lanes` copies of a scalar."""
    vector = ir.VectorType(value.type, lanes)
    nothing = ir.Constant(vector, ir.Undefined)
    first = builder.insert_element(nothing, value, ir.Constant(INT32, 0))
    return builder.shuffle_vector(first, nothing, splat(ir.VectorType(INT32, lanes), 0))


def load(builder: Any, address: Value, kind: Any, align: int = 4) -> Value:
    """Emit a load of type `kind` from an address."""
    value = builder.load(builder.inttoptr(address, kind.as_pointer()))
    value.align = align
    return value


def store(builder: Any, value: Value, address: Value, align: int = 4) -> None:
    """Emit a store to an address."""
    written = builder.store(value, builder.inttoptr(address, value.type.as_pointer()))
    written.align = align


def call(builder: Any, name: str, result: Any, *arguments: Value) -> Value:
    """Emit a call of an LLVM intrinsic by its mangled name."""
    signature = ir.FunctionType(result, [argument.type for argument in arguments])
    function = cgutils.get_or_insert_function(builder.module, signature, name)
    return builder.call(function, arguments)


def cases(builder: Any, chosen: Value, count: int) -> Iterator[int]:
    """Emit a switch on `chosen`, yielding 1 to `count` while the caller emits each case."""
    end = builder.append_basic_block("end")
    switch = builder.switch(chosen, end)
    for case in range(1, count + 1):
        block = builder.append_basic_block(f"case_{case}")
        switch.add_case(number(case), block)
        builder.position_at_end(block)
        yield case
        builder.branch(end)
    builder.position_at_end(end)


def loop(
    builder: Any,
    count: Value,
    carried: Sequence[Value],
    body: Callable[[Value, list[Value]], list[Value]],
) -> list[Value]:
    """Emit `for index in range(count)` with loop-carried values. `count` must be at least 1.

    `body(index, values)` emits one iteration and returns the values for the next. The final values
    are returned.
    """
    before = builder.block
    inside = builder.append_basic_block("loop")
    builder.branch(inside)
    builder.position_at_end(inside)
    index = builder.phi(INT64)
    values = [builder.phi(value.type) for value in carried]
    following = body(index, values)
    end = builder.block
    next_index = builder.add(index, number(1))
    for phi, first, later in zip(
        (index, *values), (number(0), *carried), (next_index, *following), strict=True
    ):
        phi.add_incoming(first, before)
        phi.add_incoming(later, end)
    after = builder.append_basic_block("after")
    builder.cbranch(builder.icmp_signed("<", next_index, count), inside, after)
    builder.position_at_end(after)
    return following


@intrinsic
def prefetch(typing: Any, address: Any) -> Any:
    """Prefetch the cache line at an address into L2. Invalid addresses are harmless."""

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
        reads, level, is_data = (ir.Constant(INT32, flag) for flag in (0, 2, 1))
        pointer = builder.inttoptr(arguments[0], POINTER)
        call(builder, "llvm.prefetch.p0", ir.VoidType(), pointer, reads, level, is_data)
        return context.get_dummy_value()

    return types.void(types.int64), generate
