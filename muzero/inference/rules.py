"""AlphaZero-style search models that step the real game rules instead of learned dynamics.

Shapes: `B` batch size, `b` edges in a call, `*O` observation shape.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from torch import Tensor

from mcts.base import (
    ROOT_INDEX,
    BoolArray,
    FloatArray,
    IntArray,
    ModelOutput,
    RootOutput,
    Selection,
)
from muzero.accel.interface import too_many_nodes
from muzero.envs.states import GameRules, Moves, State
from muzero.inference.base import check_sizes
from muzero.inference.central.remote import RemoteModel
from muzero.inference.local import LocalModel
from muzero.inference.masks import with_mask
from muzero.inference.pair import ModelPair
from muzero.inference.valuation import NetworkValuation, Valuation

NO_STATES = (
    "search.dynamics=rules needs the game states of the positions, but none were given; "
    "pass `states` to act, or `env` to choose, or set search.dynamics=learned"
)


class RulesModel:
    """Search model that steps real game states and gets logits and values from `valuation`.

    An edge carries the move's true reward and a discount of `+gamma` (the same player moves again),
    `-gamma` (the opponent moves) or 0 (the game is over). Illegal actions have a logit of minus
    infinity at every node. Terminal states are absorbing, with reward, discount and value 0 from
    then on. If the game has chance events, each edge gets one sampled outcome; `ChanceRulesModel`
    averages over them instead.

    Example:
        >>> valuation = RolloutValuation(rules, num_rollouts=4, seed=0)
        >>> model = RulesModel(rules, valuation, batch_size=1, num_nodes=101, discount=1.0)
        >>> root = model.roots([state])                # a pyspiel.State
        >>> output = run(search, model, root, rules.legal([state]))

    Args:
        discount: Discount per step (gamma), in (0, 1].
    """

    def __init__(
        self,
        rules: GameRules,
        valuation: Valuation,
        *,
        batch_size: int,
        num_nodes: int,
        discount: float,
    ) -> None:
        check_sizes(discount, batch_size=batch_size, num_nodes=num_nodes)
        self.rules, self.valuation = rules, valuation
        self._copies_roots = True
        self.batch_size, self.num_nodes, self.discount = batch_size, num_nodes, discount
        self._states: list[list[State | None]] = [[None] * num_nodes for _ in range(batch_size)]
        spec = rules.spec
        self._stacks: npt.NDArray[Any] | None = None
        if valuation.needs_observations and spec.num_stacked_frames > 1:
            # Store each node's frame stack: a child's is its parent's, shifted by one frame.
            shape = (batch_size, num_nodes, *spec.observation_shape)
            self._stacks = np.zeros(shape, spec.frame_dtype)

    def roots(
        self, states: Sequence[State], observation: npt.NDArray[Any] | None = None
    ) -> RootOutput:
        """Set the roots of trees 0 to `B - 1` to copies of `states`; return logits and values.

        Args:
            states: `B` game states in the format of the rules, at most `batch_size`.
            observation: Stacked observations `[B, *O]`, or None if the valuation needs none.
        """
        num_rows = len(states)
        if not 1 <= num_rows <= self.batch_size:
            raise ValueError(
                f"{num_rows} states; expected from 1 to this model's batch_size {self.batch_size}"
            )
        over = [row for row, state in enumerate(states) if self.rules.is_over(state)]
        if over:
            raise ValueError(f"row {over[0]}: the game is over, so it cannot be searched")
        if self.valuation.needs_observations:
            shape = (num_rows, *self.rules.spec.observation_shape)
            if observation is None or observation.shape != shape:
                found = "missing" if observation is None else f"of shape {list(observation.shape)}"
                raise ValueError(f"the observations are {found}; {list(shape)} is expected")
            if self._stacks is not None:
                self._stacks[:num_rows, ROOT_INDEX] = observation
        for row, state in enumerate(states):
            self._states[row][ROOT_INDEX] = self.rules.copy(state) if self._copies_roots else state
        return self._evaluate_legal(states, observation, self.rules.legal(states))

    def _evaluate_legal(
        self, states: Sequence[State | None], observation: npt.NDArray[Any] | None, legal: BoolArray
    ) -> RootOutput:
        """Return new arrays with the values, and logits that are minus infinity unless `legal`."""
        if type(self.valuation) is NetworkValuation and observation is not None:
            return self.valuation.network.predict_legal(observation, legal)
        answer = self.valuation.evaluate(states, observation)
        logits = np.where(legal, answer.prior_logits, np.float32(-np.inf))
        return RootOutput(logits.astype(np.float32, copy=False), answer.value.astype(np.float32))

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Play the selected moves and evaluate the resulting states, as `mcts.Model` specifies."""
        if selection.node.max() >= self.num_nodes:
            raise too_many_nodes(self.num_nodes)
        return self._expand(selection, self.rules.play)

    def move_nodes(self, source: IntArray, num_nodes: IntArray) -> None:
        """Move states to match the renumbering done by `Search.keep_subtrees`.

        For `n < num_nodes[r]`, node `n` of row `r` receives the state of node `source[r, n]`.
        """
        for row, count in enumerate(num_nodes.tolist()):
            states = self._states[row]
            kept = source[row, :count]
            states[:count] = [states[node] for node in kept.tolist()]
            states[count:] = [None] * (self.num_nodes - count)
            if self._stacks is not None:
                self._stacks[row, :count] = self._stacks[row, kept]

    def replay_nodes(
        self,
        states: Sequence[State],
        observation: npt.NDArray[Any] | None,
        num_nodes: IntArray,
        parents: IntArray,
        actions: IntArray,
    ) -> None:
        """Rebuild the states of saved trees by replaying their actions from the roots.

        Args:
            states: `B` root states.
            observation: Root observations `[B, *O]`, or None if the valuation needs none.
            num_nodes: `[B]` number of nodes in each tree.
            parents: `[sum(num_nodes)]` parent of each node, tree by tree; -1 for roots.
            actions: Action that leads to each node, laid out like `parents`.
        """
        first = 0
        for row, (root, count) in enumerate(zip(states, num_nodes.tolist(), strict=True)):
            known: list[State | None] = [self.rules.copy(root)] + [None] * (count - 1)
            pending: dict[int, list[int]] = {}
            for node in range(1, count):
                pending.setdefault(int(parents[first + node]), []).append(node)
            if self._stacks is not None and observation is not None:
                self._stacks[row, ROOT_INDEX] = observation[row]
            ready = [ROOT_INDEX]
            while ready:
                parent = ready.pop()
                children = pending.get(parent, [])
                ready.extend(children)
                if known[parent] is None or not children:
                    continue  # nodes after the end of the game have no state
                moves = self.rules.play(
                    [known[parent]] * len(children),
                    [int(actions[first + child]) for child in children],
                )
                for index, (child, state) in enumerate(zip(children, moves.states, strict=True)):
                    if moves.truncated is not None and moves.truncated[index]:
                        continue
                    known[child] = state
                    if self._stacks is not None and state is not None:
                        frame = self.rules.frames([state])[0]
                        before = self._stacks[row, parent]
                        self._stacks[row, child] = np.concatenate([before[len(frame) :], frame])
            self._states[row][:count] = known
            first += count

    def _expand(
        self, selection: Selection, play: Callable[[Sequence[State], Sequence[Any]], Moves]
    ) -> ModelOutput:
        """Apply `play` to the parents of the edges, then store and evaluate the new states."""
        rows, parents, actions, nodes = (part.tolist() for part in selection)
        states = [self._states[row][parent] for row, parent in zip(rows, parents, strict=True)]
        going = [edge for edge, state in enumerate(states) if state is not None]
        moves = play([states[edge] for edge in going], [actions[edge] for edge in going])
        moves = _spread(moves, going, len(rows))
        before = None if self._stacks is None else self._stacks[selection.row, selection.parent]
        output, observation = self._evaluate(moves, before)
        if self._stacks is not None:
            self._stacks[selection.row, selection.node] = observation
        goes_on = (output.discount != 0.0).tolist()
        for row, node, state, is_open in zip(rows, nodes, moves.states, goes_on, strict=True):
            self._states[row][node] = state if is_open else None
        return output

    def _evaluate(
        self, moves: Moves, before: npt.NDArray[Any] | None
    ) -> tuple[ModelOutput, npt.NDArray[Any] | None]:
        """Evaluate the results of `b` moves; also return their observations `[b, *O]`, if needed.

        Args:
            before: `[b, *O]` observations before the moves, if frames are stacked.
        """
        spec, count = self.rules.spec, len(moves.states)
        edges = [edge for edge, state in enumerate(moves.states) if state is not None]
        states = [moves.states[edge] for edge in edges]
        value = np.zeros(count, np.float32)
        observation = None
        if self.valuation.needs_observations:
            observation = np.zeros((count, *spec.observation_shape), spec.frame_dtype)
        if edges:
            if observation is not None:
                frames = self.rules.frames(states) if moves.frames is None else moves.frames
                if before is not None:
                    frames = np.concatenate([before[edges, frames.shape[1] :], frames], axis=1)
                observation[edges] = frames
            legal = np.zeros((count, spec.num_actions), np.bool_)
            legal[edges] = self.rules.legal(states)
            answer = self._evaluate_legal(moves.states, observation, legal)
            logits = answer.prior_logits
            value[edges] = answer.value[edges]
            logits[[state is None for state in moves.states]] = 0.0
        else:
            logits = np.zeros((count, spec.num_actions), np.float32)
        reward, discount = moves.reward, moves.turn * np.float32(self.discount)
        if moves.truncated is not None:
            # The edge takes over the bootstrap value, and the node is then like a terminal one.
            reward = np.where(moves.truncated, reward + discount * value, reward)
            discount[moves.truncated] = value[moves.truncated] = logits[moves.truncated] = 0.0
        return ModelOutput(reward, discount, logits, value), observation


def _spread(moves: Moves, edges: list[int], count: int) -> Moves:
    """Return `count` moves: `moves` at the indices `edges`, and absorbing ones elsewhere."""
    if len(edges) == count:
        return moves

    def padded(array: npt.NDArray[Any]) -> npt.NDArray[Any]:
        full = np.zeros(count, array.dtype)
        full[edges] = array
        return full

    states = dict(zip(edges, moves.states, strict=True))
    return Moves(
        [states.get(edge) for edge in range(count)],
        padded(moves.reward),
        padded(moves.turn),
        None if moves.truncated is None else padded(moves.truncated),
        moves.frames,
    )


class NetworkRulesModel(RulesModel):
    """`RulesModel` that evaluates states with a network.

    Replaces `LocalModel` in self-play and agents.

    Args:
        network: It needs only `num_nodes=1`.
        num_nodes: Number of nodes per tree.
        batch_size: Number of trees; None uses the network's.
    """

    def __init__(
        self,
        rules: GameRules,
        network: LocalModel,
        *,
        num_nodes: int,
        batch_size: int | None = None,
    ) -> None:
        super().__init__(
            rules,
            NetworkValuation(network),
            batch_size=batch_size or network.batch_size,
            num_nodes=num_nodes,
            discount=network.discount,
        )
        self.network = network

    def single_tree(self, num_nodes: int) -> "NetworkRulesModel":
        """Return a model with the same network, and one tree of its own."""
        return NetworkRulesModel(self.rules, self.network, num_nodes=num_nodes, batch_size=1)

    @property
    def version(self) -> int:
        """Version of the network's weights."""
        return self.network.version

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Load a training network's state dict and record its version."""
        self.network.load(state, version)

    def values(self, observation: npt.NDArray[Any]) -> FloatArray:
        """Return the network's values for any number of observations."""
        return self.network.values(observation)


SearchModel = LocalModel | RemoteModel | NetworkRulesModel
"""A model for self-play and agents: learned dynamics (local or remote), or the game rules."""


def plant_roots(
    model: LocalModel | RemoteModel | ModelPair | RulesModel,
    observation: npt.NDArray[Any],
    states: Sequence[State] | None,
    legal: BoolArray | None = None,
) -> RootOutput:
    """Initialize the roots of any kind of model. Only a `RulesModel` needs `states`.

    Args:
        legal: `[B, A]` action masks. If None, a network that uses them has to predict them.

    Raises:
        ValueError: If the model is a `RulesModel` and `states` is None.
    """
    if not isinstance(model, RulesModel):
        return model.roots(model_input(model, observation, legal))
    if states is None:
        raise ValueError(NO_STATES)
    return model.roots(states, observation)


def takes_mask(model: object) -> bool:
    """Return whether a model uses action masks. Rules and custom models have no `spec`."""
    return bool(getattr(getattr(model, "spec", None), "takes_mask", False))


def model_input(
    model: Any, observation: npt.NDArray[Any], legal: BoolArray | None
) -> npt.NDArray[Any]:
    """Return what any kind of model takes for observations and their masks."""
    return with_mask(model.spec, observation, legal) if takes_mask(model) else observation
