"""Observation normalization with fixed statistics (`env.normalize_observations`).

The statistics come from the random-policy probe and never change, so all actors, the replay
buffer, evaluation and an exported agent agree on what a frame means.

Shapes: `B` batch, `*F` shape of one frame.
"""

from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

_Numbers = npt.NDArray[np.float64]

LINEAR_RANGE = 5.0
"""Standard deviations beyond which values grow logarithmically.

A trained agent reaches states that random play does not, and clipping would make them
indistinguishable.
"""
MOST_ELEMENTS = 4_096
"""Larger images have one mean and standard deviation per channel instead of one per element."""
_CONSTANT = 1e-6
"""Relative standard deviation below which a feature is constant up to float32 rounding."""


class Tolerance(NamedTuple):
    """The inputs that a network learns from without rescaling."""

    smallest: float
    """Variation of a feature."""
    largest: float
    """Absolute value."""
    offset: float
    """Absolute value, relative to the variation."""


ORDER_OF_ONE = Tolerance(0.05, 20.0, 20.0)
FLOAT32 = Tolerance(1e-12, 1e12, 1e4)
"""For a network that standardizes its inputs: their squares and differences must fit float32."""


class Moments:
    """Running mean, variance and range of each element of a frame."""

    def __init__(self, shape: tuple[int, ...]) -> None:
        self.count = 0
        self.mean: _Numbers = np.zeros(shape)
        self.variance: _Numbers = np.zeros(shape)
        self.low: _Numbers = np.full(shape, np.inf)
        self.high: _Numbers = np.full(shape, -np.inf)

    def add(self, frames: npt.NDArray[Any]) -> None:
        """Includes `frames` `[B, *F]`."""
        batch = frames.astype(np.float64)
        self.count += len(batch)
        weight, shift = len(batch) / self.count, batch.mean(axis=0) - self.mean
        self.mean += weight * shift
        self.variance *= 1.0 - weight
        self.variance += weight * (batch.var(axis=0) + (1.0 - weight) * shift**2)
        np.minimum(self.low, batch.min(axis=0), out=self.low)
        np.maximum(self.high, batch.max(axis=0), out=self.high)

    def section(self, start: int, shape: tuple[int, ...]) -> "Moments":
        """Returns the moments of the flat elements from `start` on, in the given shape."""
        part = Moments(shape)
        stop, part.count = start + part.mean.size, self.count
        for name in ("mean", "variance", "low", "high"):
            setattr(part, name, getattr(self, name)[start:stop].reshape(shape))
        return part


def statistics(moments: Moments, selected: npt.NDArray[np.bool_]) -> dict[str, Any]:
    """Returns the mean and standard deviation to normalize with, as nested lists.

    Args:
        selected: The elements to normalize; shaped like a frame without the player to move.
    """
    mean, variance = moments.mean[: len(selected)], moments.variance[: len(selected)]
    if selected.ndim == 3 and selected.size > MOST_ELEMENTS:
        squares = variance + (mean - mean.mean(axis=(1, 2), keepdims=True)) ** 2
        mean, variance = (each.mean(axis=(1, 2), keepdims=True) for each in (mean, squares))
        selected = selected[:, :1, :1]
    std = np.sqrt(variance)
    # A feature that random play never changed has no known scale, other than its own size.
    std = np.where(std > _CONSTANT * np.abs(mean), std, np.maximum(np.abs(mean), 1.0))
    return {
        "mean": np.where(selected, mean, 0.0).tolist(),
        "std": np.where(selected, std, 1.0).tolist(),
    }


def rescaling(
    low: _Numbers, high: _Numbers, selected: npt.NDArray[np.bool_], tolerance: Tolerance
) -> dict[str, Any] | None:
    """Returns `statistics` that map the ranges of the `selected` elements into [-1, 1].

    The range serves instead of the standard deviation, so that sparse features become 0 and 1.
    Images get one scale per channel, which convolutions need.

    Returns:
        None if all of them are within the `tolerance`.
    """
    if selected.ndim == 3:
        low, high = low.min(axis=(1, 2), keepdims=True), high.max(axis=(1, 2), keepdims=True)
        selected = selected[:, :1, :1]
    offset = np.clip(0.0, low, high)
    size, magnitude = np.maximum(high - offset, offset - low), np.maximum(high, -low)
    varies = selected & (size > 0.0)
    is_faint = (size < tolerance.smallest) | (magnitude > tolerance.offset * size)
    if not ((varies & is_faint) | (selected & (magnitude > tolerance.largest))).any():
        return None
    # A feature that random play never changed probably has the units of the others.
    unknown = min(size[varies].max(), 1.0) if varies.any() else 1.0
    size = np.where(varies, size, np.maximum(magnitude, unknown))
    return {
        "mean": np.where(selected, offset, 0.0).tolist(),
        "std": np.where(selected, size, 1.0).tolist(),
    }


class Normalizer:
    """Standardizes frames of the given shape with saved `statistics`."""

    def __init__(self, saved: dict[str, Any], shape: tuple[int, ...]) -> None:
        """Raises ValueError if the statistics do not fit the shape or are invalid."""
        self.mean = np.broadcast_to(np.array(saved["mean"], np.float64), shape)
        self.std = np.broadcast_to(np.array(saved["std"], np.float64), shape)
        if not (np.isfinite([self.mean, self.std]).all() and (self.std > 0).all()):
            raise ValueError("the statistics must be finite, with positive standard deviations")

    def __call__(self, frame: npt.NDArray[Any]) -> _Numbers:
        """Returns the normalized frame."""
        score: _Numbers = (frame - self.mean) / self.std
        size = np.abs(score)
        if size.max() <= LINEAR_RANGE:
            return score
        excess = np.maximum(size - LINEAR_RANGE, 0.0)
        compressed: _Numbers = np.copysign(np.minimum(size, LINEAR_RANGE) + np.log1p(excess), score)
        return compressed
