"""Tracks the best unvisited action of a node, the only unvisited one that selection needs."""

import math

import numpy as np

from mcts.base import FloatArray, IntArray
from mcts.jit import inlined
from mcts.layout import (
    BEST_UNVISITED,
    DEPTH,
    FREE_LOGITS_ABOVE,
    FREE_PRIOR,
    FREE_WEIGHT,
    GUMBEL_AT,
    NOTHING_LEFT,
    TAKEN_LOGIT,
    TAKEN_PRIOR,
    WIDTH,
    priors_of,
    record_of,
)
from mcts.records import Row, Rule
from mcts.reductions import (
    exponential,
    first_lane,
    larger,
    lowest,
    smaller,
    spread_highest,
    total,
)
from mcts.vectors import (
    LANES,
    Lanes,
    add,
    choose,
    count_from,
    equal,
    greater,
    load,
    next_lanes,
    read,
    spread,
    spread_place,
    subtract,
    write,
)

NOWHERE = 2**31 - 1


@inlined
def find_highest(
    priors: int, width: int, taken: int, mark: np.floating, floats: FloatArray
) -> tuple[Lanes, int]:
    """Return a node's highest free prior (in all lanes) and the first action that has it.

    The action `taken` is treated as holding the sentinel `mark`. The sentinel is not written first,
    because a vector load stalls on a pending scalar store.
    """
    marks = spread(mark)
    taken_lane = spread_place(taken)
    nowhere = count_from(NOWHERE - LANES)
    most = marks
    best = nowhere
    at = 0
    while at < width:
        places = count_from(at)
        lanes = choose(equal(places, taken_lane), marks, load(floats, priors + at))
        is_higher = greater(lanes, most)
        most = choose(is_higher, lanes, most)
        best = choose(is_higher, places, best)
        at = next_lanes(at)
    highest = spread_highest(most)
    return highest, lowest(choose(equal(most, highest), best, nowhere))


@inlined
def rank_free(
    record: int,
    priors: int,
    width: int,
    taken: int,
    holds_logits: bool,
    floats: FloatArray,
    ints: IntArray,
) -> None:
    """Remove the action `taken` (-1: none) from a node's free priors and record the best left.

    For logits, also record the free weight `sum exp(logit - best logit)`, which saves the improved
    policy one exponential per unvisited action.
    """
    mark = floats.dtype.type(TAKEN_LOGIT if holds_logits else TAKEN_PRIOR)
    highest, action = find_highest(priors, width, taken, mark, floats)
    if holds_logits:
        marks = spread(mark)
        taken_lane = spread_place(taken)
        weight = spread(floats.dtype.type(0))
        at = 0
        while at < width:
            lanes = choose(equal(count_from(at), taken_lane), marks, load(floats, priors + at))
            weight = add(weight, exponential(subtract(lanes, highest)))
            at = next_lanes(at)
        write(floats, record + FREE_WEIGHT, total(weight))
    prior = first_lane(highest)
    write(ints, record + BEST_UNVISITED, action if prior > mark else NOTHING_LEFT)
    write(floats, record + FREE_PRIOR, prior)
    if taken >= 0:
        write(floats, priors + taken, mark)


@inlined
def rank_gumbels(
    record: int,
    priors: int,
    gumbels: int,
    width: int,
    taken: int,
    floats: FloatArray,
    ints: IntArray,
) -> None:
    """Like `rank_free` for the Gumbel root, ranking by `gumbel + logit` with no free weight."""
    if taken >= 0:
        write(floats, priors + taken, floats.dtype.type(TAKEN_LOGIT))
    # Few root actions are considered, so this runs rarely and can afford to stall on the store.
    highest = spread(floats.dtype.type(-math.inf))
    at = 0
    while at < width:
        highest = larger(add(load(floats, gumbels + at), load(floats, priors + at)), highest)
        at = next_lanes(at)
    highest = spread_highest(highest)
    nowhere = count_from(NOWHERE - LANES)
    best = nowhere
    at = 0
    while at < width:
        lanes = add(load(floats, gumbels + at), load(floats, priors + at))
        best = smaller(choose(equal(lanes, highest), count_from(at), nowhere), best)
        at = next_lanes(at)
    action = lowest(best)
    logit = read(floats, priors + action)
    write(ints, record + BEST_UNVISITED, action if logit > FREE_LOGITS_ABOVE else NOTHING_LEFT)
    write(floats, record + FREE_PRIOR, logit)


@inlined
def rank(row: Row, rule: Rule, node: int, taken: int) -> None:
    """Mark the action `taken` (-1: none) as visited and record the best unvisited action."""
    base, floats, ints, layout = row
    record = record_of(base, node)
    priors = priors_of(base, node, layout)
    width = read(layout, WIDTH)
    if rule.is_gumbel and not (rule.has_chance and read(ints, record + DEPTH) % 2 == 1):
        if node == 0:
            gumbels = base + read(layout, GUMBEL_AT)
            rank_gumbels(record, priors, gumbels, width, taken, floats, ints)
        else:
            rank_free(record, priors, width, taken, True, floats, ints)
    else:
        rank_free(record, priors, width, taken, False, floats, ints)
