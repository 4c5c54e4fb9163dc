"""The description of a game whose position is a list of counts, such as the seeds in each pit.

Shapes: `T` positions, `F` counts, `E` entries of a frame without the player to move.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from muzero.envs.symmetry import IndexArray

MAX_ENTRIES = 256
"""A move is predicted by dense layers, which have to learn the rules for each entry separately."""
MAX_COUNT = 1_000
MAX_CATEGORIES = 16
"""A longer one-hot group is read as a number, such as a score."""
TOLERANCE = 0.01
"""Largest distance of a count from an integer. It allows for fractions in float32."""


@dataclass(frozen=True, slots=True, eq=False, kw_only=True)
class Counts:
    """How to read a frame as integers."""

    factors: npt.NDArray[np.float64]
    """`[E]` the factor that turns each entry into an integer. Consecutive groups of `E / F` of
    those add up to one count.
    """
    lowest: IndexArray
    """`[F]`. This and `highest` are what random games showed, and are not limits."""
    highest: IndexArray
    has_chance: bool = False
    """Whether chance follows a move, so that a predicted position is an afterstate."""
    soft_ends: bool = False
    """Whether the search uses the probability of the game's end. Otherwise it is rounded."""

    @property
    def is_one_hot(self) -> bool:
        """Whether a frame shows each count as a one-hot group."""
        return len(self.factors) > len(self.lowest)


def find_counts(frames: npt.NDArray[np.float32]) -> Counts | None:
    """Describes frames `[T, E + 1]`, if each entry has one unit, or if they are one-hot numbers."""
    entries = frames[:, :-1].astype(np.float64)
    if one_hot := _one_hot_counts(entries):
        return one_hot
    if entries.shape[1] > MAX_ENTRIES:
        return None
    factors = np.array([_factor(values) for values in entries.T])
    counts = np.rint(entries * factors)
    if np.abs(counts).max() > MAX_COUNT or np.abs(counts - entries * factors).max() > TOLERANCE:
        return None
    integers = counts.astype(np.int64)
    return Counts(factors=factors, lowest=integers.min(0), highest=integers.max(0))


def _one_hot_counts(entries: npt.NDArray[np.float64]) -> Counts | None:
    """Describes entries `[T, E]` that are equally long groups, each a one-hot number."""
    num_counts, total = int(entries[0].sum()), entries.shape[1]
    if not 0 < num_counts <= MAX_ENTRIES or total % num_counts:
        return None
    groups, size = entries.reshape(len(entries), num_counts, -1), total // num_counts
    is_one_hot = np.isin(groups, (0.0, 1.0)).all() and (groups.sum(2) == 1.0).all()
    if not (is_one_hot and MAX_CATEGORIES < size <= MAX_COUNT + 1):
        return None
    counts, factors = groups.argmax(2), np.tile(np.arange(size, dtype=np.float64), num_counts)
    return Counts(factors=factors, lowest=counts.min(0), highest=counts.max(0))


def _factor(values: npt.NDArray[np.float64]) -> float:
    """Returns 1 for integers, and otherwise the inverse of the smallest step between values."""
    if (values == np.rint(values)).all():
        return 1.0
    step, largest = np.diff(np.union1d(values, 0.0)).min(), np.abs(values).max()
    return float(np.rint(largest / step) / largest)  # more precise than the inverse itself
