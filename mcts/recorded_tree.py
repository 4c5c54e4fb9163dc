"""The tree of a search that keeps its nodes in another form, for display and export."""

from dataclasses import dataclass

from mcts.base import FloatArray, IntArray
from mcts.tree import Tree


@dataclass(frozen=True, slots=True)
class RecordedTree:
    """Has the `[rows, nodes]` arrays of a `Tree` that describe its nodes, with the same meaning."""

    parents: IntArray
    actions: IntArray
    depths: IntArray
    visits: IntArray
    values: FloatArray
    raw_values: FloatArray
    rewards: FloatArray
    discounts: FloatArray
    edge_priors: FloatArray
    edge_q: FloatArray
    has_chance: bool = False


AnyTree = Tree | RecordedTree
