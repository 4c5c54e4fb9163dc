"""Action types: discrete, multi-discrete or continuous.

Shapes: `B` batch size, `A` policy outputs (one per action for discrete actions), `D` action
dimensions, `K` sampled actions per position.
"""

from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from math import prod
from typing import Any

import numpy as np
import numpy.typing as npt

BoolArray = npt.NDArray[np.bool_]
ActionArray = npt.NDArray[Any]
"""`[B]` discrete actions, or `[B, D]` multi-discrete or continuous actions."""


def random_moves(legal: BoolArray, rng: np.random.Generator) -> npt.NDArray[np.intp]:
    """Samples `[B]` actions uniformly from the legal ones in `legal` `[B, A]`."""
    return np.where(legal, rng.random(legal.shape), -1.0).argmax(1)


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionSpec:
    """The action type that policies, masks, the replay buffer and the dynamics are built for.

    Discrete actions are integers from 0 to `A - 1` and need no further description. Other actions
    are vectors: either multi-discrete (one value per choice) or continuous (coordinates in [-1, 1],
    regardless of the environment's bounds). There can be too many of these to enumerate, so the
    search samples a subset.
    """

    choices: tuple[int, ...] = ()
    """Number of values of each choice. The policy has one logit per value, concatenated by choice.
    """
    num_coordinates: int = 0
    """Continuous dimensions. The policy has a mean and a log standard deviation for each."""
    num_samples: int = 0
    """`K`: actions sampled at each node; 0 if the search uses all, or `K` is not chosen yet."""

    def __post_init__(self) -> None:
        """Raises ValueError if the fields do not describe a valid action type."""
        if self.choices and self.num_coordinates:
            raise ValueError("an action is either multi-discrete or continuous, not both")
        if min(self.choices, default=1) < 1 or self.num_coordinates < 0 or self.num_samples < 0:
            raise ValueError(f"{self}: every number must be positive")

    @property
    def is_row(self) -> bool:
        """Whether an action is a vector, that is, multi-discrete or continuous."""
        return bool(self.choices or self.num_coordinates)

    @property
    def shape(self) -> tuple[int, ...]:
        """Shape of one action: `()` or `(D,)`."""
        return (len(self.choices) or self.num_coordinates,) if self.is_row else ()

    @property
    def dtype(self) -> np.dtype[Any]:
        """Data type of an action."""
        return np.dtype(np.float32 if self.num_coordinates else np.int32)

    @property
    def num_parameters(self) -> int:
        """`A` for vector actions; 0 for discrete actions, whose count is not stored here."""
        return sum(self.choices) or 2 * self.num_coordinates

    def sampled(self, num_samples: int) -> "ActionSpec":
        """Returns a copy that samples `num_samples` actions per node."""
        return replace(self, num_samples=num_samples)

    def target_size(self, num_actions: int) -> int:
        """Returns the size of a stored policy target.

        A target has one probability per discrete action, or `K` weights and their `K` actions.
        """
        if not self.is_row:
            return num_actions
        return self.num_samples * (1 + self.shape[0])

    def described(self, num_actions: int) -> str:
        """Describes the number and type of the actions, for messages."""
        if self.num_coordinates:
            return f"actions of {self.num_coordinates} continuous number(s)"
        if self.choices:
            return f"actions of {len(self.choices)} choices, {prod(self.choices):.3g} in all"
        return f"{num_actions} actions"

    def holds(self, actions: ActionArray, num_actions: int) -> bool:
        """Returns whether all `actions` (`[B]` or `[B, D]`) are in range, ignoring masks."""
        if self.num_coordinates:
            return bool((np.abs(actions) <= 1.0).all())
        return bool(((actions >= 0) & (actions < (self.choices or num_actions))).all())

    def range_of(self, num_actions: int) -> str:
        """Describes the range that `holds` checks, for messages."""
        if self.num_coordinates:
            return "from -1 to 1"
        return f"in [0, {list(self.choices) or num_actions})"

    def zeros(self, num_rows: int) -> ActionArray:
        """Returns zero actions of shape `[B]` or `[B, D]`."""
        return np.zeros((num_rows, *self.shape), self.dtype)

    def first_legal(self, legal: BoolArray) -> ActionArray:
        """Returns a deterministic legal action for each mask in `legal` `[B, A]`."""
        if not self.is_row:
            return legal.argmax(axis=1).astype(np.int32)
        actions = self.zeros(len(legal))
        for choice, part in enumerate(self._parts()):
            actions[:, choice] = legal[:, part].argmax(axis=1)
        return actions

    def most_likely(self, policy: npt.NDArray[np.floating], legal: BoolArray) -> ActionArray:
        """Returns the legal action (`[B]` or `[B, D]`) that `policy` `[B, A]` favors most.

        For continuous actions this is the squashed mean.
        """
        if self.num_coordinates:
            return np.tanh(policy[:, : self.num_coordinates]).astype(np.float32)
        logits = np.where(legal, policy, -np.inf)
        if self.choices:
            best = [logits[:, part].argmax(axis=1) for part in self._parts()]
            return np.stack(best, axis=1).astype(self.dtype)
        return logits.argmax(axis=1).astype(np.int32)

    def random_moves(self, legal: BoolArray, rng: np.random.Generator) -> ActionArray:
        """Samples one action uniformly for each mask in `legal` `[B, A]`."""
        if not self.is_row:
            return random_moves(legal, rng)
        if self.num_coordinates:
            return rng.uniform(-1.0, 1.0, (len(legal), self.num_coordinates)).astype(np.float32)
        actions = self.zeros(len(legal))
        for choice, part in enumerate(self._parts()):
            actions[:, choice] = random_moves(legal[:, part], rng)
        return actions

    def random_move(self, legal: BoolArray, rng: np.random.Generator) -> Any:
        """Samples one action that is legal under `legal` `[A]`.

        A discrete action uses a single random number, so that existing seeds give the same games.
        """
        if self.is_row:
            return self.random_moves(legal[None], rng)[0]
        return rng.choice(np.flatnonzero(legal))

    def random(
        self, num_actions: int, shape: tuple[int, ...], rng: np.random.Generator
    ) -> ActionArray:
        """Samples actions of shape `[*shape]` or `[*shape, D]`, ignoring legality."""
        if self.num_coordinates:
            return rng.uniform(-1.0, 1.0, (*shape, self.num_coordinates)).astype(np.float32)
        if self.choices:
            return rng.integers(np.array(self.choices), size=(*shape, len(self.choices)))
        return rng.integers(num_actions, size=shape, dtype=np.int64)

    def is_valid(self, legal: BoolArray, actions: ActionArray) -> BoolArray:
        """Returns `[B]`: which `actions` are in range and allowed by `legal` `[B, A]`.

        The shape of `actions` is not checked.
        """
        if self.num_coordinates:
            inside: BoolArray = np.logical_and.reduce(np.abs(actions) <= 1.0, axis=1)
            return inside
        if self.choices:
            columns = [
                _is_legal(legal[:, part], actions[:, choice])
                for choice, part in enumerate(self._parts())
            ]
            allowed: BoolArray = np.logical_and.reduce(columns)
            return allowed
        return _is_legal(legal, actions)

    def _parts(self) -> list[slice]:
        """Returns the slice of the logits that belongs to each choice."""
        return [slice(*ends) for ends in pairwise(accumulate(self.choices, initial=0))]


def _is_legal(legal: BoolArray, numbers: ActionArray) -> BoolArray:
    """Returns `[B]`: which `numbers` `[B]` are in range and allowed by `legal` `[B, A]`."""
    valid = (numbers >= 0) & (numbers < legal.shape[1])
    valid &= legal[np.arange(len(numbers)), np.where(valid, numbers, 0)]
    return valid


PLAIN = ActionSpec()
"""Discrete actions."""
