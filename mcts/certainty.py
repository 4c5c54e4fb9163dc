"""Lets the results that a finished tree proves overrule its choice of an action.

Both selection rules weigh a Q-value against the prior, even if it is exact. Where all moves look
good, a likely move would therefore be preferred to one that wins at once.
"""

import math

from mcts.base import FloatArray, IntArray
from mcts.jit import inlined, kernel
from mcts.layout import (
    ACTION,
    BEST_UNVISITED,
    DEPTH,
    DISCOUNT,
    NOTHING_LEFT,
    NUM_CHILDREN,
    NUM_SLOTS,
    PARENT,
    RAW_VALUE,
    REWARD,
    STRIDE,
    record_of,
)
from mcts.proofs import Proofs, best_proved, child_at, edge_outcome, is_ruled_out, prove
from mcts.records import Row, Trees

Limits = tuple[float, float, float]
"""`Proofs.winning`, `Proofs.tolerance`, and the margin: the error that an estimate may have. It is
infinite if nothing is better than a win, so that no estimate counts against a proof.
"""


@inlined
def _ends_game(row: Row, proofs: Proofs, margin: float, is_learned: bool, node: int) -> bool:
    """Return whether the edge to a node ends the game. A learned model shows that by a win."""
    record = record_of(row.base, node)
    if not is_learned:
        return bool(row.floats[record + DISCOUNT] == 0)
    is_decisive = abs(row.floats[record + REWARD]) >= proofs.winning - proofs.tolerance
    # A game of points may go on after a large reward.
    return bool(is_decisive and abs(row.floats[record + RAW_VALUE]) <= margin)


@inlined
def _prove_tree(
    row: Row, proofs: Proofs, margin: float, is_learned: bool, has_chance: bool
) -> None:
    """Fill `proofs` for all nodes below the root, upward from each end of the game."""
    base, _, ints, _ = row
    num_slots = ints[base + NUM_SLOTS]
    for node in range(1, num_slots):
        is_end = _ends_game(row, proofs, margin, is_learned, node)
        proofs.outcome[node] = 0.0 if is_end else math.nan
        proofs.length[node] = 0 if is_end else -1

    for end in range(1, num_slots):
        if proofs.length[end] != 0:
            continue
        node = ints[record_of(base, end) + PARENT]
        while node > 0 and proofs.length[node] != 0:
            # The outcomes of a chance node may be only a sample of those that are possible.
            is_chance = has_chance and ints[record_of(base, node) + DEPTH] % 2 == 1
            if is_chance or prove(row, proofs, node) == 0:
                break
            node = ints[record_of(base, node) + PARENT]


@inlined
def _action_to(row: Row, node: int) -> int:
    return int(row.ints[record_of(row.base, node) + ACTION])


@inlined
def _choose(
    row: Row, proofs: Proofs, margin: float, policy: FloatArray, qvalues: FloatArray, action: int
) -> int:
    """Return `action`, unless the proofs show a better move at the root."""
    root = record_of(row.base, 0)
    num_children = row.ints[root + NUM_CHILDREN]
    chosen = 0
    for slot in range(num_children):
        if _action_to(row, child_at(row, 0, slot)) == action:
            chosen = child_at(row, 0, slot)
    outcome = edge_outcome(row, proofs, chosen) if chosen != 0 else math.nan

    best = best_proved(row, proofs, 0)
    if best != 0:
        highest = edge_outcome(row, proofs, best)
        is_as_good = outcome == highest and (
            outcome == 0.0 or proofs.length[chosen] == proofs.length[best]
        )
        promises_more = math.isnan(outcome) and qvalues[action] > highest + margin
        return action if is_as_good or promises_more else _action_to(row, best)
    if chosen == 0 or not is_ruled_out(row, proofs, chosen):
        return action

    other = int(row.ints[root + BEST_UNVISITED])
    for slot in range(num_children):
        child = child_at(row, 0, slot)
        move = _action_to(row, child)
        if is_ruled_out(row, proofs, child) or qvalues[move] < outcome - margin:
            continue
        if other == NOTHING_LEFT or policy[move] > policy[other]:
            other = move
    return action if other == NOTHING_LEFT else other


@kernel
def choose_certain(
    trees: Trees,
    limits: Limits,
    is_learned: bool,
    has_chance: bool,
    outcome: FloatArray,
    length: IntArray,
    policy: FloatArray,
    qvalues: FloatArray,
    actions: IntArray,
) -> None:
    """Replace each of `actions` `[B]` if its tree proves that another is better.

    `outcome` and `length` `[N + 1]` are scratch space. `policy` and `qvalues` are `[B, A]`.
    """
    winning, tolerance, margin = limits
    proofs = Proofs(outcome, length, winning, tolerance)
    for index in range(len(actions)):
        row = Row(index * trees[2][STRIDE], *trees)
        _prove_tree(row, proofs, margin, is_learned, has_chance)
        actions[index] = _choose(row, proofs, margin, policy[index], qvalues[index], actions[index])
