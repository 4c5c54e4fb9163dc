"""Running means and variances, kept in buffers so that they are saved with the weights."""

import torch
from torch import Tensor, nn


class RunningMoments(nn.Module):
    """Exponential moving mean and variance of `size` features.

    Args:
        min_std: Added to the standard deviation, which is 0 for a constant feature.
        relative: Whether `min_std` shrinks with a feature's range so far, if that is below 1.
            Small features then give the same result in any unit.
    """

    needs_float32 = True
    """bfloat16 would round away a variation that is small compared with the mean."""
    mean: Tensor
    variance: Tensor
    extent: Tensor | None
    """The largest difference within a batch so far, up to 1; None unless `relative`."""

    def __init__(self, size: int, min_std: float, *, relative: bool = False) -> None:
        super().__init__()
        self.min_std = min_std
        self.register_buffer("mean", torch.zeros(size))
        self.register_buffer("variance", torch.ones(size))
        self.register_buffer("extent", torch.zeros(size) if relative else None)

    def std(self) -> Tensor:
        """Returns the standard deviations `[size]`."""
        if self.extent is None:
            return self.variance.sqrt() + self.min_std
        unit = torch.where(self.extent > 0.0, self.extent, 1.0)
        return self.variance.sqrt().add(unit, alpha=self.min_std)

    def update(self, x: Tensor, rate: Tensor) -> None:
        """Moves the moments toward those of a batch `[B, size]`, by the fraction `rate`."""
        self.mean.lerp_(x.mean(0), rate)
        self.variance.lerp_((x - self.mean).square_().mean(0), rate)
        if self.extent is not None:
            self.extent.clamp_(min=(x.amax(0) - x.amin(0)).clamp_(max=1.0))

    def forward(self, x: Tensor) -> Tensor:
        """Standardizes `x` `[..., size]`."""
        return (x - self.mean) / self.std()

    def invert(self, standardized: Tensor) -> Tensor:
        """Undoes the standardization."""
        return torch.addcmul(self.mean, standardized, self.std())
