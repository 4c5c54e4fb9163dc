"""One simulation for a batch of trees: expand, back up, and traverse to the next edge.

Selection at a single node is implemented in `puct_choice`, `gumbel_choice` and `chance_choice`. It
depends only on that node's statistics and on the tree's bounds, which rarely change. It is
therefore computed during backup, when the node is in the L1 cache and the nodes of a path can be
processed independently. The traversal only reads the cached selections.
"""

from mcts.base import IntArray, ModelArrays
from mcts.chance_choice import choose_outcome
from mcts.expansion import INVALID_OUTPUT, expand_and_back_up
from mcts.forced import forced_key
from mcts.gumbel_choice import choose_at_root, choose_below
from mcts.jit import inlined, kernel
from mcts.kernels import NO_FAULT
from mcts.layout import (
    BEST_UNVISITED,
    CHOICE,
    DEPTH,
    NUM_CHILDREN,
    NUM_KEPT,
    PATH_AT,
    PATH_LENGTH,
    ROW_STAMP,
    STAMP,
    STRIDE,
    VISITS,
    action_of,
    blocks_of,
    make_key,
    next_slot,
    node_of,
    record_of,
)
from mcts.puct_choice import choose_puct, no_recent_edge, recent_edge, write_edge
from mcts.ranking import rank
from mcts.records import Constants, Recent, Row, Rule, Trees
from mcts.vectors import read, write


@inlined
def _decide(row: Row, rule: Rule, node: int, recent: Recent) -> int:
    """Select at a node with children, cache the selection and return its key."""
    record = record_of(row.base, node)
    blocks = blocks_of(row.base, node, row.layout)
    if rule.has_chance and read(row.ints, record + DEPTH) % 2 == 1:
        key = int(choose_outcome(row, node, blocks, recent))
    elif rule.is_gumbel:
        key = int(choose_below(row, rule, node, blocks, recent))
    else:
        key = int(choose_puct(row, rule, node, blocks, recent))
    write_edge(row, blocks, recent)
    write(row.ints, record + CHOICE, key)
    write(row.ints, record + STAMP, read(row.ints, row.base + ROW_STAMP))
    return key


@kernel
def _decide_again(row: Row, rule: Rule, node: int) -> int:
    """Repeat `_decide` after the tree's bounds have changed. This is rare, so it is not inlined."""
    blocks = blocks_of(row.base, node, row.layout)
    return _decide(row, rule, node, no_recent_edge(row, blocks))


@inlined
def _choice_at(row: Row, rule: Rule, node: int, stamp: int) -> int:
    """Return the key of a node's cached selection, recomputing it if the bounds have changed."""
    record = record_of(row.base, node)
    key = int(read(row.ints, record + CHOICE))
    if read(row.ints, record + STAMP) != stamp and read(row.ints, record + NUM_CHILDREN) > 0:
        key = _decide_again(row, rule, node)
    return key


@inlined
def _choice_at_root(row: Row, rule: Rule, index: int, stamp: int) -> int:
    """Return the key of the root action for row `index`.

    Gumbel follows the row's halving schedule. PUCT uses its cached selection unless a playout is
    forced.
    """
    if rule.is_gumbel:
        visits = int(read(row.floats, record_of(row.base, 0) + VISITS))
        num_made = visits - read(row.ints, row.base + NUM_KEPT) - 1
        considered = read(rule.schedule, index * rule.schedule.shape[1] + num_made)
        return int(choose_at_root(row, rule, considered))
    key = _choice_at(row, rule, 0, stamp)
    forced = forced_key(row)
    return key if forced == 0 else int(forced)


@inlined
def _walk(row: Row, rule: Rule, index: int, entry: int, selection: IntArray) -> None:
    """Follow the cached selections from the root and write the edge to evaluate next.

    `selection` is `[4, B]`: row, parent, action and node.
    """
    ints = row.ints
    path = row.base + read(row.layout, PATH_AT)
    stamp = read(ints, row.base + ROW_STAMP)
    key = _choice_at_root(row, rule, index, stamp)
    node = 0
    depth = 0
    while True:
        write(ints, path + depth, node)
        child = node_of(key, ints)
        depth += 1
        if child == 0 or depth >= rule.max_depth:
            break
        node = child
        key = _choice_at(row, rule, node, stamp)
    num_entries = selection.shape[1]
    write(ints, row.base + PATH_LENGTH, depth)
    write(selection, num_entries + entry, node)
    write(selection, 2 * num_entries + entry, action_of(key, ints))
    # An existing child means that the depth limit was reached, so it is re-evaluated.
    following = child if child != 0 else next_slot(row.base, ints)
    write(selection, 3 * num_entries + entry, following)


@inlined
def _start(low: int, high: int, rule: Rule, trees: Trees, selection: IntArray) -> None:
    """Select the first edge of the newly initialized rows `[low, high)`."""
    _, ints, layout = trees
    for index in range(low, high):
        row = Row(index * read(layout, STRIDE), *trees)
        rank(row, rule, 0, -1)
        if not rule.is_gumbel:
            record = record_of(row.base, 0)
            write(ints, record + STAMP, read(ints, row.base + ROW_STAMP))
            if read(ints, record + NUM_CHILDREN) > 0:
                blocks = blocks_of(row.base, 0, layout)
                _decide(row, rule, 0, no_recent_edge(row, blocks))
            else:
                write(ints, record + CHOICE, make_key(read(ints, record + BEST_UNVISITED), 0, ints))
        _walk(row, rule, index, index, selection)


@inlined
def _step(
    low: int,
    high: int,
    rule: Rule,
    trees: Trees,
    model_output: ModelArrays,
    selection: IntArray,
    following: IntArray,
) -> int:
    """Apply the model output for entries `[low, high)` of `selection`, and fill `following`.

    Returns the first entry whose output is not finite, or NO_FAULT. The tree of such an entry is
    left unchanged.
    """
    _, ints, layout = trees
    fault = NO_FAULT
    num_entries = selection.shape[1]
    stride = read(layout, STRIDE)
    for entry in range(low, high):
        index = read(selection, entry)
        row = Row(index * stride, *trees)
        length = expand_and_back_up(row, rule, model_output, selection, entry)
        if length == INVALID_OUTPUT:
            fault = entry if fault == NO_FAULT else fault
            continue
        node = read(selection, 3 * num_entries + entry)
        path = row.base + read(layout, PATH_AT)
        # The Gumbel root selects by its schedule, at the start of the traversal.
        for back in range(length - 1 if rule.is_gumbel else length):
            above = read(ints, path + length - 1 - back)
            _decide(row, rule, above, recent_edge(row, node))
            node = above
        if rule.is_gumbel:
            write_edge(row, blocks_of(row.base, 0, layout), recent_edge(row, node))
        _walk(row, rule, index, entry, following)
    return fault


# Entry points. `is_gumbel` is a constant in each, so the compiler removes the other rule.


@kernel
def start_puct(
    low: int, high: int, constants: Constants, trees: Trees, selection: IntArray
) -> None:
    """Run `_start` with PUCT."""
    _start(low, high, Rule(False, *constants), trees, selection)


@kernel
def start_gumbel(
    low: int, high: int, constants: Constants, trees: Trees, selection: IntArray
) -> None:
    """Run `_start` with Gumbel MuZero."""
    _start(low, high, Rule(True, *constants), trees, selection)


@kernel
def step_puct(
    low: int,
    high: int,
    constants: Constants,
    trees: Trees,
    model_output: ModelArrays,
    selection: IntArray,
    following: IntArray,
) -> int:
    """Run `_step` with PUCT."""
    return _step(low, high, Rule(False, *constants), trees, model_output, selection, following)


@kernel
def step_gumbel(
    low: int,
    high: int,
    constants: Constants,
    trees: Trees,
    model_output: ModelArrays,
    selection: IntArray,
    following: IntArray,
) -> int:
    """Run `_step` with Gumbel MuZero."""
    return _step(low, high, Rule(True, *constants), trees, model_output, selection, following)
