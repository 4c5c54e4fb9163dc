"""Gumbel MuZero action selection: sequential halving at the root, improved policy elsewhere."""

import math

from mcts.completed_q import complete
from mcts.jit import inlined
from mcts.layout import (
    BEST_UNVISITED,
    BLOCK,
    FREE_PRIOR,
    FREE_WEIGHT,
    GUMBEL_AT,
    KEPT_AT,
    KEY_OFFSET,
    NOTHING_LEFT,
    NUM_CHILDREN,
    NUM_KEPT,
    PRIOR_OFFSET,
    ROOT_GUMBEL_AT,
    SCRATCH_AT,
    VISITS,
    VISITS_OFFSET,
    blocks_of,
    make_key,
    record_of,
)
from mcts.puct_choice import (
    best_edge,
    better_of,
    load_q,
    load_visits,
    lowest_key,
    no_recent_edge,
)
from mcts.records import Recent, Row, Rule
from mcts.reductions import exponential, first_lane, larger, spread_highest, total
from mcts.vectors import (
    LANES,
    add,
    below,
    bits_of,
    both,
    choose,
    divide,
    equal,
    load,
    multiply,
    next_lanes,
    read,
    spread,
    store,
    subtract,
)


@inlined
def choose_at_root(row: Row, rule: Rule, considered: int) -> int:
    """Return the key of the root action that maximizes `gumbel + logit + sigma(q)`.

    Only actions with exactly `considered` visits from the current search are eligible.
    """
    base, floats, ints, layout = row
    root = record_of(base, 0)
    free = read(ints, root + BEST_UNVISITED)
    if considered > 0:
        free = NOTHING_LEFT
    elif read(ints, base + NUM_KEPT) == 0:
        return make_key(free, 0, ints)
    blocks = blocks_of(base, 0, layout)
    num_children = read(ints, root + NUM_CHILDREN)
    offset, factor, unvisited = complete(row, rule, 0, blocks, no_recent_edge(row, blocks))
    nothing = spread(floats.dtype.type(-math.inf))
    wanted = spread(floats.dtype.type(considered))
    best_score = floats.dtype.type(-math.inf)
    best = int(read(ints, blocks + KEY_OFFSET))
    is_found = False
    first = 0
    while first < num_children:
        block = blocks + (first // LANES) * BLOCK
        kept = load(floats, base + read(layout, KEPT_AT) + first)
        is_considered = equal(subtract(load(floats, block + VISITS_OFFSET), kept), wanted)
        is_considered = both(is_considered, below(num_children - first))
        scores = load(floats, base + read(layout, ROOT_GUMBEL_AT) + first)
        scores = add(scores, load(floats, block + PRIOR_OFFSET))
        sigma = multiply(subtract(load(floats, block), spread(offset)), spread(factor))
        scores = choose(is_considered, add(scores, sigma), nothing)
        highest = spread_highest(scores)
        score = first_lane(highest)
        if bits_of(is_considered) != 0:
            is_best = both(equal(scores, highest), is_considered)
            key = int(lowest_key(is_best, first, blocks, ints))
            if not is_found or score > best_score or (score == best_score and key < best):
                best_score = score
                best = key
                is_found = True
        first = next_lanes(first)
    if free != NOTHING_LEFT:
        gumbel = read(floats, base + read(layout, GUMBEL_AT) + free)
        free_score = gumbel + read(floats, root + FREE_PRIOR) + unvisited
        if not is_found:
            return make_key(free, 0, ints)
        return better_of(best, best_score, free, free_score, ints)
    return best


@inlined
def choose_below(row: Row, rule: Rule, node: int, blocks: int, recent: Recent) -> int:
    """Return the key of `argmax_a pi'(a) - N(a) / (1 + sum N)` (equation 14).

    The node must be a non-root node with children. `recent` is the edge that was just updated. Ties
    go to the lowest action.
    """
    base, floats, ints, layout = row
    record = record_of(base, node)
    num_children = read(ints, record + NUM_CHILDREN)
    scratch = base + read(layout, SCRATCH_AT)
    zeros = spread(floats.dtype.type(0))
    nothing = spread(floats.dtype.type(-math.inf))
    offset, factor, unvisited = complete(row, rule, node, blocks, recent)
    free = read(ints, record + BEST_UNVISITED)
    free_score = floats.dtype.type(-math.inf)
    if free != NOTHING_LEFT:
        free_score = read(floats, record + FREE_PRIOR) + unvisited
    highest = spread(free_score)
    first = 0
    while first < num_children:
        q = load_q(row, blocks, first, recent)
        logits = load(floats, blocks + (first // LANES) * BLOCK + PRIOR_OFFSET)
        scores = add(multiply(subtract(q, spread(offset)), spread(factor)), logits)
        scores = choose(below(num_children - first), scores, nothing)
        store(floats, scratch + first, scores)
        highest = larger(scores, highest)
        first = next_lanes(first)
    highest = spread_highest(highest)
    amount = zeros
    first = 0
    while first < num_children:
        shares = exponential(subtract(load(floats, scratch + first), highest))
        shares = choose(below(num_children - first), shares, zeros)
        store(floats, scratch + first, shares)
        amount = add(amount, shares)
        first = next_lanes(first)
    share_sum = total(amount)
    free_share = floats.dtype.type(0)
    if free != NOTHING_LEFT:
        free_share = first_lane(exponential(subtract(spread(free_score), highest)))
        share_sum += free_share * read(floats, record + FREE_WEIGHT)
    shares_sum = spread(share_sum)
    visits = spread(read(floats, record + VISITS))
    best_score = floats.dtype.type(-math.inf)
    best = 0
    first = 0
    while first < num_children:
        count = load_visits(row, blocks, first, recent)
        scores = divide(load(floats, scratch + first), shares_sum)
        scores = subtract(scores, divide(count, visits))
        score, key = best_edge(scores, first, num_children, blocks, ints)
        if first == 0 or score > best_score or (score == best_score and key < best):
            best_score = score
            best = key
        first = next_lanes(first)
    return better_of(best, best_score, free, free_share / share_sum, ints)
