"""Chooses between the fused kernels and PyTorch autograd, and provides array helpers."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.accel.training.kernels import Array
from muzero.accel.training.vectors import LANES

MAX_THREADS = 4
_enabled = ContextVar("kernels_enabled", default=False)


@contextmanager
def enable_kernels() -> Iterator[None]:
    """Enable the fused kernels in this context. `TrainingKernels.applied` enters it."""
    token = _enabled.set(True)
    try:
        yield
    finally:
        _enabled.reset(token)


def allows_kernels() -> bool:
    """Return whether `enable_kernels` is active and `torch.compile` is not tracing."""
    return not torch.compiler.is_compiling() and _enabled.get()


def fuses(x: Tensor) -> bool:
    """Return whether the fused kernels apply: float32 on a CPU, without compile or autocast."""
    if not allows_kernels() or torch.is_autocast_enabled("cpu"):
        return False
    return x.is_cpu and x.dtype == torch.float32


def fuses_layer(x: Tensor) -> bool:
    """Return whether a single layer should use its fused kernels for `x`.

    They are used only when `x` needs a gradient and torch has one thread, since torch's own kernels
    can use several.
    """
    return fuses(x) and x.requires_grad and torch.is_grad_enabled() and torch.get_num_threads() == 1


def fuses_serially(x: Tensor) -> bool:
    """Return whether a single-threaded kernel applies. With many threads, PyTorch is used."""
    return fuses(x) and torch.get_num_threads() <= MAX_THREADS


def padded(x: Tensor, multiple: int = LANES) -> Tensor:
    """Pad the last axis with zeros."""
    return F.pad(x, (0, missing)) if (missing := -x.shape[-1] % multiple) else x


def empty(*shape: int) -> Array:
    """Return an uninitialized array in torch's memory. NumPy's alignment varies between runs."""
    array: Array = torch.empty(shape).numpy()
    return array


def empty_channels_last(*shape: int) -> Tensor:
    """Return an uninitialized channels-last `[n, C]` or `[n, C, H, W]` tensor for `as_rows`."""
    order = torch.channels_last if len(shape) == 4 else torch.contiguous_format
    return torch.empty(shape, dtype=torch.float32, memory_format=order)


def as_rows(x: Tensor, *shape: int) -> Array:
    """Return `[n, C]` or `[n, C, H, W]` as a channels-last array of shape `[-1, *shape]`.

    The result shares memory with `x` if `x` is already channels-last.
    """
    array = x.numpy(force=True)
    if array.ndim == 4:
        array = array.transpose(0, 2, 3, 1)
    if not array.flags.c_contiguous:  # torch copies faster than NumPy
        array = torch.from_numpy(array).contiguous().numpy()
    return array.reshape(-1, *shape)
