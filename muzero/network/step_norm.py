"""BatchNorm that shares its statistics across the steps of an unroll.

Shapes: `n` batch size of a call, `C` channels.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm


def _affine(x: Tensor, scale: Tensor, offset: Tensor) -> Tensor:
    """Computes `x[n, C, ...] * scale[C] + offset[C]` in one pass, with BatchNorm's kernel."""
    mean, variance = torch.zeros_like(scale), torch.ones_like(scale)
    return torch.batch_norm(x, scale, offset, mean, variance, False, 0.0, 0.0, False)


class _Moments(torch.autograd.Function):
    """Computes the mean and inverse standard deviation `[C]` of `x` `[n, C, ...]`.

    It uses BatchNorm's kernels, because `torch.var_mean` takes three times as long.
    """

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
    """BatchNorm that computes its statistics once per training step, on its first call.

    Standard BatchNorm normalizes each unroll step separately in training, but has one set of
    running statistics at inference. The steps differ: later ones see imagined states, and more and
    more states past the end of a game. Actors would therefore use a different function from the
    trained one, and in short games they would not benefit from training at all.

    Outside of `shared_statistics`, this behaves like standard BatchNorm.
    """

    num_counted: int | None = None
    """Number of leading samples that give the statistics. None outside `shared_statistics`."""
    shared: tuple[Tensor, Tensor] | None = None
    """This step's mean and inverse standard deviation `[C]`, once they are computed."""

    def begin_call(self) -> Tensor:
        """Counts a batch and returns its scalar weight in the running statistics."""
        assert self.num_batches_tracked is not None
        num_tracked = self.num_batches_tracked.add_(1)
        # As in PyTorch, a momentum of None gives a cumulative average.
        if self.momentum is None:
            return 1.0 / num_tracked.float()
        return torch.full_like(num_tracked, self.momentum, dtype=torch.float32)

    def forward(self, x: Tensor) -> Tensor:
        """Normalizes `[n, C, ...]`."""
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
        """Stores the statistics of `counted` for this step, and updates the running ones."""
        assert self.running_mean is not None and self.running_var is not None
        count = counted.numel() // counted.shape[1]
        if count < 2:
            raise ValueError("BatchNorm needs more than one sample; increase learner.batch_size")
        with torch.no_grad():
            momentum = self.begin_call().to(mean.dtype)
            variance = inverse.pow(-2) - self.eps
            self.running_mean.lerp_(mean, momentum)
            self.running_var.lerp_(variance * (count / (count - 1)), momentum)
        self.shared = mean, inverse


class StepNorm1d(_StepNorm, nn.BatchNorm1d):
    """BatchNorm for `[n, C]` that shares its statistics across unroll steps."""


class StepNorm2d(_StepNorm, nn.BatchNorm2d):
    """BatchNorm for `[n, C, H, W]` that shares its statistics across unroll steps."""


def norm_relu(norm: nn.Module, x: Tensor, skip: Tensor | None = None) -> Tensor:
    """Computes `relu(norm(x) + skip)` for `x` `[n, C, ...]`, which may be overwritten."""
    # In-place operations are safe, because no preceding layer needs its output for backward.
    y: Tensor = norm(x)
    return (y if skip is None else y.add_(skip)).relu_()


def shares_statistics(network: nn.Module) -> bool:
    """Returns whether `shared_statistics` applies to `network`, which it does by default."""
    return getattr(network, "shares_statistics", True)


@contextmanager
def shared_statistics(network: nn.Module, batch_size: int) -> Iterator[None]:
    """Makes each `StepNorm` layer use one set of statistics for all calls in this context.

    They come from the first `batch_size` samples of the layer's first call. Nested contexts have no
    further effect.
    """
    norms = [module for module in network.modules() if isinstance(module, _StepNorm)]
    shares = network.training and shares_statistics(network)
    if not shares or not norms or norms[0].num_counted is not None:
        yield
        return
    for norm in norms:
        norm.num_counted, norm.shared = batch_size, None
    try:
        yield
    finally:
        for norm in norms:
            norm.num_counted = norm.shared = None
