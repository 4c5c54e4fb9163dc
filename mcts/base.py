"""Data types exchanged between the search, its caller and the model.

Shapes in this package use `B` for the batch size (a "row" is one batch element, with its own tree),
`b <= B` for the rows that are still searching, `N` for the number of simulations and `A` for the
number of actions.

Every value is from the perspective of the player to move. Each edge has a signed discount: `+gamma`
if the same player moves next, `-gamma` if the opponent does, and `0` if the edge leads to a
terminal state.

An action whose logit is minus infinity is "absent": it does not exist at that node and is never
selected.
"""

from dataclasses import dataclass, replace
from typing import NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

FloatArray = npt.NDArray[np.floating]
IntArray = npt.NDArray[np.int32]
BoolArray = npt.NDArray[np.bool_]

ModelArrays = tuple[FloatArray, FloatArray, FloatArray, FloatArray]
"""Reward, discount, prior logits and value of a `ModelOutput`, in the form the kernels take."""

ROOT_INDEX = 0
UNVISITED = -1


@dataclass(frozen=True, slots=True)
class RootOutput:
    """Model predictions for the root states."""

    prior_logits: FloatArray
    """`[B, A]` policy logits before illegal actions are masked; `-inf` marks an absent action."""
    value: FloatArray
    """`[B]` value from the perspective of the player to move."""


@dataclass(frozen=True, slots=True)
class ModelOutput:
    """Model predictions for the edges of a `Selection`, in the same order."""

    reward: FloatArray
    """`[b]` reward of the edge, from the perspective of the player who moved."""
    discount: FloatArray
    """`[b]` signed discount of the edge."""
    prior_logits: FloatArray
    """`[b, A]` policy logits of the new node.

    `-inf` marks an absent action; at least one logit per node must be finite.
    """
    value: FloatArray
    """`[b]` value of the new node, from the perspective of the player to move there."""


class Selection(NamedTuple):
    """The edges to evaluate in one simulation, one for each of the `b` active rows."""

    row: IntArray
    """`[b]` row of each edge, in ascending order; `0 .. B - 1` while all rows are active."""
    parent: IntArray
    """`[b]` node whose hidden state the step starts from."""
    action: IntArray
    """`[b]` action taken at that node."""
    node: IntArray
    """`[b]` node index under which the model must store the resulting hidden state."""


@dataclass(frozen=True, slots=True)
class KeptSubtrees:
    """Mapping from new to old node indices after `Search.keep_subtrees`."""

    source: IntArray
    """`[B, N + 1]` old index of each node (never less than its new index); -1 for unused slots."""
    num_nodes: IntArray
    """`[B]` number of nodes kept, including the new root; 0 for rows that start a new tree."""


class Model(Protocol):
    """Interface of the model that the search queries.

    The model stores the hidden states, indexed by (row, node). The caller must set up the root
    states (node 0 of each row) before the search starts.
    """

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Run the dynamics and prediction functions for the `b` selected edges.

        The model may reuse its output arrays between calls.
        """
        ...


@dataclass(frozen=True, slots=True)
class SearchOutput:
    """Search results at the roots."""

    visits: IntArray
    """`[B, A]` visit counts.

    They sum to the row's simulations plus any visits inherited from a reused subtree.
    """
    policy: FloatArray
    """`[B, A]` policy target; 0 for illegal and absent actions.

    For PUCT this is the visit distribution (after target pruning if `forced_playouts` is set). For
    Gumbel it is the improved policy.
    """
    value: FloatArray
    """`[B]` root value from the perspective of the player to move.

    It is the mean of the network value and all backed-up returns.
    """
    qvalues: FloatArray
    """`[B, A]` `reward + discount * value` of each action; the root value if it is unvisited."""
    best_action: IntArray
    """`[B]` the most visited action (PUCT) or the winner of sequential halving (Gumbel).

    With `SearchSettings.winning_return`, a proved result overrules that.
    """
    best_value: FloatArray
    """`[B]` Q-value of `best_action`."""
    depth: FloatArray
    """`[B]` mean depth of the simulations, in edges."""
    num_simulations: IntArray
    """`[B]` number of simulations that were run."""

    def with_best_action(self, action: IntArray) -> SearchOutput:
        """Returns a copy with `action` `[B]` as `best_action`, and its Q-value as `best_value`."""
        value = self.qvalues[np.arange(len(action)), action]
        return replace(self, best_action=action, best_value=value)
