"""Kernels of `LeafSearch`, which selects several leaves of a tree before any is evaluated.

A selected leaf gets its slot at once, with no visits, and *waits* for the model. Each node counts
the waiting leaves below it. They lower its exploration bonus like visits, but not its mean, so a
single batch does not make a good move look bad (Liu et al., 2020, "Watch the Unobserved").
"""

import math

from mcts.base import FloatArray, IntArray, ModelArrays
from mcts.expansion import add_child, back_up, scan_logits, write_priors
from mcts.jit import inlined, kernel
from mcts.kernels import NO_FAULT
from mcts.layout import (
    ACTION,
    BEST_UNVISITED,
    DEPTH,
    DISCOUNT,
    EDGE,
    FREE_PRIOR,
    KEY_OFFSET,
    NOTHING_LEFT,
    NUM_ABSENT,
    NUM_CHILDREN,
    PARENT,
    PATH_AT,
    PATH_LENGTH,
    PRIOR_OFFSET,
    RAW_VALUE,
    REWARD,
    STRIDE,
    VALUE,
    VISITS,
    VISITS_OFFSET,
    WIDTH,
    action_of,
    blocks_of,
    edge_of,
    make_key,
    next_slot,
    node_of,
    priors_of,
    record_of,
)
from mcts.proofs import Proofs, best_proved, child_at, edge_outcome, is_ruled_out, settle
from mcts.puct_choice import no_recent_edge, recent_edge, scale_q, write_edge
from mcts.ranking import rank
from mcts.records import Constants, Recent, Row, Rule, Trees
from mcts.reductions import first_lane
from mcts.vectors import load

Extras = tuple[IntArray, FloatArray, IntArray, float, float, float]
"""`[B, N + 1]` the waiting leaves below each node, three fields of `Proofs`, `backup_sharpness`
and `first_play_reduction`.
"""
BLOCKED = -1
"""In place of a key: every move that is worth trying waits for the model."""
FIRST_LEAVES, VISITS_PER_LEAF = 3, 3
"""A small tree gets small batches, since their leaves are chosen without each other's values."""


@inlined
def _proofs_of(extras: Extras, index: int) -> Proofs:
    return Proofs(extras[1][index], extras[2][index], extras[3], 0.0)


@inlined
def _choose(
    row: Row, rule: Rule, proofs: Proofs, waiting: IntArray, reduction: float, node: int
) -> int:
    """Return the key that PUCT selects, without waiting leaves and proved losses."""
    base, floats, ints, layout = row
    record = record_of(base, node)
    free = ints[record + BEST_UNVISITED]
    if ints[record + NUM_CHILDREN] == 0:
        return make_key(free, 0, ints)

    blocks = blocks_of(base, node, layout)
    recent = no_recent_edge(row, blocks)
    offset, inverse, unvisited = scale_q(row, rule, node, blocks, recent, load(floats, blocks))
    bonus = rule.exploration[int(floats[record + VISITS]) + waiting[node]]
    best = BLOCKED
    tried = 0.0
    highest = -math.inf
    for slot in range(ints[record + NUM_CHILDREN]):
        edge = blocks + edge_of(slot)
        key = int(ints[edge + KEY_OFFSET])
        child = node_of(key, ints)
        visits = floats[record_of(base, child) + VISITS]
        tried += floats[edge + PRIOR_OFFSET]
        if visits == 0 or edge_outcome(row, proofs, child) <= -proofs.winning:
            continue
        score = (floats[edge] - first_lane(offset)) * first_lane(inverse)
        score += bonus * floats[edge + PRIOR_OFFSET] / (visits + waiting[child] + 1)
        if score > highest or (score == highest and key < best):
            best = key
            highest = score

    score = unvisited + bonus * floats[record + FREE_PRIOR]
    score -= reduction * math.sqrt(tried)
    is_better = score > highest or (score == highest and free < action_of(best, ints))
    return make_key(free, 0, ints) if is_better and free != NOTHING_LEFT else best


@inlined
def _reweigh(row: Row, node: int, sharpness: float) -> None:
    """Recompute a node's mean, with a weight of `visits * exp(sharpness * q)` for each move."""
    base, floats, ints, layout = row
    record = record_of(base, node)
    blocks = blocks_of(base, node, layout)
    highest = -math.inf
    for slot in range(ints[record + NUM_CHILDREN]):
        edge = blocks + edge_of(slot)
        if floats[edge + VISITS_OFFSET] > 0:
            highest = max(highest, floats[edge])

    # The network's own value counts as one visit of the best move.
    total = float(floats[record + RAW_VALUE])
    weights = 1.0
    for slot in range(ints[record + NUM_CHILDREN]):
        edge = blocks + edge_of(slot)
        if floats[edge + VISITS_OFFSET] > 0:
            weight = floats[edge + VISITS_OFFSET] * math.exp(sharpness * (floats[edge] - highest))
            total += weight * floats[edge]
            weights += weight
    floats[record + VALUE] = total / weights


@kernel
def _back_up(
    row: Row,
    rule: Rule,
    proofs: Proofs,
    sharpness: float,
    node: int,
    reward: float,
    discount: float,
    value: float,
) -> None:
    """Back up a value from a node, with the edges and the proofs on its path."""
    base, _, ints, layout = row
    path = base + layout[PATH_AT]
    length = ints[record_of(base, node) + DEPTH]
    ints[base + PATH_LENGTH] = length
    above = node
    for level in range(length - 1, -1, -1):
        above = ints[record_of(base, above) + PARENT]
        ints[path + level] = above
    back_up(row, rule, node, reward, discount, value)

    for level in range(length - 1, -1, -1):
        above = ints[path + level]
        write_edge(row, blocks_of(base, above, layout), recent_edge(row, node))
        if sharpness > 0.0:
            _reweigh(row, above, sharpness)
        if not (math.isnan(proofs.outcome[node]) and math.isnan(proofs.outcome[above])):
            settle(row, proofs, above)
        node = above


@inlined
def _count_waiting(row: Row, waiting: IntArray, node: int, change: int) -> None:
    while node >= 0:
        waiting[node] += change
        node = row.ints[record_of(row.base, node) + PARENT]


@inlined
def _add_leaf(row: Row, rule: Rule, parent: int, action: int, node: int) -> None:
    """Allocate a waiting leaf. Its Q-value is its parent's value, which moves no bounds."""
    base, floats, ints, layout = row
    add_child(row, parent, action, node)
    rank(row, rule, parent, action)
    edge = int(ints[record_of(base, node) + EDGE])
    provisional = Recent(edge, floats[record_of(base, parent) + VALUE], floats.dtype.type(0))
    write_edge(row, blocks_of(base, parent, layout), provisional)


@kernel
def select_leaves(
    constants: Constants,
    trees: Trees,
    extras: Extras,
    num_leaves: int,
    num_left: IntArray,
    selection: IntArray,
) -> int:
    """Start up to `num_leaves` simulations in each row, and return the number of new leaves.

    Their edges are written to `selection` `[4, n]`. A simulation that reaches a proved node ends
    at once. `num_left` `[B]` holds the simulations that remain, and is updated.
    """
    rule = Rule(False, *constants)
    floats, ints, layout = trees
    count = 0
    for index in range(len(num_left)):
        row = Row(index * layout[STRIDE], *trees)
        waiting = extras[0][index]
        proofs = _proofs_of(extras, index)
        visits = int(floats[record_of(row.base, 0) + VISITS])
        for _ in range(min(num_leaves, FIRST_LEAVES + visits // VISITS_PER_LEAF)):
            if not math.isnan(proofs.outcome[0]) or next_slot(row.base, ints) >= len(waiting):
                num_left[index] = 0
            if num_left[index] == 0:
                break
            node = 0
            key = _choose(row, rule, proofs, waiting, extras[5], node)
            while key != BLOCKED and node_of(key, ints) != 0:
                node = node_of(key, ints)
                if not math.isnan(proofs.outcome[node]):
                    break
                key = _choose(row, rule, proofs, waiting, extras[5], node)
            if key == BLOCKED:
                break

            num_left[index] -= 1
            if node_of(key, ints) != 0:
                record = record_of(row.base, node)
                predicted = floats[record + RAW_VALUE]
                known = floats[record + REWARD], floats[record + DISCOUNT], floats[record + VALUE]
                _back_up(row, rule, proofs, extras[4], node, *known)
                floats[record + RAW_VALUE] = predicted
                continue
            leaf = next_slot(row.base, ints)
            _add_leaf(row, rule, node, action_of(key, ints), leaf)
            proofs.outcome[leaf] = math.nan
            waiting[leaf] = 0
            _count_waiting(row, waiting, leaf, 1)
            selection[0, count] = index
            selection[1, count] = node
            selection[2, count] = action_of(key, ints)
            selection[3, count] = leaf
            count += 1
    return count


@kernel
def update_leaves(
    constants: Constants,
    trees: Trees,
    extras: Extras,
    proves: bool,
    model_output: ModelArrays,
    selection: IntArray,
) -> int:
    """Expand the waiting leaves. Returns the first entry that is not finite, or NO_FAULT."""
    rule = Rule(False, *constants)
    floats, ints, layout = trees
    reward, discount, logits, value = model_output
    num_actions = logits.shape[1]
    for entry in range(len(value)):
        start = entry * num_actions
        highest, is_usable = scan_logits(logits, start, num_actions)
        if not (is_usable and math.isfinite(reward[entry] + discount[entry] + value[entry])):
            return entry

        index = selection[0, entry]
        node = selection[3, entry]
        row = Row(index * layout[STRIDE], *trees)
        record = record_of(row.base, node)
        priors = priors_of(row.base, node, layout)
        best, prior, num_absent = write_priors(
            logits, start, num_actions, layout[WIDTH], highest, False, priors, floats
        )
        ints[record + BEST_UNVISITED] = best
        ints[record + NUM_ABSENT] = num_absent
        floats[record + FREE_PRIOR] = prior

        proofs = _proofs_of(extras, index)
        if proves and discount[entry] == 0:
            proofs.outcome[node] = 0.0
            proofs.length[node] = 0
        _count_waiting(row, extras[0][index], node, -1)
        _back_up(row, rule, proofs, extras[4], node, reward[entry], discount[entry], value[entry])
    return NO_FAULT


@kernel
def start_roots(constants: Constants, trees: Trees, extras: Extras, num_rows: int) -> None:
    """Find the best unvisited action of new roots, and what their kept children prove."""
    for index in range(num_rows):
        row = Row(index * trees[2][STRIDE], *trees)
        proofs = _proofs_of(extras, index)
        rank(row, Rule(False, *constants), 0, -1)
        extras[0][index] = 0
        proofs.outcome[0] = math.nan
        settle(row, proofs, 0)


@kernel
def restrict_to_proofs(trees: Trees, extras: Extras, policy: FloatArray) -> None:
    """Change the policies `[B, A]` to the proving move, or remove those that are ruled out."""
    _, ints, layout = trees
    for index in range(len(policy)):
        row = Row(index * layout[STRIDE], *trees)
        proofs = _proofs_of(extras, index)
        root = record_of(row.base, 0)
        proving = best_proved(row, proofs, 0)
        total = 0.0
        for slot in range(ints[root + NUM_CHILDREN]):
            child = child_at(row, 0, slot)
            action = ints[record_of(row.base, child) + ACTION]
            if proving != 0:
                policy[index, action] = child == proving
            elif is_ruled_out(row, proofs, child):
                policy[index, action] = 0.0
            total += policy[index, action]
        if total > 0.0:
            for action in range(policy.shape[1]):
                policy[index, action] /= total
        elif ints[root + NUM_CHILDREN] > 0:  # only untried moves may still save the game
            policy[index, ints[root + BEST_UNVISITED]] = 1.0
