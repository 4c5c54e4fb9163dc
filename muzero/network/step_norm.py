"""Batch norm for networks that are unrolled in training, and act with one set of statistics.

Letters: `n` rows of a call, `C` channels.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm


def _affine(x: Tensor, scale: Tensor, offset: Tensor) -> Tensor:
    """`x[n, C, ...] * scale[C] + offset[C]`, in one pass, where a product and a sum would be two: as a batch norm of mean 0 and variance 1."""
    mean, variance = torch.zeros_like(scale), torch.ones_like(scale)
    return torch.batch_norm(x, scale, offset, mean, variance, False, 0.0, 0.0, False)


class _Moments(torch.autograd.Function):
    """`x[n, C, ...]` -> its mean and one over its deviation `[C]`, by the kernels of batch norm: those of `var_mean` take three times as long."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, eps: float) -> tuple[Tensor, Tensor]:
        _, mean, inverse = torch.native_batch_norm(x, None, None, None, None, True, 0.0, eps)
        ctx.save_for_backward(x, mean, inverse)
        return mean, inverse

    @staticmethod
    def backward(ctx: Any, mean_gradient: Tensor, inverse_gradient: Tensor) -> tuple[Tensor, None]:
        x, mean, inverse = ctx.saved_tensors
        count = x.numel() // x.shape[1]
        scale = -inverse_gradient * inverse**3 / count
        return _affine(x, scale, mean_gradient / count - scale * mean), None


class _StepNorm(_BatchNorm):
    """Batch norm whose statistics are made once in a training step, from the positions that the batch begins with.

    Plain batch norm takes those of every call. Along an unrolled batch the calls differ: the later ones see imagined states, and
    more and more of what lies behind the end of a game. Those who act have one set of statistics for all calls, so they would act
    with another network than the one that has learned; where games are short, with none that has learned anything.

    Outside of `shared_statistics` a call has its own, as in torch.
    """

    num_counted: int | None = None
    """Rows that the statistics of this step are taken from, the first ones of the first call; None outside of `shared_statistics`."""
    shared: tuple[Tensor, Tensor] | None = None
    """Mean and one over the deviation `[C]`, once there are any."""

    def begin_call(self) -> Tensor:
        """Count a call that makes statistics; the share `[]` that they get in the running ones."""
        assert self.num_batches_tracked is not None
        num_tracked = self.num_batches_tracked.add_(1)
        # As torch has it: without a momentum the running statistics are the mean over the calls.
        if self.momentum is None:
            return 1.0 / num_tracked.float()
        return torch.full_like(num_tracked, self.momentum, dtype=torch.float32)

    def forward(self, x: Tensor) -> Tensor:
        """`[n, C, ...]` -> the same shape."""
        if not self.training or self.num_counted is None:
            return super().forward(x)
        if self.shared is None:
            counted = x[: self.num_counted]
            self.share(counted, *_Moments.apply(counted.to(self.weight.dtype), self.eps))
        assert self.shared is not None
        mean, inverse = self.shared
        scale = self.weight * inverse
        return _affine(x, scale, self.bias - mean * scale)

    def share(self, counted: Tensor, mean: Tensor, inverse: Tensor) -> None:
        """Keep the statistics of `counted` for this step's calls, and take them into the running ones."""
        assert self.running_mean is not None and self.running_var is not None
        count = counted.numel() // counted.shape[1]
        if count < 2:
            raise ValueError("batch norm needs more than one position: take a larger batch")
        with torch.no_grad():
            share = self.begin_call().to(mean.dtype)
            variance = inverse.pow(-2) - self.eps
            self.running_mean.lerp_(mean, share)
            self.running_var.lerp_(variance * (count / (count - 1)), share)
        self.shared = mean, inverse


class StepNorm1d(_StepNorm, nn.BatchNorm1d):
    """For `[n, C]`."""


class StepNorm2d(_StepNorm, nn.BatchNorm2d):
    """For `[n, C, H, W]`."""


def norm_relu(norm: nn.Module, x: Tensor, skip: Tensor | None = None) -> Tensor:
    """`relu(norm(x) + skip)` of `[n, C, ...]`, with any norm or an identity; `x` may be overwritten."""
    # In place: no layer in front needs its own output for the backward pass.
    y: Tensor = norm(x)
    return (y if skip is None else y.add_(skip)).relu_()


@contextmanager
def shared_statistics(network: nn.Module, batch_size: int) -> Iterator[None]:
    """Let all calls of a training step share the statistics of its first `batch_size` positions; one inside another changes nothing."""
    norms = [module for module in network.modules() if isinstance(module, _StepNorm)]
    if not network.training or not norms or norms[0].num_counted is not None:
        yield
        return
    for norm in norms:
        norm.num_counted, norm.shared = batch_size, None
    try:
        yield
    finally:
        for norm in norms:
            norm.num_counted = norm.shared = None
