"""An expectimax tree in which every expanded position has a value for each of its moves.

Shapes: `m` moves of one position.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import accumulate, pairwise
from typing import Any, NamedTuple

import numpy as np

from mcts.base import FloatArray
from mcts.recorded_tree import RecordedTree
from muzero.inference.expanders import Position, Results

RECORDED_FRACTION = 1 / 64
"""A recorded tree lists the moves of a position that got this fraction of the expansions. Listing
all those of a long search would take about as long as the search."""


class Leaf(NamedTuple):
    """A result of a move that has only the network's value."""

    node: "Node"
    move: int
    result: int
    """Its index in the move's `Results`."""
    position: Position


class Node:
    """An expanded position. Its value is that of its best move.

    Args:
        outcomes: For each move, the results of a whole batch and the indices of its own. The
            search writes better estimates into their `value`.
        qvalues: `[m]` for the player to move.
    """

    def __init__(
        self, actions: list[int], outcomes: list[tuple[Results, range]], qvalues: FloatArray
    ) -> None:
        self.actions = actions
        self.qvalues = qvalues
        self.expansions = np.zeros(len(actions), np.int32)
        """`[m]` positions that have been expanded below each move."""
        self.depth_sum = 1
        """The depths, in moves, that its own expansion and those below it have reached."""
        self._outcomes = outcomes
        self._merged: dict[int, dict[Hashable, int]] = {}
        self._children: dict[tuple[int, int], tuple[Node, float]] = {}
        """By move and result, with the network's value."""
        self._above: Leaf | None = None

    @classmethod
    def of_batch(cls, actions: Sequence[list[int]], results: Results) -> list["Node"]:
        """Returns the nodes of the positions whose `actions` have led to `results`."""
        qvalues = results.qvalues()
        bounds = np.searchsorted(results.move, np.arange(len(qvalues) + 1)).tolist()
        outcomes = [(results, range(*pair)) for pair in pairwise(bounds)]
        ends = pairwise(accumulate(map(len, actions), initial=0))
        return [
            cls(own, outcomes[first:last], qvalues[first:last])
            for own, (first, last) in zip(actions, ends, strict=True)
        ]

    def replace(self, move: int, other: "Node") -> None:
        """Gives a move that has not been deepened the results of the only move of `other`."""
        (self.qvalues[move],) = other.qvalues
        (self._outcomes[move],) = other._outcomes
        self._merged.pop(move, None)

    def appearance(self, move: int) -> Hashable:
        """Returns something that is equal for moves with the same results."""
        weight = self._outcomes[move][0].weight
        return tuple((seen, weight[result]) for seen, result in self._distinct(move).items())

    def _distinct(self, move: int) -> dict[Hashable, int]:
        """Returns a move's results by appearance. The first of equal ones takes their weight."""
        if move not in self._merged:
            results, own = self._outcomes[move]
            found = self._merged[move] = {}
            for result in own:
                if (first := found.setdefault(results.appearance(result), result)) != result:
                    results.weight[first] += results.weight[result]
                    results.weight[result] = 0.0
        return self._merged[move]

    def leaves(self, move: int, max_depth: float) -> Iterator[Leaf]:
        """Yields the leaves that decide the value of a move, if both players play their best.

        Args:
            max_depth: No leaf is yielded whose moves would end further from this node.
        """
        if max_depth < 2:
            return
        results = self._outcomes[move][0]
        for result in self._distinct(move).values():
            if (move, result) in self._children:
                child = self._children[move, result][0]
                yield from child.leaves(int(child.qvalues.argmax()), max_depth - 1)
            elif (position := results.following(result)) is not None:
                yield Leaf(self, move, result, position)

    def attach(self, leaf: Leaf) -> None:
        """Takes the place of a leaf, and updates the values above it."""
        self._above = leaf
        network_value = leaf.node._outcomes[leaf.move][0].value[leaf.result]
        leaf.node._children[leaf.move, leaf.result] = self, float(network_value)
        node, depth = self, 1
        while node._above is not None:
            parent, move, result, _ = node._above
            results, own = parent._outcomes[move]
            results.value[result] = node.qvalues.max()
            parent.qvalues[move] = results.qvalue(slice(own.start, own.stop))
            parent.expansions[move] += 1
            depth += 1
            parent.depth_sum += depth
            node = parent

    def recorded(self, value: float, network_value: float, priors: FloatArray) -> RecordedTree:
        """Returns the tree below this root, whose moves have the probabilities `priors` `[m]`.

        A move with several results is a leaf there, with their mean value for the mover.
        """
        visits = 1 + len(self.actions) + int(self.expansions.sum())
        rows: list[tuple[Any, ...]] = [(-1, -1, 0, visits, value, network_value, 0, 0, 0, 0)]
        self._record(rows, 0, priors, RECORDED_FRACTION * self.expansions.sum())
        columns = [np.array([column]) for column in zip(*rows, strict=True)]
        links = (column.astype(np.int32) for column in columns[:4])
        numbers = (column.astype(np.float32) for column in columns[4:])
        return RecordedTree(*links, *numbers)  # type: ignore[arg-type]

    def _record(
        self, rows: list[tuple[Any, ...]], index: int, priors: FloatArray, min_expansions: float
    ) -> None:
        depth = rows[index][2] + 1
        for move, action in enumerate(self.actions):
            results, own = self._outcomes[move]
            qvalue = self.qvalues[move]
            child, figures = None, (qvalue, qvalue, 0.0, 1.0)
            if len(own) == 1:
                value = results.value[own[0]]
                child, network_value = self._children.get((move, own[0]), (None, value))
                figures = value, network_value, results.reward[own[0]], results.discount[own[0]]
            visits = 1 + self.expansions[move]
            rows.append((index, action, depth, visits, *figures, priors[move], qvalue))
            if child is not None and self.expansions[move] >= min_expansions:
                count = len(child.actions)  # the policy is not computed below the root
                child._record(rows, len(rows) - 1, np.full(count, 1.0 / count), min_expansions)
