"""Completed Q-values and their transformation to logits, sigma(q).

Visited actions use their own Q-value and all others use the mixed value. Absent actions are
excluded. See Danihelka et al., "Policy improvement by planning with Gumbel" (ICLR 2022), section 4
and appendix D.
"""

import math

import numpy as np

from mcts.jit import inlined
from mcts.layout import (
    BLOCK,
    HIGH,
    LOW,
    NUM_ABSENT,
    NUM_ACTIONS,
    NUM_CHILDREN,
    PRIOR_OFFSET,
    RAW_VALUE,
    VISITS,
    record_of,
)
from mcts.puct_choice import load_q, load_visits
from mcts.records import (
    INVERSE_RANGE,
    MAXVISIT_INIT,
    MIN_RANGE,
    OFFSET,
    SIBLINGS,
    TREE,
    VALUE_SCALE,
    Recent,
    Row,
    Rule,
)
from mcts.reductions import exponential, highest, larger, lowest, smaller, total
from mcts.vectors import LANES, add, below, choose, load, multiply, next_lanes, read, spread

# Keeps visited actions in the mixed value if their prior underflows; well above the denormal range.
PRIOR_FLOOR = 1e-30


@inlined
def complete(
    row: Row, rule: Rule, node: int, blocks: int, recent: Recent
) -> tuple[np.floating, np.floating, np.floating]:
    """Return `(offset, factor, sigma of an unvisited action)` for one node.

    For a visited action, sigma is `(q - offset) * factor`. `recent` is the edge that was just
    updated.
    """
    base, floats, ints, layout = row
    normalization, use_mixed_value, scale = rule.normalization, rule.option != 0, rule.scale
    zero = floats.dtype.type(0)
    one = floats.dtype.type(1)
    record = record_of(base, node)
    num_children = read(ints, record + NUM_CHILDREN)
    zeros = spread(zero)
    end = spread(floats.dtype.type(math.inf))
    start = spread(floats.dtype.type(-math.inf))
    floor = spread(floats.dtype.type(PRIOR_FLOOR))
    lows, highs = end, start
    weights, weighted_q, counts = zeros, zeros, zeros
    first = 0
    while first < num_children:
        is_child = below(num_children - first)
        q = load_q(row, blocks, first, recent)
        count = load_visits(row, blocks, first, recent)
        lows = smaller(choose(is_child, q, end), lows)
        highs = larger(choose(is_child, q, start), highs)
        counts = larger(choose(is_child, count, zeros), counts)
        if use_mixed_value:
            logits = load(floats, blocks + (first // LANES) * BLOCK + PRIOR_OFFSET)
            weight = larger(exponential(logits), floor)
            weights = add(weights, choose(is_child, weight, zeros))
            weighted_q = add(weighted_q, choose(is_child, multiply(weight, q), zeros))
        first = next_lanes(first)
    low, high = lowest(lows), highest(highs)
    value = read(floats, record + RAW_VALUE)
    if use_mixed_value and num_children > 0:
        visits = read(floats, record + VISITS)
        value = (value + (visits - one) * (total(weighted_q) / total(weights))) / visits
    offset = read(scale, OFFSET)
    inverse = read(scale, INVERSE_RANGE)
    if normalization == SIBLINGS:
        if num_children + read(ints, record + NUM_ABSENT) < read(layout, NUM_ACTIONS):
            low = value if value < low else low
            high = value if value > high else high
        offset = low
        inverse = one / max(high - low, read(scale, MIN_RANGE))
    elif normalization == TREE:
        low = read(floats, base + LOW)
        high = read(floats, base + HIGH)
        offset = low
        inverse = one / max(high - low, read(scale, MIN_RANGE)) if high > low else zero
    completed = (value - offset) * inverse
    if normalization == TREE:
        completed = min(max(completed, zero), one)
    sigma = (read(scale, MAXVISIT_INIT) + highest(counts)) * read(scale, VALUE_SCALE)
    return offset, sigma * inverse, sigma * completed
