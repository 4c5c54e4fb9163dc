"""Interfaces for searching with the true game rules: copyable states and a simulator.

Shapes: `n` states, `A` actions, `*F` shape of one frame.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol, runtime_checkable

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, FloatArray

State = Any
"""A simulator state, such as a `pyspiel.State`."""


@runtime_checkable
class StatesEnv(Protocol):
    """A `BatchedEnv` that exposes copyable states, as `search.dynamics=rules` requires."""

    def states(self, rows: Sequence[int]) -> list[State]:
        """Returns the live states of the games at the indices `rows`; copy any that you keep."""
        ...


def states_of(env: BatchedEnv, rows: Sequence[int]) -> list[State] | None:
    """Returns `env.states(rows)`, or None if the environment has no copyable states."""
    return env.states(rows) if isinstance(env, StatesEnv) else None


class Moves(NamedTuple):
    """The results of `n` moves."""

    states: list[State | None]
    """`[n]` new states; None where the game is over."""
    reward: FloatArray
    """`[n]` reward of the move, for the player who made it."""
    turn: npt.NDArray[np.int8]
    """`[n]` 1 if the same player moves next, -1 if the opponent does, 0 if the game is over."""


class GameRules(Protocol):
    """Simulator of a deterministic game, operating on states that the caller owns."""

    spec: EnvSpec

    def copy(self, state: State) -> State:
        """Returns an independent copy of `state`."""
        ...

    def is_over(self, state: State) -> bool:
        """Returns whether `state` is terminal. Only this method and `copy` accept such states."""
        ...

    def play(self, states: Sequence[State], actions: Sequence[int]) -> Moves:
        """Plays the legal `actions[n]` from `states[n]`, without modifying the states."""
        ...

    def legal(self, states: Sequence[State]) -> BoolArray:
        """Returns the `[n, A]` legal action masks."""
        ...

    def frames(self, states: Sequence[State]) -> npt.NDArray[Any]:
        """Returns the `[n, *F]` frames, the same as the environment's."""
        ...

    def history(self, state: State) -> list[int]:
        """Returns the actions that led to `state`, all non-negative."""
        ...

    def playout(self, state: State, rng: np.random.Generator, discount: float = 1.0) -> float:
        """Plays uniformly random moves to the end of the game.

        Returns the sum of rewards, discounted per move, for the player to move at `state`.
        """
        ...
