"""Searches several graphs at once, so that the model evaluates their edges in batches.

Shapes: `B` graphs, `n` edges, `A` actions, `W` words of a state.
"""

from collections.abc import Sequence
from typing import NamedTuple, Protocol

import numpy as np

from mcts.base import BoolArray, FloatArray, IntArray
from mcts.graph import kernels
from mcts.graph.graph import Graph
from mcts.graph.storage import States

MAX_WIDTH = 256
WIDTH_DIVISOR = 16
"""A graph selects this fraction of its simulations so far at once, so long searches batch well."""


class Edges(NamedTuple):
    """The edges to evaluate."""

    state: States
    """`[n, W]`."""
    action: IntArray
    """`[n]`."""


class Successors(NamedTuple):
    """What the model predicts for `n` edges. The numbers are float32."""

    state: States
    """`[n, W]`."""
    reward: FloatArray
    discount: FloatArray
    """`[n]` exactly 0 if the episode ends."""
    value: FloatArray
    legal: BoolArray
    """`[n, A]` with at least one action for each state."""


class StateModel(Protocol):
    """A deterministic model. Unlike a tree, a graph stores the states, in order to compare them."""

    def step(self, state: States, action: IntArray) -> Successors:
        """Evaluates any number of edges."""
        ...


class GraphSearch:
    """One search of `B` graphs: call `select` and `update` in turn, until nothing is selected.

    A graph is finished when an end of the episode outranks all open nodes, when it has none or is
    full, or when its budget is spent. Graphs never affect each other.

    Args:
        budgets: `[B]` edges to evaluate. The actions of the last node may exceed a budget.
        max_depths: `[B]` the moves that each episode has left; None for no limit.
    """

    def __init__(
        self,
        graphs: Sequence[Graph],
        budgets: Sequence[int],
        max_depths: Sequence[int | None] | None = None,
    ) -> None:
        self.graphs = graphs
        self.num_simulations = [0] * len(graphs)
        """`[B]` edges selected so far."""
        self._budgets = budgets
        self._active = list(range(len(graphs)))
        self._selected: list[IntArray] = []
        for graph, depth in zip(graphs, max_depths or [None] * len(graphs), strict=True):
            graph.find_paths(depth)

    def select(self) -> Edges | None:
        """Returns the untried edges of the best open nodes; None if all graphs are finished."""
        selected = {row: self._select(row) for row in self._active}
        self._active = [row for row, edges in selected.items() if edges.size]
        self._selected = [selected[row] for row in self._active]
        if not self._active:
            return None
        states = [self.graphs[row].arrays.states[selected[row][0]] for row in self._active]
        return Edges(np.concatenate(states), np.concatenate(self._selected, 1)[1])

    def update(self, output: Successors) -> None:
        """Adds the model's results for the last selection."""
        expected = sum(edges.shape[1] for edges in self._selected)
        arrays = self.graphs[0].arrays
        shapes = [arrays.states.shape[1:], (), (), (), arrays.edges.shape[1:]]
        for name, array, shape in zip(output._fields, output, shapes, strict=True):
            if array.shape != (expected, *shape):
                raise ValueError(f"{name} has shape {array.shape}; expected {(expected, *shape)}")
        if not np.isfinite(output.reward + output.discount + output.value).all():
            raise ValueError("the model returned a reward, discount or value that is not finite")

        first = 0
        for row, edges in zip(self._active, self._selected, strict=True):
            graph = self.graphs[row]
            part = slice(first, first + edges.shape[1])
            graph.reserve(edges.shape[1])
            own = Successors._make(each[part] for each in output)
            kernels.update(graph.arrays, edges[0], edges[1], *own)
            first = part.stop

    def _select(self, row: int) -> IntArray:
        """Returns the parents and the actions `[2, n]` of one graph."""
        graph = self.graphs[row]
        spent = self.num_simulations[row]
        left = max(self._budgets[row] - spent, 0)
        wanted = graph.settings.min_width + min(spent // WIDTH_DIVISOR, MAX_WIDTH)
        width = min(wanted, left, graph.room)
        edges = np.empty((2, width + graph.arrays.edges.shape[1]), np.int32)
        count = kernels.select(graph.arrays, width, edges[0], edges[1])
        self.num_simulations[row] += count
        return edges[:, :count]


def run_graph(search: GraphSearch, model: StateModel) -> None:
    """Runs a search until all of its graphs are finished."""
    while (edges := search.select()) is not None:
        search.update(model.step(*edges))
