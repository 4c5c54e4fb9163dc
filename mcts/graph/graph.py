"""The graph of one episode, which can be kept from move to move.

Shapes: `N` nodes, `A` actions, `W` words of a state, `T` moves.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from mcts.base import BoolArray, FloatArray, IntArray
from mcts.graph import kernels
from mcts.graph.storage import END, NONE, Records, States, allocate, enlarged, node_bytes

FIRST_CAPACITY = 256
UNLIMITED_DEPTH = 2**31 - 1


@dataclass(frozen=True, slots=True, kw_only=True)
class GraphSettings:
    """The settings of a graph search."""

    discount: float
    """That of an edge which certainly continues the episode."""
    depth_weight: float = 1.0
    """Nodes are ranked by their path's return plus their value, with `discount ** depth_weight`.

    At 1 this is A*. Lower weights are greedier: they find longer paths, in fewer simulations.
    """
    can_wait: bool = False
    """Whether waiting forever is worth 0, so that only ends with a higher return count."""
    min_width: int = 1
    """Edges that a graph selects at once from the start. More suit a batch of few graphs."""
    max_bytes: int = 2**27
    """Limit on the memory of a graph. A full graph is not expanded further."""

    def __post_init__(self) -> None:
        for name in ("discount", "depth_weight"):
            if not 0.0 < getattr(self, name) <= 1.0:
                raise ValueError(f"{name} is {getattr(self, name)}; it must be in (0, 1]")
        if self.min_width < 1:
            raise ValueError(f"min_width is {self.min_width}; it must be at least 1")


class Path(NamedTuple):
    """Moves from the root, which visit no state twice."""

    states: States
    """`[T, W]` before each move."""
    actions: IntArray
    """`[T]`."""
    values: FloatArray
    """`[T]` the return from each state on, including the value of the state that is reached."""
    ends: bool
    """Whether the last move ends the episode."""


class Graph:
    """The states that searches have reached, and the edges between them.

    Args:
        state: `[W]` the first root. Two states are equal if all their words are.
        legal: `[A]` its legal actions.
    """

    def __init__(self, settings: GraphSettings, state: States, legal: BoolArray) -> None:
        self.settings = settings
        self._node_bytes = node_bytes(len(legal), len(state))
        self.max_nodes = settings.max_bytes // self._node_bytes
        if self.max_nodes < 2 * len(legal):
            least = 2 * len(legal) * self._node_bytes
            raise ValueError(f"max_bytes is {settings.max_bytes}; it must be at least {least}")
        self.arrays = allocate(min(FIRST_CAPACITY, self.max_nodes), len(legal), len(state))
        header = self.arrays.header
        header["greed"] = settings.discount ** (settings.depth_weight - 1.0)
        header["least_end"] = 0.0 if settings.can_wait else -np.inf
        self.move(None, state, legal)

    def __len__(self) -> int:
        return int(self.arrays.header["num_nodes"][0])

    @property
    def nbytes(self) -> int:
        """The memory that is allocated."""
        return len(self.arrays.nodes) * self._node_bytes

    @property
    def room(self) -> int:
        """The widest selection that still fits. Its last node may add all of its actions."""
        return int(max(self.max_nodes - len(self) - self.arrays.edges.shape[1] + 1, 0))

    @property
    def nodes(self) -> Records:
        """`[N]` records with the fields of `storage.NODE`."""
        return self.arrays.nodes[: len(self)]

    @property
    def states(self) -> States:
        """`[N, W]`."""
        return self.arrays.states[: len(self)]

    def reserve(self, count: int) -> None:
        """Makes room for `count` more nodes. Raises ValueError if they exceed `max_bytes`."""
        needed = len(self) + count
        if needed > self.max_nodes:
            raise ValueError(f"the graph is full at {self.max_nodes:,} nodes; start a new one")
        if needed > len(self.arrays.nodes):
            self.arrays = enlarged(self.arrays, min(2 * needed, self.max_nodes))

    def move(self, action: int | None, state: States, legal: BoolArray) -> None:
        """Moves the root to the state that really followed `action`, correcting any prediction.

        Args:
            action: None moves the root without an edge.
        """
        self.reserve(1)
        parent = NONE if action is None else int(self.arrays.header["root"][0])
        kernels.move_root(self.arrays, state, legal, parent, action or 0, self.settings.discount)

    def find_paths(self, max_depth: int | None) -> None:
        """Ranks the nodes that the root reaches within `max_depth` moves."""
        self.arrays.header["max_depth"] = max_depth or UNLIMITED_DEPTH
        kernels.find_paths(self.arrays)

    def best_path(self) -> Path | None:
        """Returns the last search's path to the best end or open node; None if there is none."""
        header = self.arrays.header[0]
        best = self.nodes[self.arrays.heap[0]] if header["heap_size"] else None
        is_final = best is None or header["end_priority"] >= best["priority"]
        if header["end_node"] != NONE and is_final:
            return self.path_through(header["end_node"], header["end_action"])
        if best is None or best["parent"] == NONE:
            return None
        return self.path_through(best["parent"], best["action"])

    def path_through(self, node: int, action: int) -> Path:
        """Returns the best path to a node that the last search reached, and then `action`."""
        records = self.nodes
        nodes = [node]
        actions = [action]
        while records["parent"][nodes[-1]] != NONE:
            actions.append(records["action"][nodes[-1]])
            nodes.append(records["parent"][nodes[-1]])

        edges = self.arrays.edges[nodes, actions].tolist()
        last = edges[0][0]
        value = float(records["value"][last]) if last >= 0 else 0.0
        values = []
        for _, reward, discount in edges:
            value = reward + discount * value
            values.append(value)
        return Path(
            states=self.states[nodes[::-1]],
            actions=np.array(actions[::-1], np.int32),
            values=np.array(values[::-1], np.float32),
            ends=last == END,
        )

    def qvalues(self) -> FloatArray:
        """Returns the backed-up Q-values `[N, A]`; minus infinity if illegal or at open nodes."""
        qvalues = np.full((len(self), self.arrays.edges.shape[1]), -np.inf, np.float32)
        kernels.back_up(self.arrays, np.empty(len(self), np.float32), qvalues)
        return qvalues
