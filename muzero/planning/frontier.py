"""Leads self-play along known moves to the states that it has not explored, as Go-Explore does.

In a puzzle such as the Tower of Hanoi, every local pattern appears early, and the goal is only
another arrangement of them. The paths here consist of real moves, so they need no simulations and
do not depend on the model.

Shapes: `n` moves, `N` remembered states, `A` actions.
"""

from collections import deque
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray
from muzero.planning.planner import Move

UNTRIED = -1
CLOSED = -2
"""An action that is illegal, or that ended the episode."""
MAX_EDGES = 2**18
"""A task with more is too large to cover state by state, and further states are not remembered."""


class Frontier:
    """The graph of the real moves, whose states are identified by `state_key`."""

    def __init__(self) -> None:
        self._children: dict[int, list[int]] = {}

    def __contains__(self, key: int) -> bool:
        return key in self._children

    def add_states(self, keys: Sequence[int], legal: BoolArray) -> None:
        """Adds those of `n` states that are new."""
        for key, mask in zip(keys, legal, strict=True):
            if key not in self._children and len(self._children) * len(mask) < MAX_EDGES:
                self._children[key] = np.where(mask, UNTRIED, CLOSED).tolist()

    def add_move(self, key: int, action: int, child: int) -> None:
        """Records the state that a move reached, or `CLOSED`."""
        if key in self._children:
            self._children[key][action] = child

    def path(self, start: int, claimed: set[tuple[int, int]], first_action: int) -> list[Move]:
        """Returns the shortest path that ends with an untried move; empty if there is none.

        Args:
            claimed: The states and actions that other games are heading for. They are chosen only
                if no other move is untried.
            first_action: Breaks ties, so that games take different directions.
        """
        parents: dict[int, Move | None] = {start: None}
        queue = deque([start])
        shared = None
        while queue:
            key = queue.popleft()
            children = self._children.get(key, ())
            for offset in range(len(children)):
                action = (first_action + offset) % len(children)
                child = children[action]
                if child == UNTRIED and (key, action) not in claimed:
                    return _path_to(Move(key, action, 0.0), parents)
                if child == UNTRIED:
                    shared = shared or Move(key, action, 0.0)
                elif child != CLOSED and child not in parents:
                    parents[child] = Move(key, action, 0.0)
                    queue.append(child)
        return _path_to(shared, parents)

    def state(self) -> npt.NDArray[np.int64]:
        """Returns `[N, 1 + A]` each state and its children, for `restore`."""
        return np.array([[key, *children] for key, children in self._children.items()], np.int64)

    def restore(self, state: npt.NDArray[np.int64]) -> None:
        """Restores the result of `state`."""
        self._children = {key: children for key, *children in state.tolist()}


def _path_to(move: Move | None, parents: dict[int, Move | None]) -> list[Move]:
    moves = []
    while move is not None:
        moves.append(move)
        move = parents[move.key]
    return moves[::-1]
