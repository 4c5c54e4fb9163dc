"""Copies that bypass the CPU caches, for data that is written now and read much later.

An ordinary store first reads the cache line that it overwrites, and evicts another line to do so. A
streaming (non-temporal) store does neither, so inserting a segment of images takes two thirds of
the time.
"""

from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import ir
from numba import types
from numba.extending import intrinsic as _intrinsic

from mcts.jit import compiled

intrinsic: Any = _intrinsic  # mypy cannot see that it drops the typing context argument

LINE = 64
"""Size of a cache line in bytes."""
SMALLEST = 1 << 16
"""Copies of fewer bytes use NumPy, since they fit in the cache and evict little."""


@intrinsic
def _stream_line(typing: Any, target: Any, source: Any) -> Any:
    """Copy one cache line with a non-temporal store. `target` must be aligned to `LINE`."""

    def emit(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        line = ir.VectorType(ir.IntType(32), LINE // 4).as_pointer()
        to, of = (builder.inttoptr(address, line) for address in arguments)
        value = builder.load(of)
        value.align = 1
        store = builder.store(value, to)
        store.align = LINE
        one = ir.Constant(ir.IntType(32), 1)
        store.set_metadata("nontemporal", builder.module.add_metadata([one]))
        return context.get_dummy_value()

    return types.void(types.int64, types.int64), emit


@intrinsic
def _copy_byte(typing: Any, target: Any, source: Any) -> Any:
    """Copy a byte from address `source` to `target`."""

    def emit(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        byte = ir.IntType(8).as_pointer()
        to, of = (builder.inttoptr(address, byte) for address in arguments)
        builder.store(builder.load(of), to)
        return context.get_dummy_value()

    return types.void(types.int64, types.int64), emit


@intrinsic
def _fence(typing: Any) -> Any:
    """Make the streamed stores visible to other threads before any later store."""

    def emit(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        builder.fence("seq_cst")
        return context.get_dummy_value()

    return types.void(), emit


@compiled()
def _stream(target, source, size):  # type: ignore[no-untyped-def]
    """Copy `size` bytes between addresses; the two areas must not overlap."""
    done = 0
    while done < size and (target + done) % LINE != 0:
        _copy_byte(target + done, source + done)
        done += 1
    while done + LINE <= size:
        _stream_line(target + done, source + done)
        done += LINE
    while done < size:
        _copy_byte(target + done, source + done)
        done += 1
    _fence()


def copy_past_caches(target: npt.NDArray[Any], source: npt.NDArray[Any]) -> None:
    """Copy like `target[:] = source`, using streaming stores for large arrays.

    The arrays must have the same shape and must not overlap.
    """
    streams = (
        target.nbytes >= SMALLEST
        and target.dtype == source.dtype
        and target.shape == source.shape
        and target.flags.c_contiguous
        and source.flags.c_contiguous
    )
    if streams:
        _stream(target.ctypes.data, source.ctypes.data, target.nbytes)
    else:
        np.copyto(target, source, casting="same_kind")
