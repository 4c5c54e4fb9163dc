"""Value and reward supports, from the settings and the environment's return bounds."""

import math
from typing import NamedTuple

from muzero.config.networks import NetworkConfig

LARGEST_PLAIN = 10.0
"""Returns up to this size are not transformed by default: one atom per unit is exact and needs few
atoms.
"""
_UNKNOWN_MAX = 300.0  # in transformed units; MuZero, appendix F
_MOST_ATOMS = 601
_EPSILON = 0.001


class SupportSettings(NamedTuple):
    """The resolved settings of one support."""

    max: float
    """Last atom, in transformed units if `transform` is on."""
    size: int
    """Number of atoms."""
    transform: bool
    """Whether values are squashed by `transform`."""

    @property
    def reach(self) -> float:
        """The largest value that the support can represent."""
        return inverse_transform(self.max) if self.transform else self.max


def transform(value: float) -> float:
    """h(x) = sign(x)(sqrt(|x|+1)-1) + 0.001x."""
    return math.copysign(math.sqrt(abs(value) + 1) - 1, value) + _EPSILON * value


def inverse_transform(value: float) -> float:
    """Returns the inverse of `transform`."""
    root = (math.sqrt(1 + 4 * _EPSILON * (abs(value) + 1 + _EPSILON)) - 1) / (2 * _EPSILON)
    return math.copysign(root**2 - 1, value)


def fit_supports(
    network: NetworkConfig, return_bounds: tuple[float, float] | None = None
) -> tuple[SupportSettings, SupportSettings]:
    """Returns the value and reward supports, fitting unset settings to `return_bounds`.

    The bounds are in training units. If they are unknown, the supports of the MuZero paper are
    used. A single reward is assumed to be no larger than a return.
    """
    furthest = None
    if return_bounds is not None and all(map(math.isfinite, return_bounds)):
        furthest = max(map(abs, return_bounds))
    is_transformed = network.support_transform
    if is_transformed is None:
        is_transformed = furthest is None or furthest > LARGEST_PLAIN
    return (
        _fit(network.value_support_max, network.value_support_size, is_transformed, furthest),
        _fit(network.reward_support_max, network.reward_support_size, is_transformed, furthest),
    )


def _fit(
    top: float | None, size: int | None, is_transformed: bool, furthest: float | None
) -> SupportSettings:
    if top is None and furthest is None:
        top = _UNKNOWN_MAX
    elif top is None:
        assert furthest is not None
        top = float(max(1, math.ceil(transform(furthest)))) if is_transformed else furthest or 1.0
    if size is None:  # one atom per unit
        size = min(2 * math.ceil(top) + 1, _MOST_ATOMS) if math.isfinite(top) else _MOST_ATOMS
    return SupportSettings(top, size, is_transformed)
