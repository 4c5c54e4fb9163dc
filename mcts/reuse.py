"""Kernels for subtree reuse: the subtree under the played action becomes the next tree."""

from mcts.base import FloatArray, IntArray
from mcts.jit import kernel
from mcts.layout import (
    ACTION,
    BLOCK,
    CHOICE,
    DEPTH,
    EDGE,
    FIRST_INT,
    FREE_LOGITS_ABOVE,
    FREE_SLOT,
    GUMBEL_AT,
    HIGH,
    KEPT_AT,
    KEY_OFFSET,
    LOW,
    NUM_CHILDREN,
    NUM_KEPT,
    NUM_SLOTS,
    PARENT,
    PRIOR_OFFSET,
    RECORD,
    ROOT_GUMBEL_AT,
    STALE,
    STAMP,
    STRIDE,
    TAKEN_LOGIT,
    TAKEN_PRIOR,
    VALUE,
    VISITS,
    VISITS_OFFSET,
    WIDTH,
    action_of,
    blocks_of,
    clear_record,
    edge_of,
    make_key,
    node_of,
    priors_of,
    record_of,
)
from mcts.records import Trees


@kernel
def _child_of(base: int, node: int, action: int, ints: IntArray, layout: IntArray) -> int:
    """Return the child that an action leads to, or 0 if there is none."""
    blocks = blocks_of(base, node, layout)
    for slot in range(ints[record_of(base, node) + NUM_CHILDREN]):
        key = ints[blocks + edge_of(slot) + KEY_OFFSET]
        if action_of(key, ints) == action:
            return node_of(key, ints)
    return 0


@kernel
def _number_subtree(
    base: int, top: int, ints: IntArray, layout: IntArray, new_index: IntArray, source: IntArray
) -> int:
    """Renumber the subtree of `top` and return its size.

    `top` becomes 0 and its descendants become 1, 2, ... in the order of their old indices. A new
    index never exceeds the old one, so the records can be moved in place in ascending order.
    """
    num_slots = ints[base + NUM_SLOTS]
    for node in range(num_slots):
        new_index[node] = 0
    # `source` first serves as the queue of a breadth-first traversal.
    source[0] = top
    count = 1
    done = 0
    while done < count:
        node = source[done]
        done += 1
        blocks = blocks_of(base, node, layout)
        for slot in range(ints[record_of(base, node) + NUM_CHILDREN]):
            child = node_of(ints[blocks + edge_of(slot) + KEY_OFFSET], ints)
            new_index[child] = 1
            source[count] = child
            count += 1
    count = 1
    for node in range(1, num_slots):
        if new_index[node] != 0:
            new_index[node] = count
            source[count] = node
            count += 1
    return count


@kernel
def _move(
    base: int,
    old: int,
    new: int,
    new_index: IntArray,
    floats: FloatArray,
    ints: IntArray,
    layout: IntArray,
) -> None:
    """Move a node to a new slot and renumber the nodes it refers to."""
    source, target = record_of(base, old), record_of(base, new)
    for field in range(FIRST_INT):
        floats[target + field] = floats[source + field]
    for field in range(FIRST_INT, RECORD):
        ints[target + field] = ints[source + field]
    ints[target + PARENT] = new_index[ints[target + PARENT]]
    choice = ints[target + CHOICE]
    ints[target + CHOICE] = make_key(
        action_of(choice, ints), new_index[node_of(choice, ints)], ints
    )
    source, target = priors_of(base, old, layout), priors_of(base, new, layout)
    for action in range(layout[WIDTH]):
        floats[target + action] = floats[source + action]
    num_children = ints[record_of(base, new) + NUM_CHILDREN]
    source, target = blocks_of(base, old, layout), blocks_of(base, new, layout)
    for block in range(0, num_children * 4, BLOCK):
        for number in range(block, block + KEY_OFFSET):
            floats[target + number] = floats[source + number]
        for number in range(block + KEY_OFFSET, block + BLOCK):
            ints[target + number] = ints[source + number]
    for slot in range(num_children):
        place = target + edge_of(slot) + KEY_OFFSET
        key = ints[place]
        ints[place] = make_key(action_of(key, ints), new_index[node_of(key, ints)], ints)


@kernel
def keep_subtrees(
    low_row: int,
    high_row: int,
    has_chance: bool,
    actions: IntArray,
    outcomes: IntArray,
    new_index: IntArray,
    source: IntArray,
    num_nodes: IntArray,
    trees: Trees,
) -> None:
    """Move the subtree under each row's action `[B]` to the root, in place.

    A row without such a subtree is left with an empty root. With `has_chance`, the subtree is the
    one under the action and its outcome `[B]`. Fills `source` `[B, N + 1]` and `num_nodes` `[B]` as
    described in `KeptSubtrees`; `new_index` `[B, N + 1]` is scratch space.
    """
    floats, ints, layout = trees
    for row in range(low_row, high_row):
        base = row * layout[STRIDE]
        root = record_of(base, 0)
        source[row] = -1
        num_nodes[row] = 0
        ints[base + FREE_SLOT] = 0
        top = _child_of(base, 0, actions[row], ints, layout)
        if has_chance and top != 0:
            top = _child_of(base, top, outcomes[row], ints, layout)
        if top == 0:
            clear_record(base, 0, floats, ints)
            ints[base + NUM_SLOTS] = 1
            continue
        top_depth = ints[record_of(base, top) + DEPTH]
        count = _number_subtree(base, top, ints, layout, new_index[row], source[row])
        for node in range(count):
            _move(base, source[row, node], node, new_index[row], floats, ints, layout)
            ints[record_of(base, node) + DEPTH] -= top_depth
        for number in range(count, source.shape[1]):
            source[row, number] = -1
        ints[root + PARENT] = -1
        ints[root + ACTION] = -1
        ints[base + NUM_SLOTS] = count
        num_nodes[row] = count


@kernel
def _free_subtree(
    base: int, top: int, floats: FloatArray, ints: IntArray, layout: IntArray
) -> None:
    """Free the slots of `top`, already detached from its parent, and of all its descendants."""
    node = top
    while True:
        record = record_of(base, node)
        while ints[record + NUM_CHILDREN] > 0:
            ints[record + NUM_CHILDREN] -= 1
            edge = blocks_of(base, node, layout) + edge_of(ints[record + NUM_CHILDREN])
            node = node_of(ints[edge + KEY_OFFSET], ints)
            record = record_of(base, node)
        parent = ints[record + PARENT]
        clear_record(base, node, floats, ints)
        ints[record + EDGE] = ints[base + FREE_SLOT]
        ints[base + FREE_SLOT] = node
        if node == top:
            break
        node = parent


@kernel
def attach_kept_children(
    low_row: int,
    high_row: int,
    is_gumbel: bool,
    has_chance: bool,
    trees: Trees,
) -> None:
    """Attach the kept children to the roots from `init_roots`, pruning illegal and absent ones.

    Each root's value becomes the mean of its network value and the Q-values of its inherited
    visits. The tree's bounds are recomputed from the root's network value and the Q-values in the
    tree (with `has_chance`, only those of actions).
    """
    floats, ints, layout = trees
    one = floats.dtype.type(1)
    lowest_free = floats.dtype.type(FREE_LOGITS_ABOVE if is_gumbel else 0)
    taken = TAKEN_LOGIT if is_gumbel else TAKEN_PRIOR
    for row in range(low_row, high_row):
        base = row * layout[STRIDE]
        root = record_of(base, 0)
        priors = priors_of(base, 0, layout)
        blocks = blocks_of(base, 0, layout)
        num_kept = floats.dtype.type(0)
        total = floats[root + VALUE]
        num_children = 0
        for slot in range(ints[root + NUM_CHILDREN]):
            edge = blocks + edge_of(slot)
            key = ints[edge + KEY_OFFSET]
            child, action = node_of(key, ints), action_of(key, ints)
            prior = floats[priors + action]
            if prior < lowest_free:
                _free_subtree(base, child, floats, ints, layout)
                continue
            # Compact the remaining children toward the start of the blocks.
            visits, q = floats[edge + VISITS_OFFSET], floats[edge]
            edge = blocks + edge_of(num_children)
            floats[edge] = q
            floats[edge + PRIOR_OFFSET] = prior
            floats[edge + VISITS_OFFSET] = visits
            ints[edge + KEY_OFFSET] = key
            ints[record_of(base, child) + EDGE] = edge_of(num_children)
            floats[base + layout[KEPT_AT] + num_children] = visits
            gumbel = floats[base + layout[GUMBEL_AT] + action]
            floats[base + layout[ROOT_GUMBEL_AT] + num_children] = gumbel
            floats[priors + action] = taken
            num_children += 1
            num_kept += visits
            total += visits * q
        ints[root + NUM_CHILDREN] = num_children
        floats[root + VISITS] = num_kept + one
        floats[root + VALUE] = total / (num_kept + one)
        ints[base + NUM_KEPT] = int(num_kept)
        for node in range(1, ints[base + NUM_SLOTS]):
            record = record_of(base, node)
            ints[record + STAMP] = STALE  # the tree's bounds have changed
            if ints[record + PARENT] >= 0 and not (has_chance and ints[record + DEPTH] % 2 == 0):
                q = floats[blocks_of(base, ints[record + PARENT], layout) + ints[record + EDGE]]
                floats[base + LOW] = min(floats[base + LOW], q)
                floats[base + HIGH] = max(floats[base + HIGH], q)
