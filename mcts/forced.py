"""Forced playouts at the PUCT root, and policy target pruning.

See Wu, "Accelerating Self-Play Learning in Go" (arXiv 1902.10565), section 3.2.
"""

import math

from mcts.base import FloatArray
from mcts.jit import inlined, kernel
from mcts.layout import (
    FORCED_PLAYOUTS,
    KEY_OFFSET,
    NUM_CHILDREN,
    PRIOR_OFFSET,
    VISITS,
    VISITS_OFFSET,
    action_of,
    blocks_of,
    edge_of,
    record_of,
)
from mcts.puct_choice import no_recent_edge, scale_q
from mcts.records import Row, Rule
from mcts.reductions import first_lane
from mcts.vectors import load, read


@inlined
def forced_key(row: Row) -> int:
    """Return the key of the lowest visited root action that is due a forced playout, or 0.

    Action `c` is due one while it has fewer than `sqrt(k * P(c) * sum_b N(b))` visits.
    """
    base, floats, ints, layout = row
    best = 0
    factor = read(floats, base + FORCED_PLAYOUTS)
    if factor > 0:
        root = record_of(base, 0)
        blocks = blocks_of(base, 0, layout)
        factor *= read(floats, root + VISITS) - floats.dtype.type(1)
        for slot in range(read(ints, root + NUM_CHILDREN)):
            edge = blocks + edge_of(slot)
            visits = read(floats, edge + VISITS_OFFSET)
            key = read(ints, edge + KEY_OFFSET)
            is_forced = visits * visits < factor * read(floats, edge + PRIOR_OFFSET)
            if is_forced and (best == 0 or key < best):
                best = key
    return best


@kernel
def prune_target(row: Row, rule: Rule, best_action: int, policy: FloatArray) -> None:
    """Write the visit distribution `[A]` of a visited root, with forced playouts removed.

    `best_action` is the most visited action, c*. Every other child c loses up to its number of
    forced playouts, as long as PUCT(c) stays below PUCT(c*) with the Q-values held fixed. A child
    that is reduced to a single visit loses that visit too.
    """
    base, floats, ints, layout = row
    one = floats.dtype.type(1)
    root = record_of(base, 0)
    blocks = blocks_of(base, 0, layout)
    recent = no_recent_edge(row, blocks)
    offsets, inverses, _ = scale_q(row, rule, 0, blocks, recent, load(floats, blocks))
    offset, inverse = first_lane(offsets), first_lane(inverses)
    num_visits = floats[root + VISITS] - one
    bonus = rule.exploration[int(floats[root + VISITS])]
    highest = floats.dtype.type(math.inf)
    for slot in range(ints[root + NUM_CHILDREN]):
        edge = blocks + edge_of(slot)
        if action_of(ints[edge + KEY_OFFSET], ints) == best_action:
            highest = (floats[edge] - offset) * inverse
            highest += bonus * floats[edge + PRIOR_OFFSET] / (floats[edge + VISITS_OFFSET] + one)
    total = floats.dtype.type(0)
    for slot in range(ints[root + NUM_CHILDREN]):
        edge = blocks + edge_of(slot)
        action = action_of(ints[edge + KEY_OFFSET], ints)
        count = floats[edge + VISITS_OFFSET]
        if action != best_action:
            prior = floats[edge + PRIOR_OFFSET]
            scaled_q = (floats[edge] - offset) * inverse
            forced = math.floor(math.sqrt(floats[base + FORCED_PLAYOUTS] * prior * num_visits))
            least = max(count - forced, 0)
            is_pruned = False
            # After removing one visit, the bonus denominator `1 + visits` equals `count`.
            while count > least and scaled_q + bonus * prior / count < highest:
                count -= one
                is_pruned = True
            if is_pruned and count == one:
                count -= one
        policy[action] = count
        total += count
    for action in range(policy.shape[0]):
        policy[action] /= total
