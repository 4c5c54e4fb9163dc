"""Compiled functions that kernels call through pointers, one set per dtype.

The indirection lets a kernel be compiled once for all dtypes, and these functions once for all
kernels. A run is a contiguous sequence of numbers in memory.
"""

from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple

from llvmlite import ir
from numba import carray, types
from numba.core.ccallback import CFunc
from numba.core.sigutils import normalize_signature

from mcts.jit import keep
from muzero.accel.inference import panels, runs, tiles
from muzero.accel.inference.emit import sources_digest
from muzero.accel.training.vectors import FLOAT, INT64, intrinsic


class Functions(NamedTuple):
    """Addresses of the compiled functions for one dtype."""

    run_layer: int
    """`(job)`: runs the `muzero.accel.inference.records.JOB` at that address."""
    round_run: int
    """`(run, out, count, offset, factor)`: `out = (run - offset) * factor`, with float32 input."""
    scale_run: int
    """Like `round_run`, with input and output both in the dtype."""
    bounds_of_run: int
    """`(run, count, result)`: writes the minimum and maximum as two floats."""


def _scale_floats(run: int, out: int, count: int, offset: float, factor: float) -> None:
    runs.scale_float_to_float(run, out, count, offset, factor)


def _round_floats(run: int, out: int, count: int, offset: float, factor: float) -> None:
    runs.scale_float_to_bfloat16(run, out, count, offset, factor)


def _scale_bfloat16(run: int, out: int, count: int, offset: float, factor: float) -> None:
    runs.scale_bfloat16_to_bfloat16(run, out, count, offset, factor)


def _bounds_of_floats(run: int, count: int, result: Any) -> None:
    bounds = carray(result, 2)
    bounds[0], bounds[1] = runs.bounds_of_floats(run, count)


def _bounds_of_bfloat16(run: int, count: int, result: Any) -> None:
    bounds = carray(result, 2)
    bounds[0], bounds[1] = runs.bounds_of_bfloat16(run, count)


_JOB = types.void(types.int64)
_SCALE = types.void(*[types.int64] * 3, types.float32, types.float32)
_BOUNDS = types.void(types.int64, types.int64, types.CPointer(types.float32))

_COMPILED: list[Any] = []
"""Keeps the compiled functions alive while their addresses are in use."""


@cache
def functions(dtype: panels.Number) -> Functions:
    """Return the functions for a dtype, compiling them or loading them from cache on first use.

    Raises:
        RuntimeError: If this CPU does not support the dtype.
    """
    if dtype == panels.FLOAT32:
        return _compile(tiles.run_layer, _scale_floats, _scale_floats, _bounds_of_floats)
    if not panels.has_avx512_bf16():
        raise RuntimeError(
            "search.bfloat16=true: compiled networks need AVX512_BF16, which is not available "
            "on this CPU; set search.bfloat16=false"
        )
    return _compile(tiles.run_layer_bfloat16, _round_floats, _scale_bfloat16, _bounds_of_bfloat16)


def _compile(*sources: Callable[..., None]) -> Functions:
    addresses = []
    for source, signature in zip(sources, (_JOB, _SCALE, _SCALE, _BOUNDS), strict=True):
        compiled = CFunc(source, normalize_signature(signature), {}, {"error_model": "numpy"})
        keep(compiled, sources_digest())
        compiled.compile()
        _COMPILED.append(compiled)
        assert compiled.address is not None
        addresses.append(compiled.address)
    return Functions(*addresses)


def _caller(*kinds: Any) -> Any:
    """Return the signature and code generator of an intrinsic that calls a function pointer."""
    written = {types.int64: INT64, types.float32: FLOAT}

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
        address, *rest = arguments
        kind = ir.FunctionType(ir.VoidType(), [written[each] for each in kinds])
        builder.call(builder.inttoptr(address, kind.as_pointer()), rest)
        return context.get_dummy_value()

    return types.void(types.int64, *kinds), generate


@intrinsic
def call_with_job(typing: Any, function: Any, job: Any) -> Any:
    """Call `Functions.run_layer`."""
    return _caller(types.int64)


@intrinsic
def call_on_run(
    typing: Any, function: Any, run: Any, out: Any, count: Any, offset: Any, factor: Any
) -> Any:
    """Call `Functions.round_run` or `Functions.scale_run`."""
    return _caller(types.int64, types.int64, types.int64, types.float32, types.float32)


@intrinsic
def call_for_bounds(typing: Any, function: Any, run: Any, count: Any, result: Any) -> Any:
    """Call `Functions.bounds_of_run`."""
    return _caller(types.int64, types.int64, types.int64)


@intrinsic
def floats_at(typing: Any, address: Any) -> Any:
    """Cast an address to a float32 pointer."""

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
        return builder.inttoptr(arguments[0], FLOAT.as_pointer())

    return types.CPointer(types.float32)(types.int64), generate


@intrinsic
def integers_at(typing: Any, address: Any) -> Any:
    """Cast an address to an int64 pointer."""

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
        return builder.inttoptr(arguments[0], INT64.as_pointer())

    return types.CPointer(types.int64)(types.int64), generate
