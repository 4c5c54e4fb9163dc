"""Compilation of the inference kernels, and bfloat16 support for their LLVM vectors.

The vector helpers are in `muzero.accel.training.vectors`.
"""

from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import binding, ir
from numba.core import config

from mcts import jit
from muzero.accel.training import kernels as network_kernels
from muzero.accel.training import vectors
from muzero.accel.training.vectors import FLOAT, INT16, INT32, Value, load, number, splat, store


def kernel[F: Callable[..., Any]](function: F) -> F:
    """Compile a function that Python calls, using `mcts.jit.compile_kernel`."""
    return jit.compile_kernel(function, sources_digest())


inlined = jit.inlined
"""Decorator for helpers that are inlined into the kernels that call them."""


@cache
def sources_digest() -> str:
    """Return a digest of the kernel sources in this directory and three modules that they use."""
    here = jit.files_with(
        Path(__file__).parent, b"muzero.accel.inference.emit", b"muzero.accel.training.vectors"
    )
    return jit.digest_of(
        {*here, *(Path(str(each.__file__)) for each in (jit, network_kernels, vectors))}
    )


@cache
def compiles_for(*features: str) -> bool:
    """Return whether this CPU has all the LLVM `features` and numba compiles for this CPU."""
    if any(getattr(config, name) for name in ("CPU_NAME", "CPU_FEATURES")):
        return False  # numba is configured to target another CPU
    host = binding.get_host_cpu_features()
    return all(host.get(feature) for feature in features)


class _BFloat16(ir.Type):
    """LLVM's bfloat type, which llvmlite lacks."""

    def __str__(self) -> str:
        return "bfloat"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _BFloat16)

    def __hash__(self) -> int:
        return hash(_BFloat16)


BFLOAT16 = _BFloat16()
"""Used only for instruction operands. Elsewhere a bfloat16 is represented as `INT16`."""


def to_bfloat16(x: npt.NDArray[np.float32]) -> npt.NDArray[np.uint16]:
    """Convert to bfloat16 bits of the same shape, rounding to nearest with ties to even."""
    bits = np.ascontiguousarray(x, np.float32).view(np.uint32)
    rounded: npt.NDArray[np.uint16] = ((bits + 0x7FFF + ((bits >> 16) & 1)) >> 16).astype(np.uint16)
    return rounded


def rounded(builder: Any, value: Value) -> Value:
    """Emit a float vector's conversion to bfloat16, rounding to nearest with ties to even."""
    wide = ir.VectorType(INT32, value.type.count)
    bits = builder.bitcast(value, wide)
    odd = builder.and_(builder.lshr(bits, splat(wide, 16)), splat(wide, 1))
    bits = builder.add(builder.add(bits, splat(wide, 0x7FFF)), odd)
    return builder.trunc(builder.lshr(bits, splat(wide, 16)), ir.VectorType(INT16, wide.count))


def widened(builder: Any, value: Value) -> Value:
    """Emit a bfloat16 vector's conversion to float."""
    wide = ir.VectorType(INT32, value.type.count)
    bits = builder.shl(builder.zext(value, wide), splat(wide, 16))
    return builder.bitcast(bits, ir.VectorType(FLOAT, wide.count))


def load_numbers(builder: Any, run: Value, index: Value, lanes: int, is_float: bool) -> Value:
    """Emit a load of float32 or bfloat16 elements from `run[index:]` as a float vector."""
    if is_float:
        address = builder.add(run, builder.mul(index, number(4)))
        return load(builder, address, ir.VectorType(FLOAT, lanes), 4)
    address = builder.add(run, builder.mul(index, number(2)))
    return widened(builder, load(builder, address, ir.VectorType(INT16, lanes), 2))


def store_numbers(builder: Any, value: Value, run: Value, index: Value, is_float: bool) -> None:
    """Emit a store of a float vector to `run[index:]` as float32 or bfloat16."""
    if is_float:
        store(builder, value, builder.add(run, builder.mul(index, number(4))), 4)
    else:
        store(builder, rounded(builder, value), builder.add(run, builder.mul(index, number(2))), 2)
