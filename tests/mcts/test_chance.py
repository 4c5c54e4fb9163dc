"""Chance nodes combined with the other search options and tools, and invalid use."""

import dataclasses

import numpy as np
import pytest

from mcts import AlternatingModel, Search, SearchSettings, run
from mcts.export import principal_variation, to_dict, to_dot, to_text
from mcts.pipeline import SearchPair, run_pipelined
from tests.oracles.table_model import ChanceTable

KINDS = ["puct", "gumbel"]


def search_table(settings, model, num_rows, legal=None):
    """Search the table's first states and return the search and its output."""
    search = Search(settings, batch_size=num_rows, num_actions=model.num_actions)
    root = model.root(np.arange(num_rows), settings.num_simulations + 1)
    legal = np.ones(root.prior_logits.shape, bool) if legal is None else legal
    return search, run(search, AlternatingModel(model, search), root, legal)


@pytest.mark.parametrize("kind", KINDS)
def test_outcomes_are_visited_in_proportion_to_their_probability(kind):
    model = ChanceTable.draw(np.random.default_rng(0), num_actions=1, num_outcomes=6)
    settings = SearchSettings(kind=kind, num_simulations=1001, max_depth=2, num_chance_outcomes=6)
    search, _ = search_table(settings, model, 4)
    counts, sigma = search.tree.child_visits[:, 1], search.tree.priors[:, 1]
    assert (counts.sum(axis=1) == 1000).all()
    # The D'Hondt method never allocates less than the rounded-down quota.
    assert (counts >= np.floor(sigma * 1000 - 1e-3)).all()
    np.testing.assert_allclose(counts / 1000, sigma, atol=2e-3)


def test_alternating_model_requires_chance_nodes():
    search = Search(SearchSettings(), batch_size=1, num_actions=2)
    with pytest.raises(ValueError, match="num_chance_outcomes=0"):
        AlternatingModel(ChanceTable.draw(np.random.default_rng(0)), search)


@pytest.mark.parametrize(
    ("kind_of_node", "name"),
    [
        ("afterstates", "chance_logits"),
        ("afterstates", "value"),
        ("states", "prior_logits"),
        ("states", "reward"),
        ("states", "discount"),
        ("states", "value"),
    ],
)
@pytest.mark.parametrize("fault", ["shape", "nan"])
def test_invalid_model_output_is_reported(kind_of_node, name, fault):
    model = ChanceTable.draw(np.random.default_rng(0))

    class Faulty:
        def __getattr__(self, asked):
            def answer(selection):
                output = getattr(model, asked)(selection)
                if asked == kind_of_node:
                    values = getattr(output, name).copy()
                    values[0] = np.nan
                    values = values[..., None] if fault == "shape" else values
                    fields = {field: getattr(output, field) for field in output.__slots__}
                    output = type(output)(**{**fields, name: values})
                return output

            return answer

    settings = SearchSettings(num_simulations=20, num_chance_outcomes=3)
    search = Search(settings, batch_size=2, num_actions=4)
    root = model.root(np.arange(2), 21)
    expected = {"shape": f"{name} has shape", "nan": "non-finite values: row"}[fault]
    with pytest.raises(ValueError, match=expected):
        run(search, AlternatingModel(Faulty(), search), root, np.ones((2, 4), bool))


def test_keep_subtrees_validates_chance_outcomes():
    model = ChanceTable.draw(np.random.default_rng(0))
    search, output = search_table(
        SearchSettings(num_simulations=30, num_chance_outcomes=3), model, 2
    )
    actions = output.best_action
    with pytest.raises(
        ValueError, match="outcomes=None: keep_subtrees takes outcomes if and only if"
    ):
        search.keep_subtrees(actions)
    with pytest.raises(ValueError, match="outcomes of row 1 is 3: it must be -1 to 2"):
        search.keep_subtrees(actions, np.array([0, 3]))
    plain = Search(SearchSettings(num_simulations=1), batch_size=2, num_actions=4)
    plain.begin(model.replant(np.arange(2)), np.ones((2, 4), bool))
    with pytest.raises(ValueError, match="num_chance_outcomes=0"):
        plain.keep_subtrees(actions, np.zeros(2, int))


@pytest.mark.parametrize("kind", KINDS)
def test_pipelined_search_with_chance_matches_single_search(kind):
    model = ChanceTable.draw(np.random.default_rng(1), players=2, dtype=np.float32)
    settings = SearchSettings(kind=kind, num_simulations=30, num_chance_outcomes=3)
    whole, expected = search_table(settings, model, 7)
    pair = SearchPair(settings, batch_size=7, num_actions=4)
    halves = [dataclasses.replace(model) for _ in range(2)]
    for half, rows in zip(halves, (range(4), range(4, 7)), strict=True):
        half.root(rows, 31)
    drivers = tuple(map(AlternatingModel, halves, pair.halves, strict=True))
    root = model.outputs(np.arange(7))
    output = run_pipelined(pair.halves, drivers, root, np.ones((7, 4), bool))
    np.testing.assert_array_equal(output.visits, expected.visits)
    np.testing.assert_array_equal(output.value, expected.value)
    outcomes = np.arange(7) % 3
    kept = pair.keep_subtrees(output.best_action, outcomes)
    of_whole = whole.keep_subtrees(expected.best_action, outcomes)
    assert (of_whole.num_nodes > 1).any()
    np.testing.assert_array_equal(kept.source, of_whole.source)
    np.testing.assert_array_equal(kept.num_nodes, of_whole.num_nodes)


@pytest.mark.parametrize("kind", KINDS)
def test_stopping_early_changes_no_action(kind):
    model = ChanceTable.draw(np.random.default_rng(3), players=2)
    options = {"kind": kind, "num_simulations": 60, "num_chance_outcomes": 3}
    legal = np.ones((32, 4), bool)
    legal[0, 1:] = False
    _, whole = search_table(SearchSettings(**options), model, 32, legal)
    _, stopped = search_table(SearchSettings(**options, stop_early=True), model, 32, legal)
    np.testing.assert_array_equal(stopped.best_action, whole.best_action)
    assert (stopped.num_simulations <= 60).all()
    assert stopped.num_simulations[0] < 60


def test_export_distinguishes_outcomes_from_actions():
    # There are more outcomes than action names.
    model = ChanceTable.draw(np.random.default_rng(4), num_actions=2, num_outcomes=4)
    settings = SearchSettings(kind="puct", num_simulations=60, max_depth=3, num_chance_outcomes=4)
    search, _ = search_table(settings, model, 1)
    record = to_dict(search.tree)
    assert record["kind"] == "decision"
    assert record["children"][0]["kind"] == "chance"
    below = record["children"][0]["children"]
    assert sorted(child["action"] for child in below) == [0, 1, 2, 3]
    assert {child["kind"] for child in below} == {"decision"}
    names = {"action_names": ["roll", "hold"]}
    assert "    outcome 3  visits" in to_text(search.tree, **names)
    named = to_text(search.tree, **names, outcome_names=lambda face: f"a {face + 1}")
    assert "\n    a 4  visits" in named
    assert "\n  hold  visits" in named
    assert '[label="outcome 3\\nq' in to_dot(search.tree, **names)
    moves = principal_variation(search.tree)
    assert search.tree.child_visits[0, 0, moves[0]] == search.tree.child_visits[0, 0].max()
    assert len(moves) >= 2
