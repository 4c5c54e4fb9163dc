"""Values all the moves of many positions at once, with the rules or with the learned model.

Shapes: `n` positions, `m` moves of all of them, `k` results of those moves, `A` actions, `*O`
observation shape.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from mcts.base import ROOT_INDEX, BoolArray, FloatArray, RootOutput, Selection
from muzero.envs.states import Draws, IndexArray, State
from muzero.inference.local import LocalModel
from muzero.inference.rules import NO_STATES, NetworkRulesModel
from muzero.network.base import ILLEGAL_PENALTY

Position = Any
"""What an `Expander` needs to play the moves of one position."""


class Results(NamedTuple):
    """The valued results of `m` moves. Those of one move are adjacent."""

    move: IndexArray
    """`[k]` index of the move."""
    weight: FloatArray
    """`[k]` probability of the result, given the move."""
    reward: FloatArray
    """`[k]` for the player who moved."""
    discount: FloatArray
    """`[k]` signed."""
    value: FloatArray
    """`[k]` the network's value, for the player to move next."""
    is_sampled: BoolArray
    """`[m]` whether a move's results are only a sample of those that are possible."""
    following: Callable[[int], Position | None]
    """Returns the position of a result, for `Expander.enter`; None if it cannot be played on."""
    appearance: Callable[[int], Hashable]
    """Returns something that is equal for results that are known to be the same."""

    def qvalues(self) -> FloatArray:
        """Returns the `[m]` expected values of reward plus discounted value."""
        returns = self.weight * (self.reward + self.discount * self.value)
        return np.bincount(self.move, returns).astype(np.float64, copy=False)

    def qvalue(self, own: slice) -> float:
        """Returns that of the one move with the results `own`."""
        returns = self.reward[own] + self.discount[own] * self.value[own]
        return float((self.weight[own] * returns).sum())


class Expander(Protocol):
    """Plays and values moves for a `Lookahead`."""

    def roots(
        self, observation: npt.NDArray[Any], states: Sequence[State] | None, num_entered: int = 0
    ) -> tuple[RootOutput, list[Position]]:
        """Evaluates observations `[n, *O]`. Earlier positions are no longer valid.

        Args:
            num_entered: The most positions that will be entered below each.
        """
        ...

    def expand(
        self,
        positions: Sequence[Position],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        *,
        is_last: bool = False,
    ) -> Results:
        """Plays the `actions[n]` of each position, and values the results in one network call.

        Args:
            is_last: Whether no result will be entered.
        """
        ...

    def enter(self, following: Sequence[Position]) -> tuple[list[Position], BoolArray]:
        """Prepares results of `Results.following` for `expand`; also returns masks `[n, A]`."""
        ...


class _Seen(NamedTuple):
    state: State
    observation: npt.NDArray[Any]


class RulesExpander:
    """Plays moves with the rules of `model`, and values them with its network."""

    def __init__(self, model: NetworkRulesModel, *, has_chance: bool) -> None:
        self._rules = model.rules
        self._network = model.network
        self._has_chance = has_chance

    def roots(
        self, observation: npt.NDArray[Any], states: Sequence[State] | None, num_entered: int = 0
    ) -> tuple[RootOutput, list[Position]]:
        """Raises ValueError if there are no states, or if a game is over."""
        if states is None:
            raise ValueError(NO_STATES)
        for row, state in enumerate(states):
            if self._rules.is_over(state):
                raise ValueError(f"row {row}: the game is over, so it cannot be searched")
        pairs = zip(map(self._rules.copy, states), observation, strict=True)
        return self._network.predict(observation), [_Seen(*pair) for pair in pairs]

    def expand(
        self,
        positions: Sequence[_Seen],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        *,
        is_last: bool = False,
    ) -> Results:
        """Plays the moves, each with the chance outcomes of its position's `draws`."""
        states = [each.state for each in positions]
        found = self._rules.successors(states, actions, draws, is_last=is_last)
        moves = found.moves
        goes_on = moves.turn != 0
        observation = moves.frames
        assert observation is not None
        if self._rules.spec.num_stacked_frames > 1:
            parent = np.repeat(np.arange(len(actions)), [len(each) for each in actions])
            kept = np.stack([each.observation[observation.shape[1] :] for each in positions])
            observation = np.concatenate([kept[parent[found.move[goes_on]]], observation], axis=1)
        value = np.zeros(len(goes_on), np.float32)
        value[goes_on] = self._network.values(observation)
        observed = np.cumsum(goes_on) - 1

        def following(index: int) -> _Seen | None:
            if not goes_on[index] or (moves.truncated is not None and moves.truncated[index]):
                return None
            return _Seen(moves.states[index], observation[observed[index]])

        def appearance(index: int) -> Hashable:
            seen = observation[observed[index]].tobytes() if goes_on[index] else None
            return seen, moves.reward[index], moves.turn[index]

        discount = moves.turn * np.float32(self._network.discount)
        is_sampled = found.is_sampled & self._has_chance
        return Results(
            found.move,
            found.weight,
            moves.reward,
            discount,
            value,
            is_sampled,
            following,
            appearance,
        )

    def enter(self, following: Sequence[_Seen]) -> tuple[list[Position], BoolArray]:
        """Returns the positions as they are, and their true masks."""
        return list(following), self._rules.legal([each.state for each in following])


class LearnedExpander:
    """Plays moves in the learned model. A position is a tree of `model` and a node of it.

    Each tree needs a node for each position that is entered, one for the root and a spare one. A
    single position that needs more than `model` has gets a tree of its own.

    Args:
        has_chance: The model then predicts afterstates, which have no moves.
        winning_reward: A move ends the game if its predicted reward is this far from 0.
    """

    def __init__(self, model: LocalModel, *, has_chance: bool, winning_reward: float) -> None:
        self._source = model
        self._large = model
        self._model = model
        self._has_chance = has_chance
        self._winning_reward = winning_reward
        self._num_nodes: list[int] = []

    def roots(
        self, observation: npt.NDArray[Any], states: Sequence[State] | None, num_entered: int = 0
    ) -> tuple[RootOutput, list[Position]]:
        """Encodes the observations as the roots of the model's trees."""
        num_nodes = 2 if self._has_chance else 2 + num_entered
        self._model = self._source
        if num_nodes > self._source.num_nodes:
            assert len(observation) == 1, "only a move with a time exceeds the model's trees"
            if num_nodes > self._large.num_nodes:
                self._large = self._source.single_tree(num_nodes)
            self._model = self._large
        self._num_nodes = [1] * len(observation)
        rows = range(len(observation))
        return self._model.roots(observation), [(row, ROOT_INDEX) for row in rows]

    def expand(
        self,
        positions: Sequence[Position],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        *,
        is_last: bool = False,
    ) -> Results:
        """Predicts one result for each move. Its value averages over any chance."""
        row, parent = np.repeat(positions, [len(each) for each in actions], axis=0).T
        action = np.concatenate(actions)
        reward, discount, value = self._model.move_values(row, parent, action)

        def following(index: int) -> Position | None:
            if self._has_chance or abs(reward[index]) >= self._winning_reward:
                return None
            return row[index], parent[index], action[index]

        move, weight = np.arange(len(row)), np.ones(len(row), np.float32)
        is_sampled = np.zeros(len(row), np.bool_)
        return Results(move, weight, reward, discount, value, is_sampled, following, int)

    def enter(self, following: Sequence[Position]) -> tuple[list[Position], BoolArray]:
        """Stores the predicted positions, and returns the moves that the model takes for legal."""
        positions = []
        for row, _, _ in following:
            positions.append((row, self._num_nodes[row]))
            self._num_nodes[row] += 1
        edges = np.column_stack([following, [node for _, node in positions]]).astype(np.int32)
        masks = []
        for first in range(0, len(edges), self._model.batch_size):
            chunk = edges[first : first + self._model.batch_size].T.copy()
            masks.append(predicted_legal(self._model.recurrent(Selection(*chunk)).prior_logits))
        return positions, np.concatenate(masks)


def predicted_legal(logits: FloatArray) -> BoolArray:
    """Returns `[n, A]` the moves that a model takes for legal, given the logits of its step."""
    legal: BoolArray = logits > logits.max(axis=1, keepdims=True) - ILLEGAL_PENALTY / 2
    return legal
