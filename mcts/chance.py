"""Chance nodes for Stochastic MuZero (Antonoglou et al., ICLR 2022).

An action leads from a state to an afterstate, and one of `C` chance outcomes leads from there to
the next state. States are decision nodes, at even depths; afterstates are chance nodes, at odd
depths. One environment step is two edges: the first has reward 0 and discount 1, and the second has
the step's reward and signed discount. The value of an afterstate is therefore the Q-value of the
action, from the perspective of the player who acted.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

import numpy as np

from mcts.base import FloatArray, IntArray, ModelOutput, Selection
from mcts.checks import check_shape
from mcts.jit import kernel
from mcts.layout import DEPTH, FIRST_INT

if TYPE_CHECKING:
    from mcts.search import Search


@dataclass(frozen=True, slots=True)
class AfterstateOutput:
    """Model predictions for afterstates."""

    chance_logits: FloatArray
    """`[b, C]` outcome logits; `-inf` marks an outcome that does not exist."""
    value: FloatArray
    """`[b]` Q-value of the action for the player who acted, including the step's reward."""


class StochasticModel(Protocol):
    """Interface of a model with chance outcomes.

    The model stores the hidden states, indexed by (row, node). Every call has at least one row, and
    its arrays are valid until the next call.
    """

    def afterstates(self, selection: Selection) -> AfterstateOutput:
        """Apply the actions `selection.action` to the states `selection.parent`."""
        ...

    def states(self, selection: Selection) -> ModelOutput:
        """Apply the outcomes `selection.action` to the afterstates `selection.parent`.

        Outcomes range over `0 .. C - 1`. The reward and discount cover the whole environment step;
        the logits `[b, A]` and the value belong to the new state.
        """
        ...


class AlternatingModel:
    """Adapts a `StochasticModel` to `Model` by routing each row to the method it needs."""

    def __init__(self, model: StochasticModel, search: "Search") -> None:
        num_outcomes = search.settings.num_chance_outcomes
        if num_outcomes < 1:
            raise ValueError(
                "num_chance_outcomes=0: AlternatingModel requires a search with chance nodes; "
                "set num_chance_outcomes to the model's number of outcomes"
            )
        self._model = model
        self._links = search.tree.links
        self._num_actions = search.num_actions
        self._num_outcomes = num_outcomes
        num_rows, _, width = search.tree.free_priors.shape
        dtype = search.tree.nodes.dtype
        self._order = np.zeros(num_rows, np.int32)
        self._split = np.zeros((4, num_rows), np.int32)
        self._reward, self._discount, self._value = np.zeros((3, num_rows), dtype)
        self._logits = np.zeros((num_rows, width), dtype)

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Call `afterstates` for edges from decision nodes and `states` for the others."""
        num_rows = len(selection.row)
        num_decisions = split_by_kind(*selection, self._links, self._order, self._split)
        logits = self._logits[:num_rows]
        logits.fill(-np.inf)
        self._reward.fill(0.0)
        self._discount.fill(1.0)
        if num_decisions > 0:
            output = self._model.afterstates(Selection(*self._split[:, :num_decisions]))
            check_shape(
                "the model's chance_logits",
                output.chance_logits,
                (num_decisions, self._num_outcomes),
            )
            check_shape("the model's afterstate value", output.value, (num_decisions,))
            entries = self._order[:num_decisions]
            logits[entries, : self._num_outcomes] = output.chance_logits
            self._value[entries] = output.value
        if num_decisions < num_rows:
            num_states = num_rows - num_decisions
            state = self._model.states(Selection(*self._split[:, num_decisions:num_rows]))
            check_shape(
                "the model's prior_logits", state.prior_logits, (num_states, self._num_actions)
            )
            check_shape("the model's value", state.value, (num_states,))
            check_shape("the model's reward", state.reward, (num_states,))
            check_shape("the model's discount", state.discount, (num_states,))
            entries = self._order[num_decisions:num_rows]
            logits[entries, : self._num_actions] = state.prior_logits
            self._value[entries] = state.value
            self._reward[entries] = state.reward
            self._discount[entries] = state.discount
        return ModelOutput(
            reward=self._reward[:num_rows],
            discount=self._discount[:num_rows],
            prior_logits=logits,
            value=self._value[:num_rows],
        )


@kernel
def split_by_kind(
    row: IntArray,
    parent: IntArray,
    action: IntArray,
    node: IntArray,
    links: IntArray,
    order: IntArray,
    split: IntArray,
) -> int:
    """Stably partition a selection's `b` edges so that those from decision nodes come first.

    Fills `split` `[4, b]` (row, parent, action, node) and `order` `[b]`, the original index of each
    edge. Returns the number of edges from decision nodes.
    """
    count = 0
    num_decisions = 0
    for kind in range(2):
        for entry in range(row.shape[0]):
            if links[row[entry], parent[entry], DEPTH - FIRST_INT] % 2 == kind:
                order[count] = entry
                split[0, count] = row[entry]
                split[1, count] = parent[entry]
                split[2, count] = action[entry]
                split[3, count] = node[entry]
                count += 1
        if kind == 0:
            num_decisions = count
    return num_decisions
