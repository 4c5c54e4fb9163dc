"""The arrays of one graph, with its hash table of states and its priority queue.

Shapes: `N` nodes, `A` actions, `W` words of a state.
"""

from functools import cache
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts.jit import inlined, kernel

Records = npt.NDArray[Any]
States = npt.NDArray[np.uint64]

NONE = -1
UNTRIED = -2
ILLEGAL = -3
END = -4
"""These three stand in place of an edge's child."""

NODE = np.dtype(
    [
        ("value", np.float32),  # the model's estimate
        ("is_open", np.bool_),  # whether it has an untried edge
        # The best known path from the root. Its depth is NONE if there is no path.
        ("parent", np.int32),
        ("action", np.int32),
        ("depth", np.int32),
        ("earned", np.float32),
        ("discount", np.float32),
        ("priority", np.float32),
        ("heap_index", np.int32),
    ],
    align=True,
)
EDGE = np.dtype([("child", np.int32), ("reward", np.float32), ("discount", np.float32)])
HEADER = np.dtype(
    [
        ("num_nodes", np.int32),
        ("heap_size", np.int32),
        ("root", np.int32),
        ("max_depth", np.int32),
        # The best path that ends the episode.
        ("end_node", np.int32),
        ("end_action", np.int32),
        ("end_priority", np.float32),
        ("least_end", np.float32),  # what such a path must exceed
        ("greed", np.float32),  # multiplies each discount along a path
        ("stake", np.float32),  # the largest value or final reward so far
    ]
)
_MULTIPLIER = np.uint64(0x9E3779B97F4A7C15)


class Arrays(NamedTuple):
    """A graph with room for `N` nodes."""

    header: Records
    """`[1]`."""
    nodes: Records
    edges: Records
    """`[N, A]`."""
    states: States
    """`[N, W]`."""
    heap: npt.NDArray[np.int32]
    """`[N]` the open nodes that the root can reach, as a binary max-heap."""
    table: npt.NDArray[np.int32]
    """`[2 N]` nodes by the hash of their state, with linear probing."""


def allocate(capacity: int, num_actions: int, num_words: int) -> Arrays:
    """Returns an empty graph."""
    return Arrays(
        header=np.zeros(1, HEADER),
        nodes=np.zeros(capacity, NODE),
        edges=np.zeros((capacity, num_actions), EDGE),
        states=np.zeros((capacity, num_words), np.uint64),
        heap=np.zeros(capacity, np.int32),
        table=np.full(2 * capacity, NONE, np.int32),
    )


@cache
def node_bytes(num_actions: int, num_words: int) -> int:
    """Returns the memory that each node takes."""
    return sum(array.nbytes for array in allocate(1, num_actions, num_words)[1:])


def enlarged(graph: Arrays, capacity: int) -> Arrays:
    """Returns a copy with room for `capacity` nodes."""
    larger = allocate(capacity, graph.edges.shape[1], graph.states.shape[1])
    for name in ("header", "nodes", "edges", "states", "heap"):
        old = getattr(graph, name)
        getattr(larger, name)[: len(old)] = old
    _fill_table(larger)
    return larger


@kernel
def _fill_table(graph: Arrays) -> None:
    for node in range(graph.header[0].num_nodes):
        graph.table[_table_index(graph, graph.states[node])] = node


@inlined
def _table_index(graph: Arrays, state: States) -> int:
    """Returns where the table has the state, or else where it belongs."""
    digest = np.uint64(0)
    for word in state:
        digest = (digest ^ word) * _MULTIPLIER
        digest ^= digest >> np.uint64(32)
    index = int(np.int64(digest % np.uint64(len(graph.table))))
    while graph.table[index] != NONE:
        is_equal = True
        for column in range(len(state)):
            is_equal &= graph.states[graph.table[index], column] == state[column]
        if is_equal:
            break
        index = (index + 1) % len(graph.table)
    return index


@inlined
def find_or_add(graph: Arrays, state: States, value: float, legal: npt.NDArray[np.bool_]) -> int:
    """Returns the node of a state. A new one gets `value` and the `legal` actions `[A]`."""
    index = _table_index(graph, state)
    if graph.table[index] == NONE:
        node = graph.header[0].num_nodes
        graph.header[0].num_nodes += 1
        graph.table[index] = node
        for column in range(len(state)):
            graph.states[node, column] = state[column]
        for action in range(len(legal)):
            graph.edges[node, action].child = UNTRIED if legal[action] else ILLEGAL
        record = graph.nodes[node]
        record.value = value
        record.is_open = True
        record.depth = NONE
        record.heap_index = NONE
    return int(graph.table[index])


@inlined
def enqueue(graph: Arrays, node: int) -> None:
    """Adds a node to the heap, or moves it after its priority has changed."""
    index = graph.nodes[node].heap_index
    if index == NONE:
        index = graph.header[0].heap_size
        graph.header[0].heap_size += 1
    while index > 0 and _precedes(graph, node, graph.heap[(index - 1) // 2]):
        _place(graph, graph.heap[(index - 1) // 2], index)
        index = (index - 1) // 2
    _sift_down(graph, node, index)


@inlined
def dequeue(graph: Arrays) -> int:
    """Removes and returns the node with the highest priority."""
    node = graph.heap[0]
    graph.header[0].heap_size -= 1
    _sift_down(graph, graph.heap[graph.header[0].heap_size], 0)
    graph.nodes[node].heap_index = NONE
    return int(node)


@inlined
def _sift_down(graph: Arrays, node: int, index: int) -> None:
    size = graph.header[0].heap_size
    while 2 * index + 1 < size:
        below = 2 * index + 1
        if below + 1 < size and _precedes(graph, graph.heap[below + 1], graph.heap[below]):
            below += 1
        if not _precedes(graph, graph.heap[below], node):
            break
        _place(graph, graph.heap[below], index)
        index = below
    _place(graph, node, index)


@inlined
def _precedes(graph: Arrays, first: int, second: int) -> bool:
    """Older nodes win ties, so that a search without guidance is breadth-first."""
    difference = graph.nodes[first].priority - graph.nodes[second].priority
    return bool(difference > 0.0 or (difference == 0.0 and first < second))


@inlined
def _place(graph: Arrays, node: int, index: int) -> None:
    graph.heap[index] = node
    graph.nodes[node].heap_index = index
