"""A copy of one search tree that outlives the search's buffers.

`N` is the number of nodes.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from mcts.base import ROOT_INDEX, BoolArray, FloatArray, IntArray
from mcts.recorded_tree import AnyTree
from muzero.envs.actions import ActionArray
from muzero.envs.numbering import Numbering
from muzero.metrics.formatting import format_score


@dataclass(frozen=True, slots=True)
class SavedTree:
    """A search tree in which edge `n` leads to node `n`.

    The root and unused slots have the parent -1.
    """

    parent: IntArray
    """`[N]` parent node."""
    action: IntArray
    """`[N]` action or chance outcome of the edge."""
    is_outcome: BoolArray
    """`[N]` whether the edge is a chance outcome."""
    visits: IntArray
    """`[N]` visits of the node."""
    value: FloatArray
    """`[N]` mean value, from the perspective of the player to move at the node."""
    network_value: FloatArray
    """`[N]` network value, from the perspective of the player to move at the node."""
    reward: FloatArray
    """`[N]` predicted reward of the edge, from the perspective of the player who moved."""
    discount: FloatArray
    """`[N]` signed discount of the edge."""
    prior: FloatArray
    """`[N]` prior probability of the edge."""
    q: FloatArray
    """`[N]` `reward + discount * value` of the edge."""
    rows: ActionArray | None = None
    """`[N, D]` continuous or multi-discrete actions of the edges, in the trainer's format.

    If set, `action` is an index into the actions sampled at the parent node.
    """
    names: dict[int, Any] = field(default_factory=dict)
    """Action of each non-chance edge in the environment's own format; empty if not provided."""

    @classmethod
    def of(
        cls,
        tree: AnyTree,
        row: int = 0,
        *,
        first_action: int = 0,
        unit: float = 1.0,
        rows: ActionArray | None = None,
        named: Callable[[ActionArray], Any] | None = None,
    ) -> "SavedTree":
        """Copy one tree of a batch, converting it to the environment's actions and units.

        Args:
            tree: The batch of trees.
            row: Index of the tree to copy.
            first_action: The environment's number for the search's action 0.
            unit: Factor that converts the search's rewards to the environment's.
            rows: Value of the `rows` field.
            named: Converts the trainer's actions `[n]` or `[n, D]` to the environment's format, for
                `names`.
        """
        parent, action = tree.parents[row].copy(), tree.actions[row].copy()
        # With chance nodes, actions and outcomes alternate, starting with actions at the root.
        is_outcome = (parent >= 0) & tree.has_chance & (tree.depths[row] % 2 == 0)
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
            prior=tree.edge_priors[row],
            q=tree.edge_q[row] * unit,
            rows=rows,
            names=names,
        )

    @classmethod
    def of_line(cls, actions: IntArray, names: Any, q: FloatArray, discount: float) -> "SavedTree":
        """Return the tree of a plan with these Q-values. Its last reward includes later ones."""
        size = len(actions) + 1
        value = np.append(q, np.float32(0.0))
        return cls(
            parent=np.arange(-1, size - 1, dtype=np.int32),
            action=np.insert(actions, 0, -1),
            is_outcome=np.zeros(size, np.bool_),
            visits=np.arange(size, 0, -1, dtype=np.int32),
            value=value,
            network_value=np.full(size, np.nan, np.float32),
            reward=np.insert(q - discount * value[1:], 0, 0.0),
            discount=np.full(size, discount, np.float32),
            prior=np.ones(size, np.float32),
            q=np.insert(q, 0, 0.0),
            names=dict(enumerate(names, 1)),
        )

    def renumbered(self, numbering: Numbering, player: int) -> "SavedTree":
        """Return the tree with the game's action numbers, given the player to move at the root.

        Below the root, the player to move changes at each edge with a negative discount.
        """
        if numbering.mirror is None:
            return self
        (moves,) = np.nonzero((self.parent >= 0) & ~self.is_outcome)
        players, above = np.full(len(moves), player), self.parent[moves]
        while (below_root := above != ROOT_INDEX).any():
            players ^= below_root & (self.discount[above] < 0)
            above = np.where(below_root, self.parent[above], ROOT_INDEX)
        action = self.action.copy()
        action[moves] = numbering.actions(action[moves], players)
        return replace(self, action=action, names={node: int(action[node]) for node in self.names})

    def move(self, node: int) -> Any:
        """Return the action that leads to a node, as an integer or a vector."""
        return int(self.action[node]) if self.rows is None else self.rows[node]

    def children(self, node: int) -> list[int]:
        """Return the children of `node`, most visited first; ties go to the higher Q-value."""
        (nodes,) = np.nonzero(self.parent == node)
        order = np.lexsort((self.action[nodes], -self.q[nodes], -self.visits[nodes]))
        return [int(child) for child in nodes[order]]

    def path(self, node: int) -> list[int]:
        """Return the path from the root (excluded) to `node`; empty for the root itself."""
        nodes: list[int] = []
        while node != ROOT_INDEX:
            nodes.insert(0, node)
            node = int(self.parent[node])
        return nodes

    def line(self, node: int, most: int) -> list[int]:
        """Return `node` and its most visited continuation, up to `most` nodes in total."""
        nodes = [node]
        while len(nodes) < most and (below := self.children(nodes[-1])):
            nodes.append(below[0])
        return nodes

    def outline(self, depth: int = 3, width: int = 5) -> str:
        """Format the tree down to `depth`, showing each node's `width` most visited children."""
        lines = [
            f"root  visits {self.visits[ROOT_INDEX]}  "
            f"value {_format_value(self.value[ROOT_INDEX])}",
        ]

        def add(node: int, level: int) -> None:
            children = self.children(node) if level <= depth else []
            for child in children[:width]:
                kind = "outcome " if self.is_outcome[child] else ""
                action = _format_action(self.names.get(child, self.move(child)))
                lines.append(
                    f"{'  ' * level}{kind}{action}  visits {self.visits[child]}  "
                    f"q {_format_value(self.q[child])}  prior {self.prior[child]:.3f}"
                )
                add(child, level + 1)
            if len(children) > width:
                lines.append(f"{'  ' * level}and {len(children) - width} more")

        add(ROOT_INDEX, 1)
        return "\n".join(lines)

    __str__ = outline


def _format_value(value: float) -> str:
    return format_score(value, decimals=3, sign="+")


def _format_action(action: Any) -> str:
    """Format an action from any action space on one line, with three decimals."""
    if isinstance(action, dict):
        return (
            "{"
            + ", ".join(f"{name}: {_format_action(part)}" for name, part in action.items())
            + "}"
        )
    if isinstance(action, tuple):
        return "(" + ", ".join(map(_format_action, action)) + ")"
    if np.ndim(action) > 0:
        return "[" + " ".join(map(_format_action, action)) + "]"
    return f"{action:.3f}" if isinstance(action, float | np.floating) else str(action)
