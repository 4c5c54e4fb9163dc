"""Root statistics of a finished PUCT search, and early stopping."""

from mcts.base import IntArray
from mcts.forced import prune_target
from mcts.jit import kernel
from mcts.layout import (
    BEST_UNVISITED,
    DEPTH_SUM,
    FORCED_PLAYOUTS,
    KEY_OFFSET,
    NOTHING_LEFT,
    NUM_CHILDREN,
    STRIDE,
    VALUE,
    VISITS,
    VISITS_OFFSET,
    action_of,
    blocks_of,
    edge_of,
    priors_of,
    record_of,
)
from mcts.records import Constants, Output, Row, Rule, Trees


@kernel
def summarise_puct(
    low_row: int,
    high_row: int,
    constants: Constants,
    trees: Trees,
    output: Output,
) -> None:
    """Write the results: the visit distribution and the most visited action.

    Ties go to the higher Q-value, then to the lower action. With forced playouts, the distribution
    comes from `prune_target`.
    """
    rule = Rule(False, *constants)
    floats, ints, layout = trees
    visits, policy, value, qvalues, best_action, best_value, depth, num_made = output
    for row in range(low_row, high_row):
        base = row * layout[STRIDE]
        record = record_of(base, 0)
        blocks = blocks_of(base, 0, layout)
        root_value = floats[record + VALUE]
        num_visits = floats[record + VISITS] - 1
        visits[row] = 0
        qvalues[row] = root_value
        best = 0
        if num_visits == 0:  # no simulations yet, so use the prior
            priors = priors_of(base, 0, layout)
            for action in range(policy.shape[1]):
                policy[row, action] = max(floats[priors + action], 0)
            best = int(ints[record + BEST_UNVISITED])
        else:
            policy[row] = 0
            most = 0.0
            for slot in range(ints[record + NUM_CHILDREN]):
                edge = blocks + edge_of(slot)
                action = action_of(ints[edge + KEY_OFFSET], ints)
                count = floats[edge + VISITS_OFFSET]
                q = floats[edge]
                visits[row, action] = int(count)
                qvalues[row, action] = q
                policy[row, action] = count / num_visits
                is_equal = count == most
                if (
                    count > most
                    or (is_equal and q > qvalues[row, best])
                    or (is_equal and q == qvalues[row, best] and action < best)
                ):
                    most = count
                    best = action
            if floats[base + FORCED_PLAYOUTS] > 0:
                prune_target(Row(base, *trees), rule, best, policy[row])
        value[row] = root_value
        best_action[row] = best
        best_value[row] = qvalues[row, best]
        depth[row] = floats[base + DEPTH_SUM] / max(num_made[row], 1)


@kernel
def stop_puct(
    low: int,
    high: int,
    constants: Constants,
    trees: Trees,
    num_made: int,
    selection: IntArray,
    num_planned: IntArray,
) -> None:
    """Stop the rows whose most visited action leads by more than the remaining simulations.

    A row is stopped by lowering its entry in `num_planned` `[B]`.
    """
    floats, ints, layout = trees
    for entry in range(low, high):
        row = selection[0, entry]
        base = row * layout[STRIDE]
        record = record_of(base, 0)
        blocks = blocks_of(base, 0, layout)
        num_children = ints[record + NUM_CHILDREN]
        most = 0
        second = 0
        for slot in range(num_children):
            count = int(floats[blocks + edge_of(slot) + VISITS_OFFSET])
            if count > most:
                second = most
                most = count
            elif count > second:
                second = count
        num_left = num_planned[row] - num_made
        is_only_action = num_children == 1 and ints[record + BEST_UNVISITED] == NOTHING_LEFT
        if most - second > num_left or is_only_action:
            num_planned[row] = min(num_planned[row], num_made)
