"""Selects the fastest available float32 matrix multiplication.

PyTorch's x86 builds use MKL, which enables AVX-512 only on Intel CPUs. On other CPUs with AVX-512,
this package's tiles are twice as fast on one thread, and NumPy's OpenBLAS is faster on several.
With only AVX2, MKL is as fast as the alternatives.

The choice comes from querying the libraries rather than timing them, so a given machine always
computes the same numbers.
"""

import ctypes
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from muzero.accel.training.panel_products import multiply_with_tiles

Array = npt.NDArray[np.float32]
Multiply = Callable[[Array, Array, Array], None]

AVX512_CORES = (b"SkylakeX", b"Cooperlake", b"SapphireRapids")
"""OpenBLAS's names for its AVX-512 kernels, which it uses for CPUs of any vendor."""


def multiply_with_torch(a: Array, b: Array, out: Array) -> None:
    """Compute `out = a @ b` with PyTorch. `out` must be contiguous."""
    torch.mm(torch.from_numpy(a), torch.from_numpy(b), out=torch.from_numpy(out))


def multiply_with_numpy(a: Array, b: Array, out: Array) -> None:
    """Compute `out = a @ b` with NumPy. `out` must be contiguous."""
    np.matmul(a, b, out=out)


def choose_product() -> Multiply:
    """Return the fastest implementation, set to use as many threads as PyTorch."""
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
    """Return whether the CPU has AVX-512 but MKL does not identify it as an Intel CPU."""
    if not torch.backends.mkl.is_available() or not torch.cpu._is_avx512_supported():
        return False
    is_intel = _function(torch._C.__file__, "mkl_serv_intel_cpu_true")
    return is_intel is not None and not is_intel()


@cache
def _openblas_threads() -> tuple[Any, Any] | None:
    """Return the functions that get and set the thread count of NumPy's OpenBLAS.

    Returns None if NumPy uses another BLAS, or if OpenBLAS is not using its AVX-512 kernels.
    """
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
    """Look up a function in a shared library or its dependencies. Return None if not found."""
    try:
        return getattr(ctypes.CDLL(file), name, None)
    except OSError:
        return None
