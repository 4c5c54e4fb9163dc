"""Saved and restored trees give the same search results as trees that stayed in memory."""

import numpy as np
import pytest

from mcts import Search, SearchSettings, draw_noise, run
from mcts.layout import ACTION, BEST_UNVISITED, CHOICE, DEPTH, EDGE, FIRST_INT, NUM_CHILDREN, PARENT
from tests.oracles.table_model import TableModel

NUM_ROWS, NUM_ACTIONS, NUM_SIMULATIONS = 5, 4, 24


def make_search(**settings) -> Search:
    return Search(
        SearchSettings(num_simulations=NUM_SIMULATIONS, **settings),
        batch_size=NUM_ROWS,
        num_actions=NUM_ACTIONS,
        dtype=np.float64,
    )


def play(search: Search, model: TableModel, rng: np.random.Generator, states, kept: bool):
    """Search, play the best action and keep the subtrees. Row 0 always starts a new tree."""
    # Actions that were allowed inside the tree may be illegal at the root.
    legal = rng.random((NUM_ROWS, NUM_ACTIONS)) < 0.7
    legal[np.arange(NUM_ROWS), rng.integers(NUM_ACTIONS, size=NUM_ROWS)] = True
    root = model.replant(states) if kept else model.root(states, NUM_SIMULATIONS + 1)
    noise = draw_noise(search.settings, legal, rng)
    output = run(search, model, root, legal, noise, kept=kept)
    actions = output.best_action.copy()
    following = model.successor[states, actions]
    actions[0] = -1
    kept_nodes = search.keep_subtrees(actions)
    model.move_nodes(kept_nodes.source, kept_nodes.num_nodes)
    return output, following


@pytest.mark.parametrize("kind", ["puct", "gumbel"])
def test_restored_trees_give_bitwise_identical_results(kind):
    search, rng = make_search(kind=kind), np.random.default_rng(1)
    model = TableModel.draw(rng, num_actions=NUM_ACTIONS, players=2)
    states = np.arange(NUM_ROWS)
    for move in range(8):
        _, states = play(search, model, rng, states, kept=move > 0)
    arrays = {name: array.copy() for name, array in search.kept_state().items()}
    assert arrays["num_nodes"][0] == 1 and arrays["num_nodes"][1:].max() > 3
    nodes, generator = model.nodes.copy(), rng.bit_generator.state
    restored = make_search(kind=kind)
    restored.restore_kept(arrays)
    for each in (search, restored):
        model.nodes[:] = nodes
        rng.bit_generator.state = generator
        at = states
        outputs = []
        for _ in range(3):
            output, at = play(each, model, rng, at, kept=True)
            outputs.append(output)
        if each is search:
            expected = outputs
    for ours, theirs in zip(outputs, expected, strict=True):
        for name in ("visits", "policy", "value", "qvalues", "best_action", "num_simulations"):
            np.testing.assert_array_equal(getattr(ours, name), getattr(theirs, name), err_msg=name)
    assert (expected[0].num_simulations < NUM_SIMULATIONS).any()  # something was kept


def saved() -> dict[str, np.ndarray]:
    search, rng = make_search(kind="puct"), np.random.default_rng(3)
    model = TableModel.draw(rng, num_actions=NUM_ACTIONS)
    play(search, model, rng, np.arange(NUM_ROWS), kept=False)
    return search.kept_state()


@pytest.mark.parametrize(
    "damage",
    [
        {EDGE: 1000},
        {EDGE: -1},
        {EDGE: 8},
        {NUM_CHILDREN: 1000},
        {NUM_CHILDREN: -1},
        {PARENT: 1000},
        {PARENT: "itself"},
        {ACTION: NUM_ACTIONS},
        {ACTION: -1},
        {CHOICE: 1000},
        {CHOICE: "itself"},
        {CHOICE: NUM_ACTIONS << 32},
        {BEST_UNVISITED: NUM_ACTIONS},
        {DEPTH: 5},
    ],
)
def test_corrupt_links_are_rejected(damage):
    arrays = saved()
    first = int(arrays["num_nodes"][0])  # row 0 started a new tree
    node = first + 1
    assert arrays["links"][node, PARENT - FIRST_INT] >= 0
    [(field, value)] = damage.items()
    arrays["links"][node, field - FIRST_INT] = 1 if value == "itself" else value
    with pytest.raises(ValueError, match="damaged"):
        make_search(kind="puct").restore_kept(arrays)


def test_trees_saved_with_different_settings_are_rejected():
    arrays = saved()
    wider = Search(SearchSettings(kind="puct"), batch_size=NUM_ROWS, num_actions=NUM_ACTIONS + 1)
    smaller = Search(
        SearchSettings(kind="puct", num_simulations=1),
        batch_size=NUM_ROWS,
        num_actions=NUM_ACTIONS,
        dtype=np.float64,
    )
    fewer_rows = Search(
        SearchSettings(kind="puct", num_simulations=NUM_SIMULATIONS),
        batch_size=NUM_ROWS - 1,
        num_actions=NUM_ACTIONS,
        dtype=np.float64,
    )
    for search in (wider, smaller, fewer_rows):
        with pytest.raises(ValueError, match="do not fit this search"):
            search.restore_kept(arrays)
    with pytest.raises(ValueError, match="do not fit this search"):
        make_search(kind="puct").restore_kept(arrays | {"links": arrays["links"][:-1]})


def test_kept_state_requires_keep_subtrees():
    with pytest.raises(RuntimeError, match=r"kept_state requires .* Search\.keep_subtrees"):
        make_search(kind="puct").kept_state()
