"""Finds the grid in a flat vector of integer codes.

Shapes: `T` moves, `V` numbers in a frame, `C` channels, `H, W` grid size.
"""

import numpy as np
import numpy.typing as npt

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.base import EnvSpec
from muzero.envs.symmetry import IndexArray
from muzero.layouts.arrays import arrays_of, folded

LEAST_LIFT = 2.0
"""Neighbors must change together this many times as often as any two cells, along both axes."""
LEAST_PAIRS = 16


def is_vector(spec: EnvSpec) -> bool:
    """Returns whether a frame is one vector that could hold a grid."""
    is_flat = spec.layout is None and len(spec.frame_shape) == 1
    return is_flat and any(True for _ in folded(np.arange(spec.frame_shape[0])))


def foldings(env: EnvConfig, spec: EnvSpec) -> list[IndexArray]:
    """Returns the ways to arrange the longest vector of codes as `[C, H, W]`."""
    if not (isinstance(env, GymConfig) and is_vector(spec)):
        return []
    vectors = [x.entries.ravel() for x in arrays_of(env) if x.codes and not x.groups]
    return list(folded(max(vectors, key=len))) if vectors else []


def best_folding(ways: list[IndexArray], changed: npt.NDArray[np.bool_]) -> IndexArray | None:
    """Returns the one in which moves clearly change neighbors, given `changed` `[T, V]`."""
    lifts = [_lift(changed[:, channels].max(1)) for channels in ways]
    return ways[int(np.argmax(lifts))] if max(lifts) >= LEAST_LIFT else None


def _lift(changed: npt.NDArray[np.bool_]) -> float:
    """Returns the lift of the weaker axis, for the cells `[T, H, W]` that moves changed."""
    size = changed[0].size
    counts = changed.sum((1, 2))
    usual = (counts * (counts - 1)).mean() / (size * (size - 1))
    pairs = changed[:, 1:] & changed[:, :-1], changed[:, :, 1:] & changed[:, :, :-1]
    if min(each.sum() for each in pairs) < LEAST_PAIRS:
        return 0.0
    return float(min(each.mean() for each in pairs) / usual)
