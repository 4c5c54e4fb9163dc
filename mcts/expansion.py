"""Node expansion and value backup, shared by all selection rules."""

import math

from mcts.base import FloatArray, IntArray, ModelArrays
from mcts.jit import inlined
from mcts.layout import (
    ACTION,
    BEST_UNVISITED,
    CHOICE,
    DEPTH,
    DEPTH_SUM,
    DISCOUNT,
    EDGE,
    FREE_PRIOR,
    FREE_SLOT,
    GUMBEL_AT,
    HIGH,
    KEPT_AT,
    KEY_OFFSET,
    LOW,
    LOWEST_LOGIT,
    NUM_ABSENT,
    NUM_CHILDREN,
    NUM_SLOTS,
    PARENT,
    PATH_AT,
    PATH_LENGTH,
    PRIOR_OFFSET,
    RAW_VALUE,
    REWARD,
    ROOT_GUMBEL_AT,
    ROW_STAMP,
    STAMP,
    TAKEN_LOGIT,
    TAKEN_PRIOR,
    VALUE,
    VISITS,
    WIDTH,
    blocks_of,
    clear_record,
    edge_of,
    make_key,
    next_slot,
    priors_of,
    record_of,
)
from mcts.ranking import NOWHERE, rank
from mcts.records import TREE, Row, Rule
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
    add,
    below,
    bits_of,
    both,
    choose,
    count_bits,
    count_from,
    divide,
    equal,
    less,
    load,
    load_first,
    next_lanes,
    read,
    spread,
    store,
    subtract,
    write,
)

INVALID_OUTPUT = -1
"""Returned by `expand_and_back_up` if the model output is not finite."""
ALL_LANES = (1 << LANES) - 1


@inlined
def scan_logits(logits: FloatArray, start: int, num_actions: int) -> tuple[float, bool]:
    """Return the maximum of the logits at `start`, and whether they are valid.

    They are valid if none is NaN or `+inf` and at least one is finite.
    """
    absent = logits.dtype.type(-math.inf)
    end = spread(logits.dtype.type(math.inf))
    highest = spread(absent)
    is_usable = below(LANES)
    at = 0
    while at < num_actions:
        lanes = load_first(logits, start + at, num_actions - at, absent)
        highest = larger(lanes, highest)
        is_usable = both(is_usable, less(lanes, end))  # False for NaN as well
        at = next_lanes(at)
    most = first_lane(spread_highest(highest))
    return most, bits_of(is_usable) == ALL_LANES and most > absent


@inlined
def write_priors(
    logits: FloatArray,
    start: int,
    num_actions: int,
    width: int,
    highest: float,
    holds_logits: bool,
    priors: int,
    floats: FloatArray,
) -> tuple[int, float, int]:
    """Write a new node's free priors, or its logits relative to the maximum.

    Returns the best action, its prior and the number of absent actions. The best action is chosen
    by logit, because rounding can make priors equal.
    """
    zero = floats.dtype.type(0)
    absent = spread(floats.dtype.type(-math.inf))
    taken = spread(floats.dtype.type(TAKEN_LOGIT if holds_logits else TAKEN_PRIOR))
    floor = spread(floats.dtype.type(LOWEST_LOGIT))
    top = spread(highest)
    zeros = spread(zero)
    amount = zeros
    nowhere = count_from(NOWHERE - LANES)
    best = nowhere
    num_absent = num_actions - width
    at = 0
    while at < width:
        lanes = load_first(logits, start + at, num_actions - at, -math.inf)
        is_absent = equal(lanes, absent)
        num_absent += count_bits(bits_of(is_absent))
        best = smaller(choose(equal(lanes, top), count_from(at), nowhere), best)
        lanes = subtract(lanes, top)
        if holds_logits:
            lanes = larger(lanes, floor)
        else:
            lanes = exponential(lanes)
            amount = add(amount, choose(is_absent, zeros, lanes))
        store(floats, priors + at, choose(is_absent, taken, lanes))
        at = next_lanes(at)
    if not holds_logits:
        amount = spread(total(amount))
        at = 0
        while at < width:
            lanes = load(floats, priors + at)
            store(floats, priors + at, choose(less(lanes, zeros), lanes, divide(lanes, amount)))
            at = next_lanes(at)
    action = lowest(best)
    return action, read(floats, priors + action), num_absent


@inlined
def add_child(row: Row, parent: int, action: int, node: int) -> None:
    """Allocate a node slot and add the node to its parent's blocks with its action's prior."""
    base, floats, ints, layout = row
    record = record_of(base, node)
    above = record_of(base, parent)
    if read(ints, base + FREE_SLOT) > 0:
        write(ints, base + FREE_SLOT, read(ints, record + EDGE))
    else:
        write(ints, base + NUM_SLOTS, read(ints, base + NUM_SLOTS) + 1)
    slot = read(ints, above + NUM_CHILDREN)
    edge = edge_of(slot)
    entry = blocks_of(base, parent, layout) + edge
    write(ints, above + NUM_CHILDREN, slot + 1)
    write(floats, entry + PRIOR_OFFSET, read(floats, priors_of(base, parent, layout) + action))
    write(ints, entry + KEY_OFFSET, make_key(action, node, ints))
    write(floats, record + VISITS, 0.0)
    write(ints, record + PARENT, parent)
    write(ints, record + ACTION, action)
    write(ints, record + EDGE, edge)
    write(ints, record + NUM_CHILDREN, 0)
    write(ints, record + DEPTH, read(ints, above + DEPTH) + 1)
    if parent == 0:
        write(floats, base + read(layout, KEPT_AT) + slot, 0.0)
        gumbel = read(floats, base + read(layout, GUMBEL_AT) + action)
        write(floats, base + read(layout, ROOT_GUMBEL_AT) + slot, gumbel)


@inlined
def expand(
    row: Row,
    rule: Rule,
    parent: int,
    action: int,
    node: int,
    logits: FloatArray,
    start: int,
    highest: float,
) -> None:
    """Write the links and free priors of the node that an edge leads to.

    Its logits begin at `start`. A leaf at the depth limit is re-evaluated and keeps its slot and
    visit count. Chance nodes (odd depths) store probabilities even under Gumbel.
    """
    base, floats, ints, layout = row
    record = record_of(base, node)
    priors = priors_of(base, node, layout)
    is_new = node == next_slot(base, ints)
    if is_new:
        # Do this before writing the priors, so that these stores complete before the vector loads
        # that read them.
        add_child(row, parent, action, node)
    elif read(ints, base + FREE_SLOT) == 0:
        # The slot of this simulation stays unused, as in mctx.
        slot = read(ints, base + NUM_SLOTS)
        clear_record(base, slot, floats, ints)
        write(ints, base + NUM_SLOTS, slot + 1)
    num_actions, width = logits.shape[1], read(layout, WIDTH)
    if rule.is_gumbel and not (rule.has_chance and read(ints, record + DEPTH) % 2 == 1):
        best, prior, num_absent = write_priors(
            logits, start, num_actions, width, highest, True, priors, floats
        )
    else:
        best, prior, num_absent = write_priors(
            logits, start, num_actions, width, highest, False, priors, floats
        )
    write(ints, record + NUM_ABSENT, num_absent)
    write(ints, record + BEST_UNVISITED, best)
    write(floats, record + FREE_PRIOR, prior)
    write(ints, record + CHOICE, make_key(best, 0, ints))
    if is_new:
        rank(row, rule, parent, action)


@inlined
def expectation_change(row: Row, node: int, child: int, q: float) -> float:
    """Return the change in a chance node's expectation when an outcome's Q-value becomes `q`.

    `child` is the offset of the outcome's record.
    """
    base, floats, ints, layout = row
    entry = blocks_of(base, node, layout) + read(ints, child + EDGE)
    known = read(floats, entry)
    # Before its first visit, the outcome had the afterstate's value.
    if read(floats, child + VISITS) == floats.dtype.type(1):
        known = read(floats, record_of(base, node) + RAW_VALUE)
    return read(floats, entry + PRIOR_OFFSET) * (q - known)


@inlined
def back_up(row: Row, rule: Rule, node: int, reward: float, discount: float, value: float) -> int:
    """Store the model output at a node, back it up to the root and return the path length.

    The edge statistics in the blocks are written later, during selection (see `records.Recent`).
    The value of a chance node is either the mean of its returns, as for any node, or the
    expectation over its outcomes. With chance nodes, only the Q-values of actions (edges from even
    depths) update the tree's bounds, because only they are compared.
    """
    base, floats, ints, layout = row
    one = floats.dtype.type(1)
    record = record_of(base, node)
    path = base + read(layout, PATH_AT)
    length = read(ints, base + PATH_LENGTH)
    visits = read(floats, record + VISITS) + one
    write(floats, record + VISITS, visits)
    write(floats, record + VALUE, value)
    write(floats, record + RAW_VALUE, value)
    write(floats, record + REWARD, reward)
    write(floats, record + DISCOUNT, discount)
    write(floats, base + DEPTH_SUM, read(floats, base + DEPTH_SUM) + length)
    low = read(floats, base + LOW)
    high = read(floats, base + HIGH)
    old_low, old_high = low, high
    outcome = value
    mean = value
    for back in range(length):
        level = length - 1 - back
        parent = read(ints, path + level)
        reward = read(floats, record + REWARD)
        discount = read(floats, record + DISCOUNT)
        outcome = reward + discount * outcome
        q = reward + discount * mean
        if not rule.has_chance or level % 2 == 0:
            low = q if q < low else low
            high = q if q > high else high
        below = record
        record = record_of(base, parent)
        visits = read(floats, record + VISITS)
        before = read(floats, record + VALUE)
        if rule.expects_chance and level % 2 == 1:
            mean = before + expectation_change(row, parent, below, q)
            # Adjust the return so that the ancestors' means weight the new expectation by all
            # visits, including the earlier ones.
            outcome = mean * (visits + one) - before * visits
        else:
            mean = (before * visits + outcome) / (visits + one)
        visits += one
        write(floats, record + VALUE, mean)
        write(floats, record + VISITS, visits)
    write(floats, base + LOW, low)
    write(floats, base + HIGH, high)
    stamp = read(ints, base + ROW_STAMP)
    if rule.normalization == TREE and (low < old_low or high > old_high):
        stamp += 1
        write(ints, base + ROW_STAMP, stamp)
    write(ints, record_of(base, node) + STAMP, stamp)
    return length


@inlined
def expand_and_back_up(
    row: Row, rule: Rule, model_output: ModelArrays, selection: IntArray, entry: int
) -> int:
    """Expand the edge at `entry` of `selection` `[4, B]` and back up the model output.

    Returns the path length. If the output is not finite, returns INVALID_OUTPUT and leaves the tree
    unchanged.
    """
    reward, discount, logits, value = model_output
    num_entries = selection.shape[1]
    num_actions = logits.shape[1]
    parent = read(selection, num_entries + entry)
    action = read(selection, 2 * num_entries + entry)
    node = read(selection, 3 * num_entries + entry)
    start = entry * num_actions
    length = INVALID_OUTPUT
    highest, is_usable = scan_logits(logits, start, num_actions)
    is_finite = math.isfinite(read(reward, entry) + read(discount, entry))
    if is_usable and is_finite and math.isfinite(read(value, entry)):
        expand(row, rule, parent, action, node, logits, start, highest)
        length = back_up(
            row, rule, node, read(reward, entry), read(discount, entry), read(value, entry)
        )
    return length
