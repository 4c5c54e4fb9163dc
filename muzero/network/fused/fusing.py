"""Where training takes the passes that are written out, and where torch's own."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

import torch
from torch import Tensor

from muzero.network.fused.kernels import Array

_torch_alone = ContextVar("torch_alone", default=False)


@contextmanager
def torch_alone() -> Iterator[None]:
    """Have networks compute by torch's modules and autograd: what tests and benchmarks compare with."""
    token = _torch_alone.set(True)
    try:
        yield
    finally:
        _torch_alone.reset(token)


def fuses(x: Tensor) -> bool:
    """Whether the written-out passes can take numbers like `x`: float32 on the CPU, which torch is not to compile or to round."""
    if torch.compiler.is_compiling() or torch.is_autocast_enabled("cpu"):
        return False
    return x.is_cpu and x.dtype == torch.float32 and not _torch_alone.get()


def fuses_layer(x: Tensor) -> bool:
    """Whether one layer's written-out passes are to take `x`: where it is learned from, by one thread; torch's can use several."""
    return fuses(x) and x.requires_grad and torch.is_grad_enabled() and torch.get_num_threads() == 1


def empty(*shape: int) -> Array:
    """Not initialised, in torch's memory: an array of numpy's begins at another alignment in every run."""
    array: Array = torch.empty(shape).numpy()
    return array


def empty_channels_last(*shape: int) -> Tensor:
    """`[n, C]` or `[n, C, H, W]`, not initialised, for a kernel to write to by `as_rows`."""
    order = torch.channels_last if len(shape) == 4 else torch.contiguous_format
    return torch.empty(shape, dtype=torch.float32, memory_format=order)


def as_rows(x: Tensor, *shape: int) -> Array:
    """The numbers of `[n, C]` or `[n, C, H, W]`, channels last, in rows of `shape`; its own memory if they lie in that order."""
    array = x.numpy(force=True)
    if array.ndim == 4:
        array = array.transpose(0, 2, 3, 1)
    if not array.flags.c_contiguous:  # torch copies faster
        array = torch.from_numpy(array).contiguous().numpy()
    return array.reshape(-1, *shape)
