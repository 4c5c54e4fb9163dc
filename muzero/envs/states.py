"""Interfaces for searching with the true game rules: copyable states and a simulator.

Shapes: `n` states, `A` actions, `C` chance outcomes, `*F` shape of one frame.
"""

import zlib
from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol, runtime_checkable

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, FloatArray
from muzero.envs.copy_failures import CopyGuard

State = Any
"""A simulator state, such as a `pyspiel.State`."""
IndexArray = npt.NDArray[np.intp]
STATE = "muzero/state"
"""The entry of a Gymnasium `info` that holds the state to search from."""
AFTERSTATE = "muzero/afterstate"
"""The entry of `EnvSpec.info_shapes` that holds the frame after a move, before chance."""


class RunningEnv(NamedTuple):
    """The live state of a Gymnasium environment, valid until its next step."""

    env: Any
    position: tuple[int, ...]
    """Numbers that identify the episode and the step. They seed the copies."""
    to_play: int = 0
    legal: BoolArray | None = None


@runtime_checkable
class StatesEnv(Protocol):
    """A `BatchedEnv` that exposes copyable states, as `search.dynamics=rules` requires."""

    def states(self, rows: Sequence[int]) -> list[State] | None:
        """Returns the live states of the games at the indices `rows`; copy any that you keep.

        The result is None if the games run in other processes.
        """
        ...


@runtime_checkable
class SpotCheckedEnv(Protocol):
    """A `BatchedEnv` whose copies depend on the user's code, and so can be wrong."""

    def spot_check(self, rules: "GameRules", guard: CopyGuard | None = None) -> None:
        """Makes `step` compare some results with those of `rules`, and raise if they differ.

        If `guard` catches the error, the real step is completed.
        """
        ...


def start_key(frame: npt.NDArray[Any]) -> int:
    """Returns a number that identifies an instance by its first frame `[*F]`."""
    return zlib.crc32(frame.tobytes())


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
    truncated: BoolArray | None = None
    """`[n]` where the new state can be evaluated but not played from; None means nowhere."""
    frames: npt.NDArray[Any] | None = None
    """Frames of the states that are not None, if they are cheaper here than from `frames`."""


class Afterstates(NamedTuple):
    """The positions after `n` moves, before their chance outcomes."""

    states: list[State]
    shown: tuple[npt.NDArray[Any], FloatArray, BoolArray] | None = None
    """With `env.afterstates`: frames `[n, *F]` and rewards `[n]` for the players who moved, and
    where the move ended the game `[n]`."""
    is_over: BoolArray | None = None
    """`[n]` where the move ended the game before any chance event, if the simulator can tell."""


class Draws(NamedTuple):
    """The samples of chance that all moves of a position share, so that luck favours none."""

    size: int
    """Their number."""
    key: int
    """Selects the samples. It is unrelated to the chance of the real game."""


class Successors(NamedTuple):
    """The `k` results of the moves of `n` positions. Those of one move are adjacent."""

    moves: Moves
    """With `frames`."""
    move: IndexArray
    """`[k]` index of the move, among those of all positions."""
    weight: FloatArray
    """`[k]` probability or frequency of the result, given the move."""
    is_sampled: BoolArray
    """Whether the results of each move may be only some of those that are possible."""


class GameRules(Protocol):
    """Simulator of a game, operating on states that the caller owns."""

    spec: EnvSpec

    def copy(self, state: State) -> State:
        """Returns an independent copy of `state`."""
        ...

    def is_over(self, state: State) -> bool:
        """Returns whether `state` is terminal. Only this method and `copy` accept such states."""
        ...

    def play(self, states: Sequence[State], actions: Sequence[Any]) -> Moves:
        """Plays the legal `actions[n]` from `states[n]`, without modifying the states.

        Chance outcomes are sampled with a seed that depends on the state.
        """
        ...

    def successors(
        self,
        states: Sequence[State],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        *,
        is_last: bool = False,
    ) -> Successors:
        """Plays all legal `actions[n]` of each state, without modifying it.

        With one draw, each move has one result.

        Args:
            is_last: The caller will not use the new states, so they need not be complete.
        """
        ...

    def final_rewards(self, states: Sequence[State], actions: Sequence[list[int]]) -> FloatArray:
        """Returns the reward of each legal move that ends its game, and minus infinity for others.

        The moves `actions[n]` of one state are adjacent. The game must have no chance.
        """
        ...

    def legal(self, states: Sequence[State]) -> BoolArray:
        """Returns the `[n, A]` legal action masks."""
        ...

    def frames(self, states: Sequence[State]) -> npt.NDArray[Any]:
        """Returns the `[n, *F]` frames, the same as the environment's."""
        ...


class ChanceRules(GameRules, Protocol):
    """Simulator that can split a move into the action and its chance outcome."""

    num_outcomes: int
    """Number of outcomes `C`; 0 if the game has no chance."""

    def act(self, states: Sequence[State], actions: Sequence[int]) -> Afterstates:
        """Plays the legal `actions[n]` from `states[n]`, up to the chance event."""
        ...

    def probabilities(self, afterstates: Sequence[State]) -> FloatArray:
        """Returns the `[n, C]` outcome probabilities; without a chance event, outcome 0 has 1."""
        ...

    def resolve(self, afterstates: Sequence[State], outcomes: Sequence[int]) -> Moves:
        """Applies `outcomes[n]`. The rewards and turns are those of the whole moves."""
        ...


class RolloutRules(GameRules, Protocol):
    """Simulator that can play games to the end."""

    def history(self, state: State) -> list[int]:
        """Returns the actions that led to `state`, all non-negative."""
        ...

    def playout(self, state: State, rng: np.random.Generator, discount: float = 1.0) -> float:
        """Plays uniformly random moves to the end of the game.

        Returns the sum of rewards, discounted per move, for the player to move at `state`.
        """
        ...
