"""Action spaces of Gymnasium, and the trainer's actions.

Letters: `A` numbers that a policy has, `D` numbers of an action.
"""

import math
from collections.abc import Iterator
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.envs.gym_masks import MaskReader

MOST_COUNTED = 2_000
"""Combinations of choices up to which each is an action of its own."""
LEAST_SHARED = 64
"""Combinations from which on networks share what they learn of a choice; below, it costs more than it brings."""
DEFAULT_BINS = 11
"""Values of a coordinate that stands beside choices."""
_ENDLESS = 1e38
"""The largest float32 is often written for "no bound"."""

Space = spaces.Space[Any]


class GymActions:
    """Turns the trainer's actions into an environment's.

    A Discrete space stays as it is. Choices (MultiDiscrete, MultiBinary, integers in a Box, and whatever a Tuple or Dict has of
    these) are numbered together while there are few combinations, and a row of choices else. A Box is scaled to [-1, 1]; with
    `num_bins`, or beside choices, each of its coordinates is one of so many evenly spaced values.
    """

    def __init__(self, name: str, space: Space, num_bins: int | None = None):
        """Raises ValueError for a space that cannot be learned, and says what to do."""
        self.name, self.space = name, space
        self.first_action = int(space.start) if isinstance(space, spaces.Discrete) else 0
        sizes = list(_sizes(name, space))
        if num_bins is None and any(sizes):
            num_bins = DEFAULT_BINS
        self._sizes = tuple(size or num_bins or 0 for size in sizes)
        """How many values each number of the environment's action may have; 0 for those that are continuous."""
        self.form, self.num_actions = PLAIN, math.prod(self._sizes)
        self.factors: tuple[int, ...] = ()
        """See `EnvSpec.action_factors`."""
        if not all(self._sizes):
            self.form = ActionSpec(num_coordinates=len(sizes))
        elif self.num_actions > MOST_COUNTED and not isinstance(space, spaces.Discrete):
            self.form = ActionSpec(choices=self._sizes)
        elif len(sizes) > 1 and self.num_actions >= LEAST_SHARED:
            self.factors = self._sizes
        if self.form.is_row:
            self.num_actions = self.form.num_parameters
        self.masks = MaskReader(name, space, self._sizes, self.form)

    @property
    def own_space(self) -> Space:
        """The trainer's actions as a space."""
        if self.form.num_coordinates:
            return spaces.Box(-1.0, 1.0, self.form.shape, np.float32)
        if self.form.choices:
            return spaces.MultiDiscrete(list(self.form.choices), dtype=np.int32)
        return spaces.Discrete(self.num_actions)

    def to_env(self, action: Any) -> Any:
        """The environment's action for one of the trainer's: a number, or a row `[D]`."""
        if isinstance(self.space, spaces.Discrete):
            return self.first_action + int(action)
        numbers = action if self.form.is_row else np.unravel_index(int(action), self._sizes)
        places = [
            float(number) if size == 0 else _place(int(number), size)
            for number, size in zip(numbers, self._sizes, strict=True)
        ]
        return _built(self.space, iter(places))

    def legal(self, mask: Any, source: str) -> npt.NDArray[np.bool_]:
        """Returns the `[A]` legal actions of an environment's mask; raises ValueError as `MaskReader` does."""
        return self.masks.legal(mask, source)


def _place(number: int, size: int) -> float:
    """Where value `number` of `size` lies between -1 and 1; the middle if there is but one."""
    return 2.0 * number / (size - 1) - 1.0 if size > 1 else 0.0


def _sizes(name: str, space: Space) -> Iterator[int]:
    """How many values each number of a space may have, in the order of `_built`; 0 for a continuous one."""
    if isinstance(space, spaces.Discrete):
        yield int(space.n)
    elif isinstance(space, spaces.MultiDiscrete):
        yield from map(int, space.nvec.ravel())
    elif isinstance(space, spaces.MultiBinary):
        yield from [2] * math.prod(space.shape)
    elif isinstance(space, spaces.Box):
        sizes = np.abs(np.array([space.low, space.high], np.float64))
        if not (
            space.is_bounded("both") and (sizes < _ENDLESS).all() and (space.low < space.high).all()
        ):
            raise ValueError(
                f"env.id={name} has the action space {space}; every number of a Box needs finite bounds, the lower below the "
                "upper: give it those within which actions matter, by gymnasium.wrappers.TransformAction or in its own code"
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
            f"env.id={name} has the action space {space}; it must be made of Discrete, MultiDiscrete, MultiBinary and Box: number "
            "its actions by one Discrete space"
        )


def _built(space: Space, places: Iterator[float]) -> Any:
    """An action of `space` whose numbers lie at `places` between their lowest, -1, and highest, 1."""
    if isinstance(space, spaces.Tuple):
        return tuple(_built(part, places) for part in space.spaces)
    if isinstance(space, spaces.Dict):
        return {key: _built(part, places) for key, part in space.spaces.items()}
    if isinstance(space, spaces.Discrete):
        return int(space.start) + round((next(places) + 1.0) / 2.0 * (int(space.n) - 1))
    low: Any
    high: Any
    if isinstance(space, spaces.MultiDiscrete):
        low, high = space.start, space.start + space.nvec - 1
    elif isinstance(space, spaces.MultiBinary):
        low, high = np.zeros(space.shape), np.ones(space.shape)
    else:
        assert isinstance(space, spaces.Box)
        low, high = space.low.astype(np.float64), space.high.astype(np.float64)
    shape, dtype = space.shape, space.dtype
    assert shape is not None and dtype is not None
    share = np.array([next(places) for _ in range(math.prod(shape))]).reshape(shape) / 2 + 0.5
    action = low + share * (high - low)
    if np.issubdtype(dtype, np.integer):
        action = np.rint(action)
    return np.asarray(np.clip(action, low, high), dtype)  # an array also where it has no axes
