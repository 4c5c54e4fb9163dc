"""Storage for a batch of search trees, allocated once and reset in place.

There are `B` rows, `N` simulations (so `N + 1` node slots) and `A` actions. Without subtree reuse,
the node expanded in simulation `i` has index `i + 1`. `mcts.layout` describes the memory layout.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import UNVISITED, BoolArray, FloatArray, IntArray
from mcts.layout import (
    ACTION,
    BLOCKS_AT,
    BLOCKS_SIZE,
    DEPTH,
    DISCOUNT,
    EDGE,
    FIRST_INT,
    GUMBEL_AT,
    HEADER,
    NUM_KEPT,
    NUM_SLOTS,
    PARENT,
    PRIOR_OFFSET,
    PRIORS_AT,
    RAW_VALUE,
    RECORD,
    REWARD,
    VALUE,
    VISITS,
    WIDTH,
    make_layout,
)

CACHE_LINE = 64


class Tree:
    """A batch of `B` trees with at most `N + 1` nodes each, over `A` actions.

    With chance nodes (at odd depths), outcomes share the action axis: `A` is the larger of the
    number of actions and the number of outcomes, and surplus entries are absent. Chance nodes
    always store probabilities, never logits.

    The properties return views or copies for export and tests. The kernels use `arrays`.
    """

    def __init__(
        self,
        *,
        batch_size: int,
        num_simulations: int,
        num_actions: int,
        dtype: npt.DTypeLike = np.float32,
        holds_logits: bool = False,
        has_chance: bool = False,
    ) -> None:
        floats = np.dtype(dtype)
        ints = np.dtype(f"i{floats.itemsize}")
        check_keys(num_actions, num_simulations, floats)
        self.num_rows = batch_size
        self.num_actions = num_actions
        self.holds_logits = holds_logits
        self.has_chance = has_chance
        num_nodes = num_simulations + 1
        layout, stride = make_layout(num_nodes, num_actions)
        memory = _zeros(batch_size * stride, floats)
        self.arrays: tuple[FloatArray, IntArray, npt.NDArray[np.int64]] = (
            memory,
            memory.view(ints),
            layout,
        )
        """Kernel arguments: the memory as floats, the same memory as integers, and the layout."""
        numbers = memory.reshape(batch_size, stride)

        def part(start: int, *shape: int) -> FloatArray:
            size = int(np.prod(shape))
            return numbers[:, start : start + size].reshape(batch_size, *shape)

        records = part(HEADER, num_nodes, RECORD)
        self.nodes: FloatArray = records[..., :FIRST_INT]
        """`[B, N + 1, 7]` floating-point fields of the nodes."""
        self.links: IntArray = records.view(ints)[..., FIRST_INT:]
        """`[B, N + 1, 9]` integer fields of the nodes; field `f` is at index `f - FIRST_INT`."""
        padded_priors = part(layout[PRIORS_AT], num_nodes, layout[WIDTH])
        self.free_priors: FloatArray = padded_priors[..., :num_actions]
        """`[B, N + 1, A]` priors (or logits) of selectable unvisited actions, else a sentinel."""
        self.fillers: FloatArray = padded_priors[..., num_actions:]
        """`[B, N + 1, W - A]` padding of `free_priors`; holds the sentinel for nodes in use."""
        self.blocks: FloatArray = part(layout[BLOCKS_AT], num_nodes, layout[BLOCKS_SIZE])
        """`[B, N + 1, ...]` blocks of children."""
        self.rows: FloatArray = part(0, HEADER)
        """`[B, 16]` row headers."""
        self.row_ints: IntArray = self.rows.view(ints)
        """`[B, 16]` row headers viewed as integers."""
        self.row_ints[:, NUM_SLOTS] = 1
        self.gumbel: FloatArray = part(layout[GUMBEL_AT], layout[WIDTH])[:, :num_actions]
        """`[B, A]` scaled Gumbel noise of the roots; zero under PUCT."""
        self.legal: BoolArray = np.zeros((batch_size, num_actions), np.bool_)
        """`[B, A]` legal actions of the roots."""

    @property
    def num_slots(self) -> IntArray:
        """`[rows]` number of allocated node slots, including the root; some may be unused."""
        return self.row_ints[: self.num_rows, NUM_SLOTS].astype(np.int32)

    @property
    def num_kept(self) -> IntArray:
        """`[rows]` number of root action visits inherited from an earlier search."""
        return self.row_ints[: self.num_rows, NUM_KEPT].astype(np.int32)

    @property
    def num_nodes(self) -> int:
        """Number of allocated node slots in the largest tree."""
        return int(self.num_slots.max())

    @property
    def num_bytes(self) -> int:
        """Total size of the arrays in bytes."""
        return self.arrays[0].nbytes + self.legal.nbytes

    @property
    def parents(self) -> IntArray:
        """`[rows, nodes]` parent of each node; -1 for the root and unused slots."""
        return self._link(PARENT)

    @property
    def actions(self) -> IntArray:
        """`[rows, nodes]` action that leads to each node; -1 for the root and unused slots."""
        return self._link(ACTION)

    @property
    def depths(self) -> IntArray:
        """`[rows, nodes]` number of edges between the root and each node."""
        return self._link(DEPTH)

    @property
    def visits(self) -> IntArray:
        """`[rows, nodes]` visit counts; 0 for unused slots."""
        return self._node(VISITS).astype(np.int32)

    @property
    def values(self) -> FloatArray:
        """`[rows, nodes]` mean value, from the perspective of the player to move at the node."""
        return self._node(VALUE)

    @property
    def raw_values(self) -> FloatArray:
        """`[rows, nodes]` network value, from the perspective of the player to move."""
        return self._node(RAW_VALUE)

    @property
    def rewards(self) -> FloatArray:
        """`[rows, nodes]` reward of the incoming edge, for the player who moved."""
        return self._node(REWARD)

    @property
    def discounts(self) -> FloatArray:
        """`[rows, nodes]` signed discount of the edge that leads to the node."""
        return self._node(DISCOUNT)

    @property
    def child_index(self) -> IntArray:
        """`[rows, nodes, A]` node that each action leads to; -1 if none."""
        nodes = np.broadcast_to(np.arange(self.num_nodes), (self.num_rows, self.num_nodes))
        return self._from_children(nodes, np.full(self._free.shape, UNVISITED, np.int32))

    @property
    def child_visits(self) -> IntArray:
        """`[rows, nodes, A]` visits of each action."""
        return self._from_children(self._node(VISITS), np.zeros_like(self._free)).astype(np.int32)

    @property
    def child_q(self) -> FloatArray:
        """`[rows, nodes, A]` `reward + discount * value` of each action; 0 where unvisited."""
        return self._from_children(self._edge(0), np.zeros_like(self._free))

    @property
    def edge_q(self) -> FloatArray:
        """`[rows, nodes]` the entry of `child_q` for the edge that leads to each node."""
        return self._edge(0)

    @property
    def edge_priors(self) -> FloatArray:
        """`[rows, nodes]` the entry of `priors` for the edge that leads to each node."""
        edges = self._edge(PRIOR_OFFSET)
        if self.holds_logits:
            parents = self.parents
            rows, nodes = np.nonzero(parents >= 0)
            edges[rows, nodes] = self.priors[rows, parents[rows, nodes], self.actions[rows, nodes]]
        return edges

    @property
    def priors(self) -> FloatArray:
        """`[rows, nodes, A]` prior probabilities, including root noise.

        Illegal actions and unused slots have prior 0.
        """
        field = self._from_children(self._edge(PRIOR_OFFSET), self._free.copy())
        if self.holds_logits:
            weights = np.exp(field - field.max(axis=-1, keepdims=True))
            softmax = weights / weights.sum(axis=-1, keepdims=True)
            # Chance nodes (odd depths) always store probabilities.
            is_chance = self.has_chance & (self.depths % 2 == 1)
            field = np.where(is_chance[..., None], field, softmax)
        return np.where(self._node(VISITS)[..., None] > 0, np.maximum(field, 0), 0)

    @property
    def _free(self) -> FloatArray:
        return self.free_priors[: self.num_rows, : self.num_nodes]

    def _node(self, field: int) -> FloatArray:
        return self._masked(self.nodes, field, 0)

    def _link(self, field: int) -> IntArray:
        links = self._masked(
            self.links, field - FIRST_INT, UNVISITED if field in (PARENT, ACTION) else 0
        )
        return links.astype(np.int32, copy=False)

    def _edge(self, offset: int) -> FloatArray:
        """Return a field of each node's incoming edge, `[rows, nodes]`, or 0 if it has none.

        `offset` is relative to the edge's Q-value in the parent's block.
        """
        parents, edges = self.parents, self._link(EDGE)
        rows, nodes = np.nonzero(parents >= 0)
        numbers = np.zeros(parents.shape, self.blocks.dtype)
        numbers[rows, nodes] = self.blocks[rows, parents[rows, nodes], edges[rows, nodes] + offset]
        return numbers

    def _masked(self, records: npt.NDArray[Any], field: int, otherwise: int) -> npt.NDArray[Any]:
        """Return one field of all nodes, masking stale slots left by an earlier search."""
        num_slots, num_nodes = self.num_slots, self.num_nodes
        array = records[: self.num_rows, :num_nodes, field]
        if (num_slots == num_nodes).all():
            return array
        return np.where(
            np.arange(num_nodes) < num_slots[:, None], array, array.dtype.type(otherwise)
        )

    def _from_children(self, values: npt.NDArray[Any], into: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Scatter per-node `values` into `into` `[rows, nodes, A]` at each (parent, action)."""
        parents, actions = self.parents, self.actions
        rows, nodes = np.nonzero(parents >= 0)
        into[rows, parents[rows, nodes], actions[rows, nodes]] = values[rows, nodes]
        return into


def narrowest_dtype(num_actions: int) -> np.dtype[Any]:
    """Return float32 if its keys can hold the actions (see `check_keys`), otherwise float64."""
    return np.dtype(np.float32 if num_actions <= 1 << 15 else np.float64)


def check_keys(num_actions: int, num_simulations: int, dtype: np.dtype[Any]) -> None:
    """Raise ValueError if an action and a node index do not fit in a key as wide as `dtype`."""
    bits = 4 * dtype.itemsize
    if num_actions > 1 << (bits - 1) or num_simulations >= 1 << bits:
        raise ValueError(
            f"num_actions={num_actions}, num_simulations={num_simulations}: a {dtype} search "
            f"supports up to {1 << (bits - 1)} actions and {(1 << bits) - 1} simulations; dtype "
            "float64 supports more"
        )


def _zeros(size: int, dtype: np.dtype[Any]) -> npt.NDArray[Any]:
    """Allocate a zeroed array aligned to a cache line."""
    buffer = np.zeros(size * dtype.itemsize + CACHE_LINE, np.uint8)
    start = -buffer.ctypes.data % CACHE_LINE
    return buffer[start : start + size * dtype.itemsize].view(dtype)
