"""Converts an environment's recorded actions to the trainer's: the inverse of `GymActions.to_env`.

Shapes: `T` steps, `D` action dimensions.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.envs.gym_actions import GymActions, action_bounds

_TOLERANCE = 1e-4
"""Rounding error of a recorded action, as a fraction of its range."""


class _Dimension(NamedTuple):
    values: npt.NDArray[np.float64]
    """`[T]`."""
    low: float
    high: float
    is_integer: bool


def trainer_actions(actions: GymActions, recorded: Any, num_steps: int) -> npt.NDArray[Any]:
    """Returns the actions `[T]` or `[T, D]` for Minari's nested arrays of an episode's actions.

    Raises:
        ValueError: An action is outside the space, or between the values of `env.action_bins`.
    """
    columns: list[Any] = []
    dimensions = list(_dimensions(actions.space, recorded, num_steps))
    for (values, low, high, is_integer), size in zip(dimensions, actions.sizes, strict=True):
        fraction = (values - low) / max(high - low, np.finfo(np.float64).tiny)
        slack = 0.0 if is_integer else _TOLERANCE
        is_inside = (fraction >= -slack) & (fraction <= 1.0 + slack)
        _require(is_inside, values, f"is outside of {low:g} to {high:g}")
        if size == 0:
            columns.append(np.clip(2.0 * fraction - 1.0, -1.0, 1.0))
            continue
        index = fraction * (size - 1)
        reason = "is not an integer"
        if not is_integer:
            reason = f"is not one of the {size} values of env.action_bins, to which it is limited"
        _require(np.abs(index - np.rint(index)) <= max(slack * size, 1e-6), values, reason)
        columns.append(np.rint(index).astype(np.int64))
    if actions.form.is_row:
        return np.stack(columns, axis=1).astype(actions.form.dtype)
    return np.asarray(np.ravel_multi_index(columns, actions.sizes), actions.form.dtype)


def _dimensions(space: spaces.Space[Any], recorded: Any, num_steps: int) -> Iterator[_Dimension]:
    if isinstance(space, spaces.Dict | spaces.Tuple):
        parts = space.spaces.items() if isinstance(space, spaces.Dict) else enumerate(space.spaces)
        for key, part in parts:
            yield from _dimensions(part, recorded[key], num_steps)
        return
    low, high = action_bounds(space)
    values = np.asarray(recorded, np.float64).reshape(num_steps, -1)
    if values.shape[1] != np.size(low):
        raise ValueError(f"an action has {values.shape[1]} numbers, which does not fit {space}")
    is_integer = np.dtype(space.dtype).kind != "f"
    for column, lowest, highest in zip(values.T, np.ravel(low), np.ravel(high), strict=True):
        yield _Dimension(column, float(lowest), float(highest), is_integer)


def _require(holds: npt.NDArray[np.bool_], values: npt.NDArray[np.float64], reason: str) -> None:
    if not holds.all():
        step = int(holds.argmin())
        raise ValueError(f"step {step}: the action {values[step]:g} {reason}")
