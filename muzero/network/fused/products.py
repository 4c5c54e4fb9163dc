"""Matrix products of float32 arrays in the fastest way at hand.

PyTorch's x86 builds multiply with MKL, which uses AVX-512 on Intel's processors only; where another has it, our own tiles are twice
as fast on one thread, and the OpenBLAS that NumPy brings is faster on several. With AVX2 alone MKL is as good as any.
The libraries are asked and not timed, so a machine always computes the same numbers.
"""

import ctypes
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from muzero.network.fused.panel_products import multiply_with_tiles

Array = npt.NDArray[np.float32]
Multiply = Callable[[Array, Array, Array], None]

AVX512_CORES = (b"SkylakeX", b"Cooperlake", b"SapphireRapids")
"""OpenBLAS's names of its code for AVX-512, whoever made the processor."""


def multiply_with_torch(a: Array, b: Array, out: Array) -> None:
    """`out = a @ b` of matrices; `out` is contiguous."""
    torch.mm(torch.from_numpy(a), torch.from_numpy(b), out=torch.from_numpy(out))


def multiply_with_numpy(a: Array, b: Array, out: Array) -> None:
    """`out = a @ b` of matrices; `out` is contiguous."""
    np.matmul(a, b, out=out)


def choose_product() -> Multiply:
    """The fastest one, told to use as many threads as PyTorch does."""
    if not _mkl_lacks_avx512():
        return multiply_with_torch
    num_threads = torch.get_num_threads()
    if num_threads == 1:
        return multiply_with_tiles
    threads = _openblas_threads()
    if threads is None:
        return multiply_with_torch
    get_threads, set_threads = threads
    if get_threads() != num_threads:
        set_threads(num_threads)
    return multiply_with_numpy


@cache
def _mkl_lacks_avx512() -> bool:
    """Whether the processor has AVX-512 and MKL says that it is none of Intel's."""
    if not torch.backends.mkl.is_available() or not torch.cpu._is_avx512_supported():
        return False
    is_intel = _function(torch._C.__file__, "mkl_serv_intel_cpu_true")
    return is_intel is not None and not is_intel()


@cache
def _openblas_threads() -> tuple[Any, Any] | None:
    """What reads and sets the threads of NumPy's OpenBLAS; None if NumPy has another library, or one that was told to do without AVX-512."""
    file = str(import_module("numpy._core._multiarray_umath").__file__)
    names = ("get_num_threads", "set_num_threads", "get_corename")
    get_threads, set_threads, get_name = (
        _function(file, f"scipy_openblas_{name}64_") for name in names
    )
    if get_threads is None or set_threads is None or get_name is None:
        return None
    get_name.restype = ctypes.c_char_p
    return (get_threads, set_threads) if get_name() in AVX512_CORES else None


def _function(file: str, name: str) -> Any:
    """A function of a library or of what it is linked with; None if there is no such."""
    try:
        return getattr(ctypes.CDLL(file), name, None)
    except OSError:
        return None
