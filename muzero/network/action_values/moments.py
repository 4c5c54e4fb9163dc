"""Running means and variances, kept in buffers so that they are saved with the weights."""

import torch
from torch import Tensor, nn


class RunningMoments(nn.Module):
    """Exponential moving mean and variance of `size` features.

    Args:
        min_std: Added to the standard deviation, which is 0 for a constant feature.
    """

    needs_float32 = True
    """bfloat16 would round away a variation that is small compared with the mean."""
    mean: Tensor
    variance: Tensor

    def __init__(self, size: int, min_std: float) -> None:
        super().__init__()
        self._min_std = min_std
        self.register_buffer("mean", torch.zeros(size))
        self.register_buffer("variance", torch.ones(size))

    def std(self) -> Tensor:
        """Returns the standard deviations `[size]`."""
        return self.variance.sqrt() + self._min_std

    def update(self, x: Tensor, rate: Tensor) -> None:
        """Moves the moments toward those of a batch `[B, size]`, by the fraction `rate`."""
        self.mean.lerp_(x.mean(0), rate)
        self.variance.lerp_((x - self.mean).square_().mean(0), rate)

    def forward(self, x: Tensor) -> Tensor:
        """Standardizes `x` `[..., size]`."""
        return (x - self.mean) / self.std()

    def invert(self, standardized: Tensor) -> Tensor:
        """Undoes the standardization."""
        return torch.addcmul(self.mean, standardized, self.std())
