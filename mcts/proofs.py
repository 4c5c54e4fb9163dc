"""Proved results, for a model that is the true rules (MCTS-Solver; Winands et al., 2008).

A node is proved if its game is over, if one of its moves wins, or if all of them are proved. Its
value is then exact, and nothing below it is searched again.
"""

import math
from typing import NamedTuple

from mcts.base import FloatArray, IntArray
from mcts.jit import inlined
from mcts.layout import (
    BEST_UNVISITED,
    DISCOUNT,
    KEY_OFFSET,
    NOTHING_LEFT,
    NUM_CHILDREN,
    REWARD,
    VALUE,
    blocks_of,
    edge_of,
    node_of,
    record_of,
)
from mcts.records import Row


class Proofs(NamedTuple):
    """What is proved about the `N + 1` nodes of one tree."""

    outcome: FloatArray
    """The undiscounted return under optimal play, for the player to move; NaN if it is unknown."""
    length: IntArray
    """The number of moves until the end of the game, along the proof."""
    winning: float
    """The return of a won game. One move that reaches it proves a node."""
    tolerance: float
    """A return that is this close to `winning`, or to its negative, counts as equal to it."""


@inlined
def child_at(row: Row, node: int, slot: int) -> int:
    """Return child number `slot` of a node."""
    edge = blocks_of(row.base, node, row.layout) + edge_of(slot)
    return node_of(row.ints[edge + KEY_OFFSET], row.ints)


@inlined
def edge_outcome(row: Row, proofs: Proofs, child: int) -> float:
    """Return the proved outcome of the move that leads to `child`, for its player; or NaN."""
    record = record_of(row.base, child)
    sign = -1.0 if row.floats[record + DISCOUNT] < 0 else 1.0
    outcome = float(row.floats[record + REWARD] + sign * proofs.outcome[child])
    if abs(abs(outcome) - proofs.winning) <= proofs.tolerance:
        return math.copysign(proofs.winning, outcome)
    return outcome


@inlined
def best_proved(row: Row, proofs: Proofs, node: int) -> int:
    """Return the child that proves a node, or 0. It wins soonest, or else lasts longest."""
    record = record_of(row.base, node)
    is_complete = row.ints[record + BEST_UNVISITED] == NOTHING_LEFT
    best = 0
    highest = -math.inf
    for slot in range(row.ints[record + NUM_CHILDREN]):
        child = child_at(row, node, slot)
        outcome = edge_outcome(row, proofs, child)
        sooner = proofs.length[best] - proofs.length[child]
        if math.isnan(outcome):
            is_complete = False
        elif outcome > highest or (outcome == highest and (sooner if outcome > 0 else -sooner) > 0):
            best = child
            highest = outcome
    return best if is_complete or highest >= proofs.winning else 0


@inlined
def is_ruled_out(row: Row, proofs: Proofs, child: int) -> bool:
    """Return whether the move to a child of the root is proved to lose, or to trail another."""
    outcome = edge_outcome(row, proofs, child)
    if math.isnan(outcome):
        return False
    for slot in range(row.ints[record_of(row.base, 0) + NUM_CHILDREN]):
        if edge_outcome(row, proofs, child_at(row, 0, slot)) > outcome:
            return True
    return outcome <= -proofs.winning


@inlined
def prove(row: Row, proofs: Proofs, node: int) -> int:
    """Record a node's result if its children prove it, and return the child that does, or 0."""
    best = best_proved(row, proofs, node)
    if best != 0:
        proofs.outcome[node] = edge_outcome(row, proofs, best)
        proofs.length[node] = proofs.length[best] + 1
    return best


@inlined
def settle(row: Row, proofs: Proofs, node: int) -> None:
    """Give a node its exact value, if its children prove it."""
    best = prove(row, proofs, node)
    if best == 0:
        return
    floats = row.floats
    below = record_of(row.base, best)
    value = floats[below + REWARD] + floats[below + DISCOUNT] * floats[below + VALUE]
    floats[record_of(row.base, node) + VALUE] = value
