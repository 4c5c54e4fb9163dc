"""Memory layout of a tree as the kernels see it. `mcts.tree` exposes it as arrays.

Each row is one contiguous region, accessed both as floats and as integers of the same width:

    header | node records | free priors of each node | child blocks of each node | root data

A node record has 16 fields, which is one cache line in float32. float32 counts are exact up to
2**24. "Free priors" are the priors of the actions that are still unvisited.

The statistics of a node's visited children are stored with the parent, in blocks of eight, in order
of first visit. Eight children can therefore be compared with one SIMD operation, and the memory
traffic and time of a visit depend on the number of visited children rather than on `A`. Unvisited
actions differ only in their prior, so selection needs only the best one.
"""

import math

import numpy as np

from mcts.base import FloatArray, IntArray
from mcts.jit import inlined
from mcts.vectors import LANES, bits_per_number, read, write

# Float fields of a node record. REWARD and DISCOUNT belong to the incoming edge. FREE_PRIOR is the
# prior (Gumbel: logit) of the best unvisited action. FREE_WEIGHT (Gumbel only) is the total weight
# of all unvisited actions relative to that one.
VISITS, VALUE, RAW_VALUE, REWARD, DISCOUNT, FREE_PRIOR, FREE_WEIGHT = range(7)
# Integer fields. CHOICE is the key (see below) of the cached selection, and STAMP is the value of
# ROW_STAMP when it was computed. EDGE is the offset of the incoming edge's Q-value in the parent's
# blocks; in a freed slot it is the next slot of the free list (0: none).
FIRST_INT = 7
(
    STAMP, PARENT, ACTION, EDGE, NUM_CHILDREN, CHOICE, NUM_ABSENT, BEST_UNVISITED, DEPTH,
) = range(FIRST_INT, 16)  # fmt: skip
RECORD = 16

# Sentinels for BEST_UNVISITED (no unvisited action) and STAMP (never equal to a ROW_STAMP).
NOTHING_LEFT = -1
STALE = -1

# Float fields of a row header: the minimum and maximum `reward + discount * value` seen, the sum of
# the simulation depths, and the forced-playout coefficient of the root (0: disabled).
LOW, HIGH, DEPTH_SUM, FORCED_PLAYOUTS = range(4)
# Integer fields: the number of actions that sequential halving starts with, the number of allocated
# node slots, the head of the free list (0: empty), the root visits inherited from an earlier
# search, the length of the path to the selected node, and a counter of the changes to the Q-value
# bounds that invalidate cached selections.
NUM_CONSIDERED, NUM_SLOTS, FREE_SLOT, NUM_KEPT, PATH_LENGTH, ROW_STAMP = range(4, 10)
HEADER = 16

# A block starts with the Q-values of its edges (EDGE points here). Their priors (Gumbel: logits),
# visit counts and keys follow at these offsets.
PRIOR_OFFSET, VISITS_OFFSET, KEY_OFFSET = LANES, 2 * LANES, 3 * LANES
BLOCK = 4 * LANES

# Entries of the layout array passed to every kernel: elements per row, `A`, padded `A`, elements in
# the blocks of one node, and the offset of each section within a row.
(
    STRIDE, NUM_ACTIONS, WIDTH, BLOCKS_SIZE,
    PRIORS_AT, BLOCKS_AT, GUMBEL_AT, ROOT_GUMBEL_AT, KEPT_AT, SCRATCH_AT, PATH_AT,
) = range(11)  # fmt: skip

# Sentinels for padding and for actions that are illegal, absent or visited (the prior of a visited
# action moves to the node's blocks). Real priors are non-negative, and real logits are clamped to
# at least -1e9.
TAKEN_PRIOR = -1.0
TAKEN_LOGIT = -1e30
FREE_LOGITS_ABOVE = -1e20
LOWEST_LOGIT = -1e9


def padded(count: int) -> int:
    """Round `count` up to a multiple of `LANES`."""
    return -(-count // LANES) * LANES


def make_layout(num_nodes: int, num_actions: int) -> tuple[np.ndarray, int]:
    """Return the layout array and the row stride for trees with `num_nodes` node slots."""
    width = padded(num_actions)
    capacity = padded(max(1, min(num_actions, num_nodes - 1)))
    layout = np.zeros(11, np.int64)
    layout[[NUM_ACTIONS, WIDTH, BLOCKS_SIZE]] = num_actions, width, 4 * capacity
    end = HEADER + num_nodes * RECORD
    for part, size in (
        (PRIORS_AT, num_nodes * width),
        (BLOCKS_AT, num_nodes * 4 * capacity),
        (GUMBEL_AT, width),
        (ROOT_GUMBEL_AT, capacity),
        (KEPT_AT, capacity),
        (SCRATCH_AT, capacity),
        (PATH_AT, num_nodes + 1),
    ):
        # In float32, every section is aligned to a cache line.
        layout[part] = end
        end += math.ceil(size / RECORD) * RECORD
    layout[STRIDE] = end
    return layout, end


@inlined
def record_of(base: int, node: int) -> int:
    """Return the offset of a node's record, given the offset `base` of its row."""
    return base + HEADER + node * RECORD


@inlined
def priors_of(base: int, node: int, layout: IntArray) -> int:
    """Return the offset of a node's free priors."""
    return base + read(layout, PRIORS_AT) + node * read(layout, WIDTH)


@inlined
def blocks_of(base: int, node: int, layout: IntArray) -> int:
    """Return the offset of a node's child blocks."""
    return base + read(layout, BLOCKS_AT) + node * read(layout, BLOCKS_SIZE)


@inlined
def edge_of(slot: int) -> int:
    """Return the offset of the Q-value of child number `slot` within a node's blocks."""
    return (slot // LANES) * BLOCK + slot % LANES


# A key packs an action (high bits) and the node it leads to (low bits), so keys sort by action.
# Node 0 means unvisited, since the root is never a child.
@inlined
def key_shift(ints: IntArray) -> int:
    """Return the number of key bits that hold the node index: half of the integer width."""
    return bits_per_number(ints) >> 1


@inlined
def node_of(key: int, ints: IntArray) -> int:
    """Return the node of a key, or 0 if its action is unvisited."""
    return key & ((1 << key_shift(ints)) - 1)


@inlined
def action_of(key: int, ints: IntArray) -> int:
    """Return the action of a key."""
    return key >> key_shift(ints)


@inlined
def make_key(action: int, node: int, ints: IntArray) -> int:
    """Pack an action and the node it leads to (0 if unvisited) into a key."""
    return (action << key_shift(ints)) | node


@inlined
def next_slot(base: int, ints: IntArray) -> int:
    """Return the index of the next node to allocate in a row."""
    free = read(ints, base + FREE_SLOT)
    return free if free > 0 else read(ints, base + NUM_SLOTS)


@inlined
def clear_record(base: int, node: int, floats: FloatArray, ints: IntArray) -> None:
    """Reset a node's record to the unused state."""
    record = record_of(base, node)
    for field in range(FIRST_INT):
        write(floats, record + field, 0.0)
    for field in range(FIRST_INT, RECORD):
        write(ints, record + field, 0)
    write(ints, record + PARENT, -1)
    write(ints, record + ACTION, -1)
