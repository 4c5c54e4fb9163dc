"""Standardizes each seat's observations, so that their units and bounds do not matter.

Shapes: `B` batch size, `P` seats, `S` stacked observations, `F` features of one observation.
"""

import torch
from torch import Tensor, nn

LARGEST_FEATURE = 10.0
"""Standardized features are clamped to this, since a rare one has almost no variance."""
_CONSTANT = 1e-9
"""Standard deviation, relative to the mean, below which a feature counts as constant."""


class SeatInputs(nn.Module):
    """Standardizes frames `[B, S * F + P]` with the moments of all training frames of their seat.

    Seats have their own moments because one index may mean different things to different agents.
    Features that have only been 0 or 1 are left as they are.
    """

    needs_float32 = True
    counts: Tensor
    """`[P, 1]` frames seen."""
    mean: Tensor
    """This and the following are `[P, F]`."""
    std: Tensor
    is_real: Tensor
    """Above 0 once a feature was neither 0 nor 1. Floats, because replicas average only those."""
    offset: Tensor
    divisor: Tensor

    def __init__(self, num_seats: int, num_features: int) -> None:
        super().__init__()
        self.register_buffer("counts", torch.zeros(num_seats, 1))
        for name in ("mean", "std", "is_real", "offset"):
            self.register_buffer(name, torch.zeros(num_seats, num_features))
        self.register_buffer("divisor", torch.ones(num_seats, num_features))

    def forward(self, frames: Tensor) -> Tensor:
        """Returns the standardized frames."""
        num_seats, num_features = self.mean.shape
        stack, seats = (
            frames[:, :-num_seats].unflatten(1, (-1, num_features)),
            frames[:, -num_seats:],
        )
        seat = seats.argmax(1)
        scores = (stack - self.offset[seat][:, None]) / self.divisor[seat][:, None]
        limited = scores.clamp(-LARGEST_FEATURE, LARGEST_FEATURE)
        if stack.shape[1] > 1:
            # The zeros before a seat's first observation would drown features with large offsets.
            is_padding = (stack[:, 1:] == 0.0) & (limited[:, 1:] != scores[:, 1:])
            limited = torch.cat([limited[:, :1], limited[:, 1:].masked_fill(is_padding, 0.0)], 1)
        return torch.cat([limited.flatten(1), seats], 1)

    @torch.no_grad()
    def update(self, frames: Tensor) -> None:
        """Adds a batch to the moments, in float64 because squares of tiny values underflow."""
        num_seats, num_features = self.mean.shape
        x, seats = frames[:, :num_features].double(), frames[:, -num_seats:].double()
        sizes = seats.sum(0)[:, None]
        batch_mean = seats.T @ x / sizes.clamp(min=1.0)
        batch_variance = seats.T @ (x - seats @ batch_mean).square() / sizes.clamp(min=1.0)
        self.counts += sizes
        rate, shift = sizes / self.counts.clamp(min=1.0), batch_mean - self.mean
        variance = self.std.double().square().lerp(batch_variance + (1.0 - rate) * shift**2, rate)
        self.mean += rate * shift
        self.std.copy_(variance.sqrt())
        self.is_real += (seats.T @ (x * (x - 1.0)).abs()).sign()
        is_real, size = self.is_real.clamp_(max=1.0) > 0.0, self.mean.abs()
        # A constant feature has no known scale, other than its own size.
        divisor = torch.where(self.std > _CONSTANT * size, self.std, size)
        self.offset.copy_(self.mean * is_real)
        self.divisor.copy_(torch.where(is_real & (divisor > 0.0), divisor, 1.0))
