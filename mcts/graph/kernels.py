"""The compiled steps of the graph search.

Shapes: `n` edges, `N` nodes, `A` actions, `W` words of a state.
"""

import numpy as np

from mcts.base import BoolArray, FloatArray, IntArray
from mcts.graph.storage import (
    END,
    ILLEGAL,
    NONE,
    UNTRIED,
    Arrays,
    States,
    dequeue,
    enqueue,
    find_or_add,
)
from mcts.jit import compiled, inlined, kernel

MAX_VISITS = 16
"""Per node, when paths are improved. Loops with rewards could otherwise take exponential time."""
MAX_SWEEPS = 256
TOLERANCE = 1e-4
"""Value iteration ends when no value changes by more than this fraction of the stake."""


@kernel
def move_root(
    graph: Arrays, state: States, legal: BoolArray, parent: int, action: int, discount: float
) -> None:
    """Makes a real state the root, and corrects its actions and the edge that led to it."""
    root = find_or_add(graph, state, 0.0, legal)
    graph.header[0].root = root
    graph.nodes[root].is_open = False
    for each in range(len(legal)):
        edge = graph.edges[root, each]
        if not legal[each]:
            edge.child = ILLEGAL
        elif edge.child in (ILLEGAL, UNTRIED):
            edge.child = UNTRIED
            graph.nodes[root].is_open = True

    if parent != NONE and graph.edges[parent, action].child != root:
        edge = graph.edges[parent, action]
        edge.child = root
        edge.reward = min(edge.reward, 0.0)  # it was predicted for another outcome
        edge.discount = discount


@compiled()
def find_paths(graph: Arrays) -> None:
    """Recomputes the best paths from the root, and the heap."""
    header = graph.header[0]
    header.heap_size = 0
    header.end_node = NONE
    header.end_priority = header.least_end
    for node in range(header.num_nodes):
        graph.nodes[node].depth = NONE
        graph.nodes[node].heap_index = NONE

    root = graph.nodes[header.root]
    root.parent = NONE
    root.depth = 0
    root.earned = 0.0
    root.discount = 1.0
    root.priority = np.inf
    if root.is_open:
        enqueue(graph, header.root)
    _propagate(graph, header.root)


@kernel
def select(graph: Arrays, width: int, parents: IntArray, actions: IntArray) -> int:
    """Writes the untried edges of the best nodes, until there are `width`; returns their number."""
    header = graph.header[0]
    count = 0
    while count < width and header.heap_size > 0:
        if header.end_node != NONE and header.end_priority >= graph.nodes[graph.heap[0]].priority:
            break
        node = dequeue(graph)
        graph.nodes[node].is_open = False
        for action in range(graph.edges.shape[1]):
            if graph.edges[node, action].child == UNTRIED:
                parents[count] = node
                actions[count] = action
                count += 1
    return count


@compiled()
def update(
    graph: Arrays,
    parents: IntArray,
    actions: IntArray,
    states: States,
    rewards: FloatArray,
    discounts: FloatArray,
    values: FloatArray,
    legal: BoolArray,
) -> None:
    """Adds `n` evaluated edges, and the states that are new."""
    header = graph.header[0]
    for index in range(len(parents)):
        edge = graph.edges[parents[index], actions[index]]
        edge.reward = rewards[index]
        edge.discount = discounts[index]
        if edge.discount == 0.0:
            edge.child = END
            header.stake = max(header.stake, abs(edge.reward))
        else:
            edge.child = find_or_add(graph, states[index], values[index], legal[index])
            header.stake = max(header.stake, abs(values[index]))
        if _relax(graph, parents[index], actions[index]) and not graph.nodes[edge.child].is_open:
            _propagate(graph, edge.child)


@compiled()
def _propagate(graph: Arrays, start: int) -> None:
    """Passes a better path on to the descendants of `start`, as Bellman-Ford does."""
    queue = [start]
    for node in queue:
        if len(queue) > MAX_VISITS * graph.header[0].num_nodes:
            break
        for action in range(graph.edges.shape[1]):
            if _relax(graph, node, action):
                queue.append(graph.edges[node, action].child)


@kernel
def _relax(graph: Arrays, node: int, action: int) -> bool:
    """Extends the path of a node by an edge. Returns whether that is its child's best path."""
    header = graph.header[0]
    parent = graph.nodes[node]
    edge = graph.edges[node, action]
    if parent.depth >= header.max_depth:
        return False
    earned = parent.earned + parent.discount * edge.reward
    if edge.child == END and earned > header.end_priority:
        header.end_node = node
        header.end_action = action
        header.end_priority = earned
    if edge.child < 0:
        return False

    child = graph.nodes[edge.child]
    discount = parent.discount * edge.discount * header.greed
    if child.depth != NONE:
        # With the child's own value, which may be near 0, errors of rewards would favour detours.
        gain = earned - child.earned + (discount - child.discount) * header.stake
        if gain <= TOLERANCE * header.stake * discount or _is_on_path(graph, edge.child, node):
            return False
    child.parent = node
    child.action = action
    child.depth = parent.depth + 1
    child.earned = earned
    child.discount = discount
    child.priority = earned + discount * child.value
    if child.heap_index != NONE or (child.is_open and child.depth < header.max_depth):
        enqueue(graph, edge.child)
    return True


@inlined
def _is_on_path(graph: Arrays, node: int, last: int) -> bool:
    while last != NONE:
        if last == node:
            return True
        last = graph.nodes[last].parent
    return False


@kernel
def back_up(graph: Arrays, values: FloatArray, qvalues: FloatArray) -> None:
    """Runs value iteration. Open nodes are the leaves, and get no Q-values `[N, A]`."""
    for node in range(len(values)):
        values[node] = graph.nodes[node].value if graph.nodes[node].is_open else 0.0
    for _ in range(MAX_SWEEPS):
        change = 0.0
        for node in range(len(values) - 1, -1, -1):  # children are mostly newer than their parents
            if graph.nodes[node].is_open:
                continue
            best = -np.inf
            for action in range(qvalues.shape[1]):
                edge = graph.edges[node, action]
                if edge.child != ILLEGAL:
                    following = 0.0 if edge.child == END else values[edge.child]
                    qvalues[node, action] = edge.reward + edge.discount * following
                    best = max(best, qvalues[node, action])
            change = max(change, abs(best - values[node]))
            values[node] = best
        if change <= TOLERANCE * graph.header[0].stake:
            break
