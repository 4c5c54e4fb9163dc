"""A search's tree, copied out of the search's own arrays.

Letters: `N` nodes.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from mcts.base import ROOT_INDEX, BoolArray, FloatArray, IntArray
from mcts.tree import Tree
from muzero.envs.actions import ActionArray


@dataclass(frozen=True, slots=True)
class SavedTree:
    """A searched tree. Edge `n` leads to node `n`; slots that stayed unused have the parent -1, as the root has."""

    parent: IntArray
    """`[N]` node above."""
    action: IntArray
    """`[N]` action of the edge, or outcome of chance."""
    is_outcome: BoolArray
    """`[N]` whether it is an outcome."""
    visits: IntArray
    """`[N]` visits of the node."""
    value: FloatArray
    """`[N]` mean value, seen by the node's player to move."""
    network_value: FloatArray
    """`[N]` the network's value, seen by the node's player to move."""
    reward: FloatArray
    """`[N]` predicted reward of the edge, seen by who moved."""
    discount: FloatArray
    """`[N]` signed discount of the edge."""
    prior: FloatArray
    """`[N]` prior probability of the edge."""
    q: FloatArray
    """`[N]` `reward + discount * value` of the edge."""
    rows: ActionArray | None = None
    """`[N, D]` actions of the edges where they are rows of numbers, as the trainer has them; `action` then counts those that were
    sampled at the node above."""
    names: dict[int, Any] = field(default_factory=dict)
    """The environment's own action of each edge that is no outcome; empty where nobody has told them."""

    @classmethod
    def of(
        cls,
        tree: Tree,
        row: int = 0,
        *,
        first_action: int = 0,
        unit: float = 1.0,
        rows: ActionArray | None = None,
        named: Callable[[ActionArray], Any] | None = None,
    ) -> "SavedTree":
        """A copy of row `row`, in the words of an environment.

        Args:
            first_action: What it calls the search's action 0.
            unit: Its reward for each 1 of the search's.
            rows: See the field.
            named: Turns the trainer's actions `[n]` or `[n, D]` into the environment's own, for `names`.
        """
        parent, action = tree.parents[row].copy(), tree.actions[row].copy()
        (edges,) = np.nonzero(parent >= 0)
        # With chance nodes actions and outcomes take turns, the root's edges being actions.
        is_outcome = (parent >= 0) & tree.has_chance & (tree.depths[row] % 2 == 0)
        prior, q = np.zeros((2, len(parent)), tree.values.dtype)
        prior[edges] = tree.priors[row][parent[edges], action[edges]]
        q[edges] = tree.child_q[row][parent[edges], action[edges]]
        moves = np.flatnonzero((parent >= 0) & ~is_outcome)
        names: dict[int, Any] = {}
        if named is not None and len(moves):
            names = dict(
                zip(moves.tolist(), named((action if rows is None else rows)[moves]), strict=True)
            )
        return cls(
            parent=parent,
            action=np.where((parent >= 0) & ~is_outcome, action + np.int32(first_action), action),
            is_outcome=is_outcome,
            visits=tree.visits[row].copy(),
            value=tree.values[row] * unit,
            network_value=tree.raw_values[row] * unit,
            reward=tree.rewards[row] * unit,
            discount=tree.discounts[row].copy(),
            prior=prior,
            q=q * unit,
            rows=rows,
            names=names,
        )

    def move(self, node: int) -> Any:
        """The action that led to a node: its number, or its row of numbers."""
        return int(self.action[node]) if self.rows is None else self.rows[node]

    def children(self, node: int) -> list[int]:
        """Nodes below `node`, the most visited first, of equals the higher q."""
        (nodes,) = np.nonzero(self.parent == node)
        order = np.lexsort((self.action[nodes], -self.q[nodes], -self.visits[nodes]))
        return [int(child) for child in nodes[order]]

    def path(self, node: int) -> list[int]:
        """Nodes from below the root down to `node`; empty for the root."""
        nodes: list[int] = []
        while node != ROOT_INDEX:
            nodes.insert(0, node)
            node = int(self.parent[node])
        return nodes

    def line(self, node: int, most: int) -> list[int]:
        """`node` and what follows it by the most visited children, at most `most` nodes."""
        nodes = [node]
        while len(nodes) < most and (below := self.children(nodes[-1])):
            nodes.append(below[0])
        return nodes

    def outline(self, depth: int = 3, width: int = 5) -> str:
        """The nodes down to `depth`, one a line, the `width` most visited of each."""
        lines = [
            f"root  visits {self.visits[ROOT_INDEX]}  value {self.value[ROOT_INDEX]:+.3f}",
        ]

        def add(node: int, level: int) -> None:
            children = self.children(node) if level <= depth else []
            for child in children[:width]:
                kind = "outcome " if self.is_outcome[child] else ""
                action = _in_a_line(self.names.get(child, self.move(child)))
                lines.append(
                    f"{'  ' * level}{kind}{action}  visits {self.visits[child]}  "
                    f"q {self.q[child]:+.3f}  prior {self.prior[child]:.3f}"
                )
                add(child, level + 1)
            if len(children) > width:
                lines.append(f"{'  ' * level}and {len(children) - width} more")

        add(ROOT_INDEX, 1)
        return "\n".join(lines)

    __str__ = outline


def _in_a_line(action: Any) -> str:
    """An action of any space, with three decimals."""
    if isinstance(action, dict):
        return "{" + ", ".join(f"{name}: {_in_a_line(part)}" for name, part in action.items()) + "}"
    if isinstance(action, tuple):
        return "(" + ", ".join(map(_in_a_line, action)) + ")"
    if np.ndim(action) > 0:
        return "[" + " ".join(map(_in_a_line, action)) + "]"
    return f"{action:.3f}" if isinstance(action, float | np.floating) else str(action)
