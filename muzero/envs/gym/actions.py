"""Conversion between Gymnasium action spaces and the trainer's actions.

Shapes: `A` policy outputs, `D` action dimensions.
"""

import math
from collections.abc import Iterator
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.envs.gym.masks import MaskReader

MOST_COUNTED = 2_000
"""Up to this many combinations of choices, each combination is one discrete action."""
MOST_JOINT = 50_000
"""Replaces that limit if the mask has an entry for each combination, as for from-to moves."""
LEAST_SHARED = 64
"""From this many combinations on, actions are factored; below it the cost exceeds the gain."""
DEFAULT_BINS = 11
"""Bins per continuous dimension in a space that also has discrete choices."""
_UNBOUNDED = 1e38
"""Bounds this large count as infinite: spaces often use the largest float32 for "unbounded"."""

Space = spaces.Space[Any]


class GymActions:
    """Converts the trainer's actions to an environment's actions.

    A Discrete space is unchanged. Choices (MultiDiscrete, MultiBinary, integer Box, and any Tuple
    or Dict of these) are flattened to one discrete action if there are few combinations, and are
    multi-discrete otherwise. A float Box is scaled to [-1, 1]. With `num_bins`, or if the space
    also has choices, each of its dimensions is discretized into evenly spaced values.
    """

    def __init__(
        self,
        name: str,
        space: Space,
        num_bins: int | None = None,
        *,
        most_counted: int = MOST_COUNTED,
    ):
        """Raises ValueError, with a suggested fix, if the space is not supported."""
        self.name, self.space = name, space
        self.first_action = int(space.start) if isinstance(space, spaces.Discrete) else 0
        sizes = list(_sizes(name, space))
        if num_bins is None and any(sizes):
            num_bins = DEFAULT_BINS
        self.sizes = tuple(size or num_bins or 0 for size in sizes)
        """Number of values of each dimension of the environment's action; 0 if continuous."""
        self.form, self.num_actions = PLAIN, math.prod(self.sizes)
        self.factors: tuple[int, ...] = ()
        """The value of `EnvSpec.action_factors`."""
        if not all(self.sizes):
            self.form = ActionSpec(num_coordinates=len(sizes))
        elif self.num_actions > most_counted and not isinstance(space, spaces.Discrete):
            self.form = ActionSpec(choices=self.sizes)
        elif len(sizes) > 1 and self.num_actions >= LEAST_SHARED:
            self.factors = self.sizes
        if self.form.is_row:
            self.num_actions = self.form.num_parameters
        self.masks = MaskReader(name, space, self.sizes, self.form)
        self._is_discrete = isinstance(space, spaces.Discrete)
        self._box: tuple[npt.NDArray[np.float64], ...] | None = None
        if isinstance(space, spaces.Box) and self.form.num_coordinates:
            low, high = space.low.astype(np.float64), space.high.astype(np.float64)
            self._box = low, high, high - low

    @property
    def own_space(self) -> Space:
        """The trainer's actions as a Gymnasium space."""
        if self.form.num_coordinates:
            return spaces.Box(-1.0, 1.0, self.form.shape, np.float32)
        if self.form.choices:
            return spaces.MultiDiscrete(list(self.form.choices), dtype=np.int32)
        return spaces.Discrete(self.num_actions)

    def to_env(self, action: Any) -> Any:
        """Converts one of the trainer's actions (an integer or `[D]`) for the environment."""
        if self._is_discrete:
            return self.first_action + int(action)
        if self._box is not None:
            return self.from_unit_box(np.array(action, np.float64).reshape(self._box[0].shape))
        numbers = action if self.form.is_row else np.unravel_index(int(action), self.sizes)
        coordinates = [
            float(number) if size == 0 else _coordinate(int(number), size)
            for number, size in zip(numbers, self.sizes, strict=True)
        ]
        return _build_action(self.space, iter(coordinates))

    def each_to_env(self, actions: npt.NDArray[Any]) -> list[Any]:
        """Applies `to_env` to a batch, `[B]` or `[B, D]`."""
        if self._is_discrete:
            return list((actions.astype(np.int64) + self.first_action).tolist())
        if self._box is not None and self._box[0].ndim > 0:
            return list(self.from_unit_box(actions.reshape(-1, *self._box[0].shape)))
        return list(map(self.to_env, actions.tolist()))

    def from_unit_box(self, coordinates: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Scales `[..., *shape]` from [-1, 1] to the bounds of a continuous Box."""
        assert self._box is not None
        low, high, size = self._box
        action = low + (coordinates.astype(np.float64, copy=False) / 2 + 0.5) * size
        return np.asarray(np.minimum(np.maximum(action, low), high), self.space.dtype)

    def legal(self, mask: Any, source: str) -> npt.NDArray[np.bool_]:
        """Converts a mask to `[A]` legal actions. Raises ValueError as `MaskReader` does."""
        return self.masks.legal(mask, source)


def _coordinate(number: int, size: int) -> float:
    """Maps value `number` of `size` evenly to [-1, 1]; returns 0 if `size` is 1."""
    return 2.0 * number / (size - 1) - 1.0 if size > 1 else 0.0


def _sizes(name: str, space: Space) -> Iterator[int]:
    """Yields the number of values per dimension, in `_build_action`'s order; 0 if continuous."""
    if isinstance(space, spaces.Discrete):
        yield int(space.n)
    elif isinstance(space, spaces.MultiDiscrete):
        yield from map(int, space.nvec.ravel())
    elif isinstance(space, spaces.MultiBinary):
        yield from [2] * math.prod(space.shape)
    elif isinstance(space, spaces.Box):
        sizes = np.abs(np.array([space.low, space.high], np.float64))
        if not (
            space.is_bounded("both")
            and (sizes < _UNBOUNDED).all()
            and (space.low < space.high).all()
        ):
            raise ValueError(
                f"env.id={name} has the action space {space}; every number of a Box needs finite "
                "bounds, the lower below the upper: set the range in which actions matter, with "
                "gymnasium.wrappers.TransformAction or in the environment"
            )
        is_whole = np.issubdtype(space.dtype, np.integer)
        for low, high in zip(space.low.ravel().tolist(), space.high.ravel().tolist(), strict=True):
            yield high - low + 1 if is_whole else 0
    elif isinstance(space, spaces.Tuple):
        for part in space.spaces:
            yield from _sizes(name, part)
    elif isinstance(space, spaces.Dict):
        for part in space.spaces.values():
            yield from _sizes(name, part)
    else:
        raise ValueError(
            f"env.id={name} has the action space {space}; it must be made of Discrete, "
            "MultiDiscrete, MultiBinary and Box: enumerate its actions with one Discrete space"
        )


def action_bounds(space: Space) -> tuple[Any, Any]:
    """Returns the lowest and highest action of a space that is not a Dict or Tuple."""
    if isinstance(space, spaces.Discrete):
        return space.start, space.start + space.n - 1
    if isinstance(space, spaces.MultiDiscrete):
        return space.start, space.start + space.nvec - 1
    if isinstance(space, spaces.MultiBinary):
        return np.zeros(space.shape), np.ones(space.shape)
    assert isinstance(space, spaces.Box)
    return space.low, space.high


def _build_action(space: Space, coordinates: Iterator[float]) -> Any:
    """Builds an action of `space` from `coordinates`, where -1 is the minimum and 1 the maximum."""
    if isinstance(space, spaces.Tuple):
        return tuple(_build_action(part, coordinates) for part in space.spaces)
    if isinstance(space, spaces.Dict):
        return {key: _build_action(part, coordinates) for key, part in space.spaces.items()}
    if isinstance(space, spaces.Discrete):
        return int(space.start) + round((next(coordinates) + 1.0) / 2.0 * (int(space.n) - 1))
    low, high = (np.asarray(bound, np.float64) for bound in action_bounds(space))
    shape, dtype = space.shape, space.dtype
    assert shape is not None and dtype is not None
    fraction = (
        np.array([next(coordinates) for _ in range(math.prod(shape))]).reshape(shape) / 2 + 0.5
    )
    action = low + fraction * (high - low)
    if np.issubdtype(dtype, np.integer):
        action = np.rint(action)
    return np.asarray(np.clip(action, low, high), dtype)  # an array even if 0-dimensional
