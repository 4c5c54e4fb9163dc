"""Converts whole batches of a simulator's observations, masks and actions.

Shapes: `N` environments, `A` actions, `*F` shape of one frame.
"""

from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import spaces
from gymnasium.vector.utils import concatenate, create_empty_array

from muzero.envs.actions import ActionArray
from muzero.envs.base import BoolArray
from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.frames import ACTION_PATH, GymFrames
from muzero.envs.gym.parts import PackedFrames
from muzero.envs.gym.simulator import Masks, take, to_numpy


def batch_frames(
    frames: GymFrames | PackedFrames,
    observation: Any,
    size: int,
    rows: npt.NDArray[np.intp] | None = None,
    previous_actions: list[Any] | None = None,
) -> npt.NDArray[Any]:
    """Returns new frames of all `size` observations, or of those at `rows`.

    Raises:
        ValueError: An observation does not fit its space.
    """
    if isinstance(frames, GymFrames) and (values := _values(frames, observation, size)) is not None:
        values = values if rows is None else values[rows]
        if frames.scaling is not None:
            values = (values - frames.scaling[0]) / frames.scaling[1]
        if frames.channels_last:
            values = values.transpose(0, 3, 1, 2)
        values = values.reshape(-1, *frames.shape)
        if frames.normalizer is not None:
            values = frames.normalizer(values)
        return values.astype(frames.frame_dtype, order="C")
    # One by one: slower, but it covers every space and explains what is wrong.
    indices = list(range(size)) if rows is None else rows.tolist()
    result = np.empty((len(indices), *frames.frame_shape), frames.frame_dtype)
    for index, row in enumerate(indices):
        try:
            single = to_numpy(take(observation, row))
        except (IndexError, TypeError) as error:
            raise ValueError(
                f"the simulator returned no observation for environment {row} of {size}; every "
                "array needs a first axis of length num_envs"
            ) from error
        previous = None if previous_actions is None else previous_actions[row]
        result[index] = frames.frame(single, 0, previous)
    return result


def _values(frames: GymFrames, observation: Any, size: int) -> npt.NDArray[Any] | None:
    """Returns the unscaled values, if all parts are valid batches of a Box or a Discrete."""
    parts = []
    for path, space in frames.leaves:
        array = observation
        try:
            for key in path:
                array = array[key]
        except KeyError, IndexError, TypeError:
            return None
        if (
            path == ACTION_PATH
            or not isinstance(space, spaces.Box | spaces.Discrete)
            or not isinstance(array, np.ndarray)
            or array.shape != (size, *(space.shape or ()))
            or not np.can_cast(array.dtype, space.dtype, "same_kind")
        ):
            return None
        if isinstance(space, spaces.Discrete):
            array = array[:, None] == np.arange(space.start, space.start + space.n)
            if np.count_nonzero(array) != size:
                return None
        parts.append(array)
    if frames.box_shape is not None:
        return parts[0]
    return np.concatenate([part.reshape(size, -1) for part in parts], axis=1)


def write_legal(actions: GymActions, masks: Masks, legal: BoolArray) -> None:
    """Writes the legal actions of the environments that `masks` covers to `legal` `[N, A]`.

    Raises:
        ValueError: A mask does not fit the action space.
    """
    batch = masks.batch
    is_plain = isinstance(actions.space, spaces.Discrete) and isinstance(batch, np.ndarray)
    if is_plain and batch.dtype.kind in "biu" and batch.shape == legal.shape:
        np.not_equal(batch, 0, out=legal, where=masks.rows[:, None])
        return
    for row in np.flatnonzero(masks.rows).tolist():
        legal[row] = actions.legal(masks.of(row), masks.source)


def batch_actions(actions: GymActions, chosen: ActionArray) -> Any:
    """Converts the trainer's actions (`[N]` or `[N, D]`) to a batch of the simulator's."""
    space = actions.space
    if isinstance(space, spaces.Discrete):
        return (chosen + actions.first_action).astype(space.dtype, copy=False)
    if isinstance(space, spaces.Box) and actions.form.num_coordinates:
        return actions.from_unit_box(chosen.reshape(-1, *space.shape))
    batch: Any = create_empty_array(space, len(chosen))
    return concatenate(space, actions.each_to_env(chosen), batch)
