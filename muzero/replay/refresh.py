"""Reanalyze kernels: find the stalest targets, measure freshness and write new targets.

Shapes: `n` results, `A` actions. A row is a buffer index.
"""

import numpy as np

from mcts.jit import compiled

TARGET_COLUMNS = ("policy", "has_policy", "root_value", "move_value", "target_version")
"""Columns that `write_targets` writes, in order."""

_VERSION_SHIFT = 32
_ROW_MASK = (1 << _VERSION_SHIFT) - 1


@compiled()
def _sift_down(heap, at):  # type: ignore[no-untyped-def]
    """Restore the max-heap property below `at`."""
    size = heap.shape[0]
    key = heap[at]
    while True:
        child = 2 * at + 1
        if child >= size:
            break
        if child + 1 < size and heap[child + 1] > heap[child]:
            child += 1
        if heap[child] <= key:
            break
        heap[at] = heap[child]
        at = child
    heap[at] = key


@compiled()
def oldest_targets(target_version, sampleable, in_flight, count, newest_version):  # type: ignore[no-untyped-def]
    """Return up to `count` sampleable rows with the lowest versions below `newest_version`.

    Rows in flight are skipped, and ties go to the lower row. This takes one pass over the buffer,
    with a heap of keys that pack the version above the row.
    """
    heap = np.empty(count, np.int64)
    size = 0
    limit = np.int64(newest_version) << _VERSION_SHIFT if count > 0 else np.int64(-(1 << 62))
    for row in range(target_version.shape[0]):
        key = (np.int64(target_version[row]) << _VERSION_SHIFT) | row
        if key >= limit or not sampleable[row] or in_flight[row]:
            continue
        if size < count:
            heap[size] = key
            size += 1
            if size < count:
                continue
            for at in range(count // 2 - 1, -1, -1):
                _sift_down(heap, at)
        else:
            heap[0] = key
            _sift_down(heap, 0)
        limit = heap[0]
    return np.sort(heap[:size]) & _ROW_MASK


@compiled()
def fresh_mass(weights, target_version, oldest_fresh_version):  # type: ignore[no-untyped-def]
    """Return the total weight of rows whose target version is at least `oldest_fresh_version`."""
    mass = 0.0
    for row in range(weights.shape[0]):
        mass += weights[row] * (target_version[row] >= oldest_fresh_version)
    return mass


@compiled()
def write_targets(columns, generations, in_flight, rows, generation, result):  # type: ignore[no-untyped-def]
    """Write `result` to `rows` `[n]` of `columns` and return the number of rows written.

    `result` holds the policy `[n, A]`, the root value `[n]`, the value of the played action `[n]`
    and the version. `columns` holds the `TARGET_COLUMNS`. Every written row gains a policy target.

    Rows of another generation are untouched. Rows with an equal or newer version keep their target
    but are no longer in flight.
    """
    policy, has_policy, root_value, move_value, target_version = columns
    new_policy, new_root_value, new_move_value, version = result
    num_written = 0
    for i in range(rows.shape[0]):
        row = rows[i]
        if generations[row] != generation[i]:
            continue
        in_flight[row] = False
        if version > target_version[row]:
            policy[row] = new_policy[i]
            has_policy[row] = True
            root_value[row] = new_root_value[i]
            move_value[row] = new_move_value[i]
            target_version[row] = version
            num_written += 1
    return num_written
