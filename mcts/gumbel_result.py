"""Root statistics of a finished Gumbel search."""

import math

from mcts.completed_q import complete
from mcts.gumbel_choice import choose_at_root
from mcts.jit import kernel
from mcts.layout import (
    DEPTH_SUM,
    FREE_LOGITS_ABOVE,
    KEPT_AT,
    KEY_OFFSET,
    NUM_CHILDREN,
    PRIOR_OFFSET,
    STRIDE,
    VALUE,
    VISITS_OFFSET,
    action_of,
    blocks_of,
    edge_of,
    priors_of,
    record_of,
)
from mcts.puct_choice import no_recent_edge
from mcts.records import Constants, Output, Row, Rule, Trees


@kernel
def summarise_gumbel(
    low_row: int,
    high_row: int,
    constants: Constants,
    trees: Trees,
    output: Output,
) -> None:
    """Write the results: the improved policy and the best of the most visited actions."""
    rule = Rule(True, *constants)
    floats, ints, layout = trees
    visits, policy, value, qvalues, best_action, best_value, depth, num_made = output
    num_actions = policy.shape[1]
    for row in range(low_row, high_row):
        base = row * layout[STRIDE]
        tree = Row(base, *trees)
        root = record_of(base, 0)
        blocks = blocks_of(base, 0, layout)
        priors = priors_of(base, 0, layout)
        root_value = floats[root + VALUE]
        recent = no_recent_edge(tree, blocks)
        offset, factor, unvisited = complete(tree, rule, 0, blocks, recent)
        visits[row] = 0
        qvalues[row] = root_value
        for action in range(num_actions):
            logit = floats[priors + action]
            policy[row, action] = logit + unvisited if logit > FREE_LOGITS_ABOVE else -math.inf
        most = 0  # counts only visits from the current search
        for slot in range(ints[root + NUM_CHILDREN]):
            edge = blocks + edge_of(slot)
            action = action_of(ints[edge + KEY_OFFSET], ints)
            count = floats[edge + VISITS_OFFSET]
            visits[row, action] = int(count)
            most = max(most, int(count - floats[base + layout[KEPT_AT] + slot]))
            q = floats[edge]
            qvalues[row, action] = q
            policy[row, action] = floats[edge + PRIOR_OFFSET] + (q - offset) * factor
        highest = -math.inf
        for action in range(num_actions):
            if policy[row, action] > highest:
                highest = policy[row, action]
        total = 0.0
        for action in range(num_actions):
            policy[row, action] = math.exp(policy[row, action] - highest)
            total += policy[row, action]
        for action in range(num_actions):
            policy[row, action] /= total
        best = action_of(choose_at_root(tree, rule, most), ints)
        value[row] = root_value
        best_action[row] = best
        best_value[row] = qvalues[row, best]
        depth[row] = floats[base + DEPTH_SUM] / max(num_made[row], 1)
