"""The description of a game whose position is a list of counts, such as the seeds in each pit.

Shapes: `T` positions, `F` entries of a frame without the last, which is the player to move.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from muzero.envs.symmetry import IndexArray

MAX_ENTRIES = 256
"""A move is predicted by dense layers, which have to learn the rules for each entry separately."""
MAX_COUNT = 1_000
TOLERANCE = 0.01
"""Largest distance of a count from an integer. It allows for fractions in float32."""


@dataclass(frozen=True, slots=True, eq=False, kw_only=True)
class Counts:
    """How to read a frame as integers."""

    factors: npt.NDArray[np.float64]
    """`[F]` the factor that turns each entry into an integer."""
    lowest: IndexArray
    """`[F]`. This and `highest` are what random games showed, and are not limits."""
    highest: IndexArray


def find_counts(frames: npt.NDArray[np.float32]) -> Counts | None:
    """Describes frames `[T, F + 1]`, if each entry takes only multiples of one unit."""
    entries = frames[:, :-1].astype(np.float64)
    if entries.shape[1] > MAX_ENTRIES:
        return None
    factors = np.array([_factor(values) for values in entries.T])
    counts = np.rint(entries * factors)
    if np.abs(counts).max() > MAX_COUNT or np.abs(counts - entries * factors).max() > TOLERANCE:
        return None
    integers = counts.astype(np.int64)
    return Counts(factors=factors, lowest=integers.min(0), highest=integers.max(0))


def _factor(values: npt.NDArray[np.float64]) -> float:
    """Returns 1 for integers, and otherwise the inverse of the smallest step between values."""
    if (values == np.rint(values)).all():
        return 1.0
    step, largest = np.diff(np.union1d(values, 0.0)).min(), np.abs(values).max()
    return float(np.rint(largest / step) / largest)  # more precise than the inverse itself
