"""Converts an environment's recorded actions to the trainer's: the inverse of `GymActions.to_env`.

Shapes: `T` steps, `D` action dimensions.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.data.accounting import Cause, RecordError
from muzero.envs.gym.actions import GymActions, action_bounds

_TOLERANCE = 1e-4
"""Rounding error of a recorded action, as a fraction of its range."""


class _Dimension(NamedTuple):
    values: npt.NDArray[np.float64]
    """`[T]`."""
    low: float
    high: float
    is_integer: bool


def trainer_actions(
    actions: GymActions, recorded: Any, num_steps: int, *, clips: bool = False
) -> tuple[npt.NDArray[Any], bool]:
    """Converts Minari's nested arrays of an episode's actions.

    Args:
        clips: Whether to clip continuous actions to the space, instead of rejecting them.

    Returns:
        The actions `[T]` or `[T, D]`, and whether any was clipped.

    Raises:
        ValueError: An action is outside the space, or between the values of `env.action_bins`.
    """
    is_clipped = False
    columns: list[Any] = []
    dimensions = list(_dimensions(actions.space, recorded, num_steps))
    for (values, low, high, is_integer), size in zip(dimensions, actions.sizes, strict=True):
        fraction = (values - low) / max(high - low, np.finfo(np.float64).tiny)
        slack = 0.0 if is_integer else _TOLERANCE
        is_inside = (fraction >= -slack) & (fraction <= 1.0 + slack)
        outside = f"is outside of {low:g} to {high:g}"
        _require(is_inside if is_integer else np.isfinite(values), values, outside, Cause.DAMAGED)
        if not clips:
            advice = "if the environment clips actions itself, set data.clip_actions=true"
            _require(is_inside, values, f"{outside}; {advice}", Cause.ACTION_RANGE)
        is_clipped |= not is_inside.all()
        fraction = np.clip(fraction, 0.0, 1.0)
        if size == 0:
            columns.append(2.0 * fraction - 1.0)
            continue
        index = fraction * (size - 1)
        reason, cause = "is not an integer", Cause.DAMAGED
        if not is_integer:
            reason = (
                f"is not one of the {size} values of env.action_bins; env.action_bins=null accepts "
                "any value, unless the action also has discrete choices"
            )
            cause = Cause.SETTING
        _require(np.abs(index - np.rint(index)) <= max(slack * size, 1e-6), values, reason, cause)
        columns.append(np.rint(index).astype(np.int64))
    if actions.form.is_row:
        return np.stack(columns, axis=1).astype(actions.form.dtype), is_clipped
    return np.asarray(np.ravel_multi_index(columns, actions.sizes), actions.form.dtype), is_clipped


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


def _require(
    holds: npt.NDArray[np.bool_], values: npt.NDArray[np.float64], reason: str, cause: Cause
) -> None:
    if not holds.all():
        step = int(holds.argmin())
        raise RecordError(cause, f"step {step}: the action {values[step]:g} {reason}")
