"""Search model that steps a simulator with chance events.

Shapes: `n` edges, `C` chance outcomes.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray, IntArray, ModelOutput, Selection
from muzero.accel.interface import too_many_nodes
from muzero.envs.states import ChanceRules, State
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel


class ChanceRulesModel(NetworkRulesModel):
    """`NetworkRulesModel` for searches with `num_chance_outcomes=rules.num_outcomes`.

    An action leads to a chance node with the simulator's outcome probabilities as prior, as
    `mcts.chance` describes. The node's initial value comes from the network's value of the
    afterstate if the simulator shows afterstates (`env.afterstates`), and otherwise from the mean
    over the next states. An action that ends the game before any chance event also has that value
    as its reward, and a discount of 0, which marks its result as certain.

    Args:
        num_samples: Largest number of next states in that mean. If there are more outcomes, it uses
            evenly spaced quantiles of their distribution.
        max_depth: Depth limit of the search. At 1, afterstates need no probabilities.
    """

    rules: ChanceRules

    def __init__(
        self,
        rules: ChanceRules,
        network: LocalModel,
        *,
        num_nodes: int,
        num_samples: int,
        max_depth: int | None = None,
    ) -> None:
        super().__init__(rules, network, num_nodes=num_nodes)
        self._num_samples, self._visits_outcomes = num_samples, max_depth != 1
        # A search of depth 1 only reads its roots, so it needs no copies if the rules can preview.
        self._preview = None if self._visits_outcomes else getattr(rules, "preview", None)
        self._copies_roots = self._preview is None
        self._is_afterstate = np.zeros((self.batch_size, num_nodes), np.bool_)
        self._width = max(rules.spec.num_actions, rules.num_outcomes)

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Apply an action or a chance outcome to each edge, depending on its parent."""
        if selection.node.max() >= self.num_nodes:
            raise too_many_nodes(self.num_nodes)
        is_outcome = self._is_afterstate[selection.row, selection.parent]
        self._is_afterstate[selection.row, selection.node] = ~is_outcome
        reward, value = np.zeros((2, len(is_outcome)), np.float32)
        discount = np.ones(len(is_outcome), np.float32)
        logits = np.full((len(is_outcome), self._width), -np.inf, np.float32)
        if is_outcome.any():
            state = self._expand(_part(selection, is_outcome), self.rules.resolve)
            reward[is_outcome], discount[is_outcome] = state.reward, state.discount
            value[is_outcome] = state.value
            logits[is_outcome, : self.rules.spec.num_actions] = state.prior_logits
        # The nodes after the end of a game are absorbing, with a single outcome.
        logits[~is_outcome, 0] = 0.0
        rows, parents, _, nodes = (part.tolist() for part in selection)
        edges, states = [], []
        for edge in np.flatnonzero(~is_outcome).tolist():
            tree = self._states[rows[edge]]
            tree[nodes[edge]] = None
            if (parent := tree[parents[edge]]) is not None:
                edges.append(edge)
                states.append(parent)
        if edges:
            acted = np.array(edges)
            value[edges], probabilities, is_over = self._act(_part(selection, acted), states)
            if is_over is not None:
                ended = acted[is_over]
                reward[ended], discount[ended] = value[ended], 0.0
            if probabilities is not None:
                with np.errstate(divide="ignore"):
                    logits[edges, : self.rules.num_outcomes] = np.log(probabilities)
        return ModelOutput(reward, discount, logits, value)

    def move_nodes(self, source: IntArray, num_nodes: IntArray) -> None:
        """Raise ValueError: the outcome of a real move is not known to the search."""
        raise ValueError("subtrees cannot be reused in a search with chance nodes")

    def _act(
        self, selection: Selection, states: Sequence[State]
    ) -> tuple[FloatArray, FloatArray | None, BoolArray | None]:
        """Create afterstates.

        Returns:
            Their Q-values `[n]`, their probabilities `[n, C]` if needed, and `Afterstates.is_over`.
        """
        if self._preview is not None:
            frames, reward, is_over = self._preview(states, selection.action.tolist())
            return self._qvalues(frames, reward, is_over), None, is_over
        after = self.rules.act(states, selection.action.tolist())
        rows, nodes = selection.row, selection.node
        for row, node, state in zip(rows.tolist(), nodes.tolist(), after.states, strict=True):
            self._states[row][node] = state
        if self._stacks is not None:  # the stack moves on with the outcome
            self._stacks[rows, nodes] = self._stacks[rows, selection.parent]
        if after.shown is None:
            probabilities = self.rules.probabilities(after.states)
            qvalue = self._mean_over_outcomes(selection, after.states, probabilities)
            return qvalue, probabilities, after.is_over
        chances = self.rules.probabilities(after.states) if self._visits_outcomes else None
        return self._qvalues(*after.shown), chances, after.is_over

    def _qvalues(
        self, frames: npt.NDArray[Any], reward: FloatArray, is_over: npt.NDArray[np.bool_]
    ) -> FloatArray:
        """Return the `[n]` values of the actions that led to these afterstates."""
        return reward + self.discount * np.where(is_over, 0.0, self.network.values(frames))

    def _mean_over_outcomes(
        self, selection: Selection, afterstates: Sequence[State], probabilities: FloatArray
    ) -> FloatArray:
        """Return the `[n]` expected values of reward plus discounted value."""
        weights = quantile_weights(probabilities, self._num_samples)
        edges, outcomes = np.nonzero(weights)
        repeated = [afterstates[edge] for edge in edges.tolist()]
        moves = self.rules.resolve(repeated, outcomes.tolist())
        before = None
        if self._stacks is not None:
            before = self._stacks[selection.row[edges], selection.parent[edges]]
        output, _ = self._evaluate(moves, before)
        returns = weights[edges, outcomes] * (output.reward + output.discount * output.value)
        return np.bincount(edges, returns, len(afterstates)).astype(np.float32)


def quantile_weights(probabilities: FloatArray, num_samples: int) -> FloatArray:
    """Return weights `[n, C]` that approximate `probabilities` with at most `num_samples` outcomes.

    A distribution with no more outcomes than that is returned unchanged.
    """
    cumulative = np.cumsum(probabilities, axis=1, dtype=np.float64)
    counts = np.diff(np.floor(cumulative / cumulative[:, -1:] * num_samples + 0.5), prepend=0.0)
    is_small = np.count_nonzero(probabilities, axis=1) <= num_samples
    return np.where(is_small[:, None], probabilities, counts / num_samples)


def _part(selection: Selection, edges: npt.NDArray[np.bool_ | np.intp]) -> Selection:
    return Selection(*(array[edges] for array in selection))
