"""OpenSpiel as an exact simulator, so that the search can use it instead of learned dynamics.

Shapes: `n` states, `A` actions, `C` chance outcomes, `*F` shape of one frame.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.config.environments import OpenSpielConfig
from muzero.envs.base import BoolArray, EnvSpec, FloatArray
from muzero.envs.open_spiel.chance import SharedChance
from muzero.envs.open_spiel.frames import OpenSpielFrames
from muzero.envs.open_spiel.loading import load_game, sample_chance
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.states import Afterstates, Draws, Moves, Successors


class _Afterstate(NamedTuple):
    """The result of an action: a chance node, or any other state if no chance event follows."""

    state: pyspiel.State
    mover: int
    return_before: float
    """The mover's return before the action."""


class OpenSpielRules:
    """Implements `ChanceRules` and `RolloutRules` for `pyspiel.State` objects.

    If several chance events follow one action, the search branches on the first, and the others
    are sampled.
    """

    def __init__(self, config: OpenSpielConfig):
        """Raises ValueError if the game is unsupported."""
        game = load_game(config)
        kind = game.get_type()
        has_chance = kind.chance_mode != pyspiel.GameType.ChanceMode.DETERMINISTIC
        self.num_outcomes: int = game.max_chance_outcomes() if has_chance else 0
        self._frames = OpenSpielFrames(game, config)
        self._shows_afterstates = config.afterstates
        self.preview = self._frames.preview if config.afterstates else None
        """If not None, returns `act(states, actions).shown` without copying a state."""
        self._rewards_at_end = kind.reward_model == pyspiel.GameType.RewardModel.TERMINAL
        self.spec: EnvSpec = self._frames.spec

    def copy(self, state: pyspiel.State) -> pyspiel.State:
        """Returns an independent copy of `state`."""
        return state.clone()

    def is_over(self, state: pyspiel.State) -> bool:
        """Returns whether `state` is terminal."""
        return bool(state.is_terminal())

    def play(self, states: Sequence[pyspiel.State], actions: Sequence[int]) -> Moves:
        """Plays the legal `actions[n]` from `states[n]`, without modifying the states."""
        afterstates = self._afterstates(states, actions)
        if self.num_outcomes > 0:
            for after in afterstates:
                _finish_chance(after.state)
        return self._moves(afterstates)

    def successors(
        self,
        states: Sequence[pyspiel.State],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        *,
        is_last: bool = False,
    ) -> Successors:
        """Plays all legal `actions[n]` of each state; see `SharedChance` for the outcomes."""
        children: list[pyspiel.State] = []
        weights: list[float] = []
        found: list[tuple[int, bool]] = []
        movers = [state.current_player() for state in states]
        ends = []
        for state, mover, own, drawn in zip(states, movers, actions, draws, strict=True):
            if self._frames.numbering.mirror is not None:
                own = self._frames.numbering.actions(own, mover).tolist()
            if self.num_outcomes == 0:
                children += map(state.child, own)
                weights += [1.0] * len(own)
                found += [(1, False)] * len(own)
            else:
                chance = SharedChance(drawn)
                found += [chance.resolve(state.child(each), children, weights) for each in own]
            ends.append(len(children))

        counts, is_sampled = zip(*found, strict=True)
        parent = np.repeat(np.arange(len(states)), np.diff(ends, prepend=0))
        following = np.array([child.current_player() for child in children], np.int32)
        is_over = following < 0
        reward = np.zeros(len(children), np.float32)
        for index in np.flatnonzero(is_over | (not self._rewards_at_end)).tolist():
            state, mover = states[parent[index]], movers[parent[index]]
            before = 0.0 if self._rewards_at_end else returns_of(state)[mover]
            reward[index] = returns_of(children[index])[mover] - before
        turn = np.where(following == np.array(movers)[parent], 1, -1) * ~is_over
        for index in np.flatnonzero(is_over).tolist():
            children[index] = None

        frames = np.zeros((0, *self.spec.frame_shape), self.spec.frame_dtype)
        if going := [child for child in children if child is not None]:
            frames = self._frames.frames(going, following[~is_over])
        return Successors(
            Moves(children, reward, turn.astype(np.int8), None, frames),
            np.repeat(np.arange(len(counts)), counts),
            np.array(weights),
            np.array(is_sampled),
        )

    def final_rewards(
        self, states: Sequence[pyspiel.State], actions: Sequence[list[int]]
    ) -> FloatArray:
        """Returns the reward of each move that ends its game, and minus infinity for the others."""
        rewards = []
        for state, own in zip(states, actions, strict=True):
            mover = state.current_player()
            if self._frames.numbering.mirror is not None:
                own = self._frames.numbering.actions(own, mover).tolist()
            before = 0.0 if self._rewards_at_end else returns_of(state)[mover]
            rewards += [
                returns_of(child)[mover] - before if child.is_terminal() else -np.inf
                for child in map(state.child, own)
            ]
        return np.array(rewards, np.float32)

    def act(self, states: Sequence[pyspiel.State], actions: Sequence[int]) -> Afterstates:
        """Plays the legal `actions[n]` from `states[n]`, up to the chance event."""
        afterstates = self._afterstates(states, actions)
        is_over = np.array([after.state.is_terminal() for after in afterstates], np.bool_)
        if not self._shows_afterstates:
            return Afterstates(afterstates, None, is_over)
        children, movers, _ = zip(*afterstates, strict=True)
        frames = self._frames.afterstate_frames(children, np.array(movers, np.int32))
        shown = frames, self._rewards(afterstates, is_over), is_over
        return Afterstates(afterstates, shown, is_over)

    def probabilities(self, afterstates: Sequence[_Afterstate]) -> FloatArray:
        """Returns the `[n, C]` outcome probabilities; without a chance event, outcome 0 has 1."""
        probabilities = np.zeros((len(afterstates), self.num_outcomes), np.float32)
        for row, (state, _, _) in zip(probabilities, afterstates, strict=True):
            pairs = state.chance_outcomes() if state.is_chance_node() else [(0, 1.0)]
            outcomes, chances = zip(*pairs, strict=True)
            row[list(outcomes)] = chances
        return probabilities

    def resolve(self, afterstates: Sequence[_Afterstate], outcomes: Sequence[int]) -> Moves:
        """Applies `outcomes[n]`. The rewards and turns are those of the whole moves."""
        resolved, last_outcomes = [], []
        for after, outcome in zip(afterstates, outcomes, strict=True):
            state = after.state.child(outcome) if after.state.is_chance_node() else after.state
            last = _finish_chance(state) if state.is_chance_node() else outcome
            resolved.append(_Afterstate(state, after.mover, after.return_before))
            if not state.is_terminal():
                last_outcomes.append(last)
        moves = self._moves(resolved)
        if not last_outcomes:
            return moves
        states = [state for state in moves.states if state is not None]
        return moves._replace(frames=self._frames.frames(states, None, np.array(last_outcomes)))

    def _afterstates(
        self, states: Sequence[pyspiel.State], actions: Sequence[int]
    ) -> list[_Afterstate]:
        movers = [state.current_player() for state in states]
        if self._frames.numbering.mirror is not None and movers:
            actions = self._frames.numbering.actions(actions, movers).tolist()
        at_end = self._rewards_at_end
        return [
            _Afterstate(state.child(action), mover, 0.0 if at_end else returns_of(state)[mover])
            for state, action, mover in zip(states, actions, movers, strict=True)
        ]

    def _rewards(self, afterstates: Sequence[_Afterstate], is_over: BoolArray) -> FloatArray:
        """Returns the `[n]` rewards of the movers so far."""
        reward = np.zeros(len(afterstates), np.float32)
        for row in np.flatnonzero(is_over | (not self._rewards_at_end)).tolist():
            state, mover, return_before = afterstates[row]
            reward[row] = returns_of(state)[mover] - return_before
        return reward

    def _moves(self, resolved: Sequence[_Afterstate]) -> Moves:
        """Describes moves whose chance events, if any, have been applied."""
        # The player is negative in a terminal state.
        following = np.array([after.state.current_player() for after in resolved], np.int32)
        is_over = following < 0
        turn = np.where(following == [after.mover for after in resolved], 1, -1) * ~is_over
        states = [
            None if end else after.state for after, end in zip(resolved, is_over, strict=True)
        ]
        return Moves(states, self._rewards(resolved, is_over), turn.astype(np.int8))

    def legal(self, states: Sequence[pyspiel.State]) -> BoolArray:
        """Returns the `[n, A]` legal action masks."""
        return self._frames.legal(states)

    def frames(self, states: Sequence[pyspiel.State]) -> npt.NDArray[Any]:
        """Returns the `[n, *F]` frames."""
        return self._frames.frames(states)

    def history(self, state: pyspiel.State) -> list[int]:
        """Returns the actions that led to `state`."""
        actions: list[int] = state.history()
        return actions

    def playout(
        self, state: pyspiel.State, rng: np.random.Generator, discount: float = 1.0
    ) -> float:
        """Returns the discounted return of a random rollout, for the player to move at `state`."""
        state, player = state.clone(), state.current_player()
        before, factor, total = returns_of(state)[player], 1.0, 0.0
        while not state.is_terminal():
            legal = state.legal_actions()
            state.apply_action(legal[int(rng.random() * len(legal))])
            if self.num_outcomes > 0:
                sample_chance(state, rng)
            if state.is_terminal() or not self._rewards_at_end:
                after = returns_of(state)[player]
                total += factor * (after - before)
                before = after
            factor *= discount
        return total


def _finish_chance(state: pyspiel.State) -> int:
    """Samples pending chance events with a seed from the history; returns the last outcome."""
    if not state.is_chance_node():
        return -1
    return sample_chance(state, np.random.default_rng(hash(tuple(state.history())) % 2**63))
