"""Lists the values that a task's space allows, so that a grid has bits for those that come late.

Shapes: `V` numbers in a frame.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray
from muzero.envs.symmetry import IndexArray
from muzero.layouts.grid.cells import FloatArray

MAX_LEVELS = 128
"""Wider bounds, such as those of a whole byte, only stand for "no bound"."""
TOLERANCE = 0.01
"""In steps between two codes. It allows for fractions in float32."""


class Bounds(NamedTuple):
    """What the space declares for each of the `[V]` numbers, in the units of a frame."""

    low: FloatArray
    high: FloatArray
    unit: FloatArray
    """The difference in a frame between two of the environment's integers."""
    is_integer: BoolArray

    def levels(self, index: IndexArray, seen: FloatArray) -> FloatArray | None:
        """Returns the values that some numbers can take, or None if they are many or unknown.

        Args:
            seen: The sorted values that these numbers have taken.
        """
        low = float(self.low[index].min())
        high = float(self.high[index].max())
        # One value of a float does not show whether it is a code.
        if not np.isfinite(high - low) or (len(seen) == 1 and not self.is_integer[index].all()):
            return None
        for levels in _sequences(seen.astype(np.float64), low, high, self.unit[index].min()):
            if 1 < len(levels) <= MAX_LEVELS:
                distances = np.abs(seen[:, None] - levels).min(1)
                if distances.max() <= TOLERANCE * np.diff(levels).min():
                    return levels
        return None


def _sequences(
    seen: FloatArray, low: float, high: float, unit: np.floating
) -> Iterator[FloatArray]:
    """Yields the integers within the bounds, and then continuations of the values `seen`."""
    steps: list[np.floating] = [unit] if len(seen) < 3 else [unit, np.diff(seen).min()]
    for step in steps:
        if (high - low) / step < MAX_LEVELS:
            first = np.ceil((low - seen[0]) / step - TOLERANCE)
            last = np.floor((high - seen[0]) / step + TOLERANCE)
            yield seen[0] + step * np.arange(first, last + 1)
    if len(seen) > 3 and low == seen[0] == 0.0:  # tiles that double, as in 2048
        count = np.floor(np.log2(high / seen[1]) + TOLERANCE)
        yield np.append(0.0, seen[1] * 2.0 ** np.arange(count + 1))


def declared_bounds(config: GymConfig) -> Bounds:
    """Reads the observation space of an environment."""
    from gymnasium import spaces  # other environments need no Gymnasium

    from muzero.envs.gym.adapter import make_row

    with make_row(config) as row:
        converters = row.frames.converters
    parts = []
    for each in converters:
        divisor = np.ones(each.shape) if each.scaling is None else each.scaling[1]
        if each.scaling is not None and each.channels_last:
            divisor = divisor.transpose(2, 0, 1)
        leaves = [space for _, space in each.leaves]
        is_integer = [np.dtype(space.dtype).kind != "f" for space in leaves]
        sizes = [spaces.flatdim(space) for space in leaves]
        parts.append((*each.bounds, 1.0 / divisor, np.repeat(is_integer, sizes)))
    return Bounds(*(np.concatenate(arrays, axis=None) for arrays in zip(*parts, strict=True)))


def covering(
    levels: Sequence[FloatArray], declared: Sequence[FloatArray | None], most_bits: int
) -> list[FloatArray]:
    """Replaces each set of levels by its declared one, the cheapest first, while the bits last.

    Levels beyond the declared ones are kept, for environments that exceed their bounds.
    """
    result = list(levels)
    wider = {}
    for index, (own, allowed) in enumerate(zip(levels, declared, strict=True)):
        if allowed is not None:
            margin = np.diff(allowed).min() / 2
            beyond = own[(own < allowed[0] - margin) | (own > allowed[-1] + margin)]
            wider[index] = np.union1d(allowed, beyond).astype(own.dtype)

    spare = most_bits - sum(len(each) - 1 for each in levels)
    for index in sorted(wider, key=lambda index: len(wider[index]) - len(levels[index])):
        if (cost := len(wider[index]) - len(levels[index])) <= spare:
            result[index] = wider[index]
            spare -= cost
    return result
