"""Value targets derived from a finished search. Shapes: `B` roots, `A` actions or candidates."""

import numpy as np

from mcts.base import FloatArray, SearchOutput


def root_value(output: SearchOutput, kind: str) -> FloatArray:
    """Returns the `[B]` root values that become value targets.

    Args:
        kind: The value of `search.root_value`. `mean` averages all backups, so it includes the
            poor actions that Gumbel's sequential halving visits on purpose and underestimates
            the value of the search policy. `policy` is the expected Q-value under the search
            policy. `best` is the Q-value of the chosen action.
    """
    if kind == "mean":
        return output.value
    if kind == "best":
        return output.best_value
    return expected_qvalue(output)


def expected_qvalue(output: SearchOutput) -> FloatArray:
    """Returns the `[B]` mean Q-value of the visited actions, weighted by the search policy.

    Unvisited actions are left out because the search has no estimate of their own for them.
    """
    # The floor keeps the mean defined if the policy underflows at every visited action.
    weights = np.where(output.visits > 0, output.policy + 1e-30, 0.0)
    expected: FloatArray = (weights * output.qvalues).sum(axis=1) / weights.sum(axis=1)
    return expected.astype(output.value.dtype)
