"""Memory use and traffic per simulation in large action spaces, measured by counting.

A node is created on the first visit of its action. For unvisited actions, a node stores only the
prior (or logit).
"""

import numpy as np
import pytest

from mcts import ModelOutput, RootOutput, Search, SearchSettings

NARROW, WIDE = 18, 225
KINDS = ["puct", "gumbel"]


def begun(kind: str, num_actions: int, num_simulations: int = 60, num_rows: int = 3):
    """Return an initialized search and random model outputs for its simulations."""
    rng = np.random.default_rng(num_actions)
    settings = SearchSettings(kind=kind, num_simulations=num_simulations)
    search = Search(settings, batch_size=num_rows, num_actions=num_actions)
    logits = rng.normal(0, 3, (num_simulations + 1, num_rows, num_actions)).astype(np.float32)
    values = rng.uniform(-1, 1, (num_simulations + 1, num_rows)).astype(np.float32)
    zeros, ones = np.zeros(num_rows, np.float32), np.ones(num_rows, np.float32)
    answers = [
        ModelOutput(zeros, ones, logit, value)
        for logit, value in zip(logits[1:], values[1:], strict=True)
    ]
    legal = np.ones((num_rows, num_actions), bool)
    search.begin(RootOutput(logits[0], values[0]), legal)
    return search, answers


def searched(kind: str, num_actions: int, num_simulations: int = 60) -> Search:
    search, answers = begun(kind, num_actions, num_simulations)
    for answer in answers:
        assert search.select() is not None
        search.update(answer)
    assert search.select() is None
    return search


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("num_actions", [NARROW, WIDE, 1000])
def test_each_simulation_creates_one_node_regardless_of_action_count(kind, num_actions):
    tree = searched(kind, num_actions).tree
    assert (tree.num_slots == 61).all()
    assert tree.parents.shape == (3, 61)  # there are no slots for further nodes
    # Every node is reached by a distinct (parent, action) pair.
    edges = {
        (row, *edge)
        for row in range(3)
        for edge in zip(tree.parents[row], tree.actions[row], strict=True)
    }
    assert len(edges) == 3 * 61


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("num_simulations", [50, 200, 800])
def test_memory_per_node_grows_far_less_than_the_actions(kind, num_simulations):
    def bytes_per_node(num_actions: int) -> float:
        settings = SearchSettings(kind=kind, num_simulations=num_simulations)
        search = Search(settings, batch_size=4, num_actions=num_actions)
        return search.tree.num_bytes / (4 * (num_simulations + 1))

    ratio = bytes_per_node(WIDE) / bytes_per_node(NARROW)
    assert ratio < 0.75 * WIDE / NARROW
    # Creating a child node for every action would take one 64-byte record per action.
    assert bytes_per_node(WIDE) < 0.35 * WIDE * 64


@pytest.mark.parametrize("kind", KINDS)
def test_numbers_written_per_simulation_grow_far_less_than_the_actions(kind):
    """Counts the elements that changed, which are the logits and little else."""

    def written(num_actions: int) -> float:
        search, answers = begun(kind, num_actions)
        ints = search.tree.arrays[1]
        start, total = ints.copy(), np.zeros(len(ints), bool)
        for answer in answers:
            search.select()
            search.update(answer)
            total |= ints != start
        return float(total.sum()) / (3 * 60)

    narrow, wide = written(NARROW), written(WIDE)
    assert NARROW <= narrow < NARROW + 32
    assert WIDE <= wide < WIDE + 32
    assert wide / narrow < 0.6 * WIDE / NARROW


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("num_actions", [NARROW, WIDE])
def test_simulation_reads_priors_of_only_two_nodes(kind, num_actions):
    """Overwriting the priors of all other nodes with NaN during a simulation has no effect."""
    search, answers = begun(kind, num_actions)
    reference, _ = begun(kind, num_actions)
    rows = np.arange(3)
    for answer in answers:
        selection, expected = search.select(), reference.select()
        for mine, theirs in zip(selection, expected, strict=True):
            np.testing.assert_array_equal(mine, theirs)
        free = search.tree.free_priors
        hidden = np.ones(free.shape[:2], bool)
        hidden[rows, selection.parent] = hidden[rows, selection.node] = False
        kept = free[hidden]
        free[hidden] = np.nan
        search.update(answer)
        reference.update(answer)
        free[hidden] = kept
    assert search.select() is None and reference.select() is None
    assert search.tree.depths.max() >= 3
    np.testing.assert_array_equal(search.result().visits, reference.result().visits)
    np.testing.assert_array_equal(search.tree.values, reference.tree.values)
