"""PUCT action selection at one node (MuZero, equation 2), and helpers shared with other rules."""

import numpy as np

from mcts.base import IntArray
from mcts.jit import inlined
from mcts.layout import (
    BEST_UNVISITED,
    BLOCK,
    DISCOUNT,
    EDGE,
    FREE_PRIOR,
    HIGH,
    KEY_OFFSET,
    LOW,
    NUM_CHILDREN,
    PRIOR_OFFSET,
    REWARD,
    VALUE,
    VISITS,
    VISITS_OFFSET,
    action_of,
    make_key,
    record_of,
)
from mcts.records import (
    INVERSE_RANGE,
    MEAN,
    MIN_RANGE,
    MINIMUM,
    NONE,
    OFFSET,
    SIBLINGS,
    TREE,
    Recent,
    Row,
    Rule,
)
from mcts.reductions import (
    first_lane,
    larger,
    lowest,
    smaller,
    spread_highest,
    spread_lowest,
    total,
)
from mcts.vectors import (
    LANES,
    Lanes,
    add,
    below,
    bits_of,
    bits_per_number,
    both,
    choose,
    count_from,
    divide,
    equal,
    load,
    lowest_bit,
    multiply,
    next_lanes,
    read,
    spread,
    spread_minus_infinity,
    spread_place,
    subtract,
    write,
)


@inlined
def load_q(row: Row, blocks: int, first: int, recent: Recent) -> Lanes:
    """Load the Q-values of eight edges from child `first`, applying the pending `recent`."""
    start = (first // LANES) * BLOCK
    is_recent = equal(count_from(start), spread_place(recent.edge))
    return choose(is_recent, spread(recent.q), load(row.floats, blocks + start))


@inlined
def load_visits(row: Row, blocks: int, first: int, recent: Recent) -> Lanes:
    """Load the visit counts of eight edges from child `first`, applying the pending `recent`."""
    start = (first // LANES) * BLOCK
    is_recent = equal(count_from(start), spread_place(recent.edge))
    visits = load(row.floats, blocks + start + VISITS_OFFSET)
    return choose(is_recent, spread(recent.visits), visits)


@inlined
def recent_edge(row: Row, node: int) -> Recent:
    """Return the pending update of a node's incoming edge, after a backup through the node."""
    child, floats = record_of(row.base, node), row.floats
    q = read(floats, child + REWARD) + read(floats, child + DISCOUNT) * read(floats, child + VALUE)
    return Recent(read(row.ints, child + EDGE), q, read(floats, child + VISITS))


@inlined
def no_recent_edge(row: Row, blocks: int) -> Recent:
    """Return a no-op update: the first edge with its current statistics."""
    edge = int(row.ints.dtype.type(0))  # same type as the edges that are read from memory
    return Recent(edge, read(row.floats, blocks), read(row.floats, blocks + VISITS_OFFSET))


@inlined
def write_edge(row: Row, blocks: int, recent: Recent) -> None:
    """Write a pending edge update to the blocks."""
    write(row.floats, blocks + recent.edge, recent.q)
    write(row.floats, blocks + recent.edge + VISITS_OFFSET, recent.visits)


@inlined
def lowest_key(mask: Lanes, first: int, blocks: int, ints: IntArray) -> int:
    """Return the lowest key among the masked lanes of eight edges from child `first`.

    An empty mask gives the key of `first`. That only happens if the scores overflow, which
    `Search.result` reports as an error.
    """
    keys = blocks + (first // LANES) * BLOCK + KEY_OFFSET
    bits = bits_of(mask)
    # Ties are rare, so avoid the three dependent shuffles of a horizontal minimum.
    if bits & (bits - 1) == 0:
        return read(ints, keys + lowest_bit(bits))
    highest_key = ints.dtype.type((1 << (bits_per_number(ints) - 1)) - 1)
    return lowest(choose(mask, load(ints, keys), spread(highest_key)))


@inlined
def mean_q(row: Row, blocks: int, num_children: int, recent: Recent) -> np.floating:
    """Return the mean Q-value of a node's visited actions."""
    zeros = spread(row.floats.dtype.type(0))
    added = zeros
    first = 0
    while first < num_children:
        q = load_q(row, blocks, first, recent)
        added = add(added, choose(below(num_children - first), q, zeros))
        first = next_lanes(first)
    return total(added) / row.floats.dtype.type(num_children)


@inlined
def scale_q(
    row: Row, rule: Rule, node: int, blocks: int, recent: Recent, first_q: Lanes
) -> tuple[Lanes, Lanes, np.floating]:
    """Return the Q-value normalization of a node with children.

    The result is `(offset, inverse, unvisited)`. The first two are broadcast to all lanes and
    normalize `q` as `(q - offset) * inverse`; the third is the normalized Q-value of unvisited
    actions. `first_q` holds the already loaded Q-values of the first block.
    """
    base, floats, scale = row.base, row.floats, rule.scale
    normalization, urgency = rule.normalization, rule.option
    record = record_of(base, node)
    num_children = read(row.ints, record + NUM_CHILDREN)
    zero = floats.dtype.type(0)
    one = floats.dtype.type(1)
    value = read(floats, record + VALUE)
    low = high = lowest_q = spread(value)
    if normalization == SIBLINGS or (normalization == NONE and urgency == MINIMUM):
        q = choose(below(num_children), first_q, spread(value))
        low = smaller(q, low)
        high = larger(q, high)
        first = LANES
        while first < num_children:
            q = load_q(row, blocks, first, recent)
            q = choose(below(num_children - first), q, spread(value))
            low = smaller(q, low)
            high = larger(q, high)
            first = next_lanes(first)
        low = lowest_q = spread_lowest(low)
        high = spread_highest(high)
    elif normalization == TREE:
        low = spread(read(floats, base + LOW))
        high = spread(read(floats, base + HIGH))
    offset = spread(read(scale, OFFSET))
    inverse = spread(read(scale, INVERSE_RANGE))
    if normalization in (TREE, SIBLINGS):
        offset = low
        span = subtract(high, low)
        inverse = divide(spread(one), larger(span, spread(read(scale, MIN_RANGE))))
        inverse = choose(equal(high, low), spread(zero), inverse)
    if urgency == MINIMUM:
        # The lowest known value is 0 after normalization.
        unvisited = first_lane(lowest_q) if normalization == NONE else zero
    else:
        unvisited = value
        if urgency == MEAN:
            unvisited = mean_q(row, blocks, num_children, recent)
        unvisited = (unvisited - first_lane(offset)) * first_lane(inverse)
        if normalization == TREE:
            unvisited = min(max(unvisited, zero), one)
    return offset, inverse, unvisited


@inlined
def score_edges(
    row: Row,
    blocks: int,
    first: int,
    recent: Recent,
    q: Lanes,
    offset: Lanes,
    inverse: Lanes,
    bonuses: Lanes,
) -> Lanes:
    """Score eight edges as `(q - offset) * inverse + bonus * prior / (visits + 1)`."""
    visits = load_visits(row, blocks, first, recent)
    prior = load(row.floats, blocks + (first // LANES) * BLOCK + PRIOR_OFFSET)
    share = divide(multiply(bonuses, prior), add(visits, spread(row.floats.dtype.type(1))))
    return add(multiply(subtract(q, offset), inverse), share)


@inlined
def best_edge(
    scores: Lanes, first: int, num_children: int, blocks: int, ints: IntArray
) -> tuple[np.floating, int]:
    """Return the best score and key of eight edges; ties go to the lowest action."""
    is_child = below(num_children - first)
    scores = choose(is_child, scores, spread_minus_infinity(scores))
    highest = spread_highest(scores)
    key = lowest_key(both(equal(scores, highest), is_child), first, blocks, ints)
    return first_lane(highest), int(key)


@inlined
def better_of(
    key: int,
    score: np.floating,
    unvisited: int,
    unvisited_score: np.floating,
    ints: IntArray,
) -> int:
    """Return the key of the better of a visited and an unvisited action (-1: none).

    Ties go to the lower action.
    """
    is_better = (score > unvisited_score) | (
        (score == unvisited_score) & (action_of(key, ints) < unvisited)
    )
    return key if is_better | (unvisited < 0) else make_key(unvisited, 0, ints)


@inlined
def choose_puct(row: Row, rule: Rule, node: int, blocks: int, recent: Recent) -> int:
    """Return the key of the action that PUCT selects at a node with children.

    `blocks` is the offset of the node's blocks, and `recent` is the edge that was just updated.
    Ties go to the lowest action.
    """
    floats, ints = row.floats, row.ints
    record = record_of(row.base, node)
    num_children = read(ints, record + NUM_CHILDREN)
    first_q = load_q(row, blocks, 0, recent)
    offset, inverse, unvisited = scale_q(row, rule, node, blocks, recent, first_q)
    bonus = read(rule.exploration, int(read(floats, record + VISITS)))
    bonuses = spread(bonus)
    # The children of most nodes fit in one block, so the loop below rarely runs.
    scores = score_edges(row, blocks, 0, recent, first_q, offset, inverse, bonuses)
    best_score, best = best_edge(scores, 0, num_children, blocks, ints)
    first = LANES
    while first < num_children:
        q = load_q(row, blocks, first, recent)
        scores = score_edges(row, blocks, first, recent, q, offset, inverse, bonuses)
        score, key = best_edge(scores, first, num_children, blocks, ints)
        if score > best_score or (score == best_score and key < best):
            best_score = score
            best = key
        first = next_lanes(first)
    free = read(ints, record + BEST_UNVISITED)
    free_score = unvisited + bonus * read(floats, record + FREE_PRIOR)
    return better_of(best, best_score, free, free_score, ints)
