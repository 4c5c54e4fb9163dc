"""Compares the compiled search with the reference one on random models and move sequences."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mcts import AlternatingModel, Search, SearchSettings, draw_noise, run
from mcts.export import to_dict
from mcts.layout import HIGH, LOW
from tests.oracles.plain_chance import PlainChanceSearch
from tests.oracles.plain_search import PlainSearch
from tests.oracles.table_model import ChanceTable, TableModel

COMMON = {
    "num_simulations": st.integers(1, 50),
    "max_depth": st.one_of(st.none(), st.integers(1, 6)),
    "normalization": st.sampled_from(["tree", "siblings", "bounds", "none"]),
    "min_value_range": st.sampled_from([0.0, 0.01, 0.5]),
    "value_min": st.sampled_from([-3.0, -1.0]),
    "value_max": st.sampled_from([1.0, 2.5]),
    "chance_value": st.sampled_from(["mean", "expected"]),
}
PUCT = st.fixed_dictionaries(
    {
        "kind": st.just("puct"),
        "first_play_urgency": st.sampled_from(["minimum", "parent", "mean"]),
        "pb_c_init": st.sampled_from([0.5, 1.25, 3.0]),
        "pb_c_base": st.sampled_from([20.0, 19652.0]),
        "root_exploration_fraction": st.sampled_from([0.0, 0.25, 1.0]),
        "forced_playouts": st.sampled_from([0.0, 0.0, 2.0, 10.0]),
        **COMMON,
    }
)
GUMBEL = st.fixed_dictionaries(
    {
        "kind": st.just("gumbel"),
        "max_num_considered_actions": st.integers(1, 10),
        "gumbel_scale": st.sampled_from([0.0, 0.5, 1.0]),
        "value_scale": st.sampled_from([0.1, 1.0]),
        "maxvisit_init": st.sampled_from([20.0, 50.0]),
        "use_mixed_value": st.booleans(),
        **COMMON,
    }
)
TABLE = {
    "num_states": st.sampled_from([2, 10, 200]),
    "num_actions": st.integers(1, 10),
    "discount": st.sampled_from([0.0, 0.9, 1.0]),
    "players": st.sampled_from([1, 2, "mixed"]),
    "zero_reward": st.booleans(),
    "terminal_fraction": st.sampled_from([0.0, 0.2]),
    "value_scale": st.sampled_from([1.0, 30.0]),
    "absent_fraction": st.sampled_from([0.0, 0.0, 0.3, 0.8]),
}
CHANCE = {"num_outcomes": st.integers(1, 10), "absent_outcomes": st.sampled_from([0.0, 0.4])}
NUM_ROWS = 3


class Comparison:
    """Runs the search and the reference implementation move by move on the same positions."""

    def __init__(self, options, table, seed):
        self.rng = np.random.default_rng(seed)
        self.num_outcomes = table.get("num_outcomes", 0)
        self.settings = SearchSettings(**options, num_chance_outcomes=self.num_outcomes)
        kind = ChanceTable if self.num_outcomes else TableModel
        self.model = self.driver = kind.draw(self.rng, **table)
        self.search = Search(
            self.settings,
            batch_size=NUM_ROWS,
            num_actions=self.model.num_actions,
            num_threads=1 + seed % 2,
            min_rows_per_thread=1,
            dtype=np.float64,
        )
        if self.num_outcomes:
            self.driver = AlternatingModel(self.model, self.search)
        self.model.root([-1] * NUM_ROWS, self.settings.num_simulations + 1)
        self.kept = [None] * NUM_ROWS

    def search_both(self):
        """Continue in the kept trees. Rows without one start at a random state."""
        rng, model = self.rng, self.model
        states, elsewhere = model.nodes[:, 0], rng.integers(model.num_states, size=(2, NUM_ROWS))
        states = np.where(states < 0, elsewhere[0], states)
        model.replant(states)
        # The root predictions differ from those that the kept tree stored for this state.
        root = model.outputs(elsewhere[1])
        legal = rng.random(root.prior_logits.shape) < 0.7
        for row, logits in enumerate(root.prior_logits):
            legal[row, rng.choice(np.flatnonzero(logits > -np.inf))] = True
        noise = draw_noise(self.settings, legal, rng, np.float64) if rng.random() < 0.7 else None
        counts, explored = np.full(NUM_ROWS, self.settings.num_simulations), np.ones(NUM_ROWS, bool)
        caps = {}
        if rng.random() < 0.5:
            counts = rng.integers(1, self.settings.num_simulations + 1, size=NUM_ROWS)
            explored = rng.random(NUM_ROWS) < 0.5
            caps = {"num_simulations": counts, "explored": explored}
        is_kept = any(kept is not None for kept in self.kept)
        self.output = run(self.search, self.driver, root, legal, noise, kept=is_kept, **caps)
        self.references = [
            (PlainChanceSearch if self.num_outcomes else PlainSearch)(
                self.settings,
                model.step,
                int(states[row]),
                root.prior_logits[row].tolist(),
                float(root.value[row]),
                legal[row].tolist(),
                None if noise is None else noise[row].tolist(),
                num_simulations=counts[row],
                is_explored=explored[row],
                kept=self.kept[row],
            ).run()
            for row in range(NUM_ROWS)
        ]
        self.priors = self.search.tree.priors
        for row, reference in enumerate(self.references):
            self.check_tree(row, to_dict(self.search.tree, row), reference.root)
            self.check_output(row, reference)

    def check_tree(self, row, record, node):
        reference = self.references[row]
        if self.kept[row] is None:  # a node's index identifies the simulation that created it
            assert record["node"] == node.index
        assert record["visits"] == node.visits
        assert record["value"] == pytest.approx(node.value, abs=1e-9)
        assert record["network_value"] == node.network_value
        expected = np.zeros(self.priors.shape[2])
        priors = reference.root_priors if node is reference.root else reference.priors(node)
        expected[: len(priors)] = priors
        np.testing.assert_allclose(self.priors[row, record["node"]], expected, atol=1e-9)
        children = {child["action"]: child for child in record["children"]}
        assert children.keys() == node.edges.keys()
        for action, child in children.items():
            assert child["q"] == pytest.approx(node.q(action), abs=1e-9)
            self.check_tree(row, child, node.edges[action][2])

    def check_output(self, row, reference):
        output, root = self.output, reference.root
        bounds = self.search.tree.rows[row, [LOW, HIGH]]
        assert bounds == pytest.approx([min(reference.seen), max(reference.seen)], abs=1e-9)
        assert output.num_simulations[row] == reference.num_planned
        assert output.visits[row].tolist() == reference.visit_counts()
        assert output.value[row] == pytest.approx(root.value, abs=1e-9)
        np.testing.assert_allclose(output.policy[row], reference.policy(), atol=1e-9)
        assert output.depth[row] == pytest.approx(np.mean(reference.depths))
        best = reference.best_action()
        assert output.best_action[row] == best
        assert output.best_value[row] == pytest.approx(root.q(best), abs=1e-9)
        qvalues = [
            root.q(action) if action in root.edges else root.value
            for action in range(self.model.num_actions)
        ]
        np.testing.assert_allclose(output.qvalues[row], qvalues, atol=1e-9)

    def move_on(self):
        """Play a random action (visited or not) and a random outcome in every row."""
        actions = np.array([self.rng.choice(np.flatnonzero(row)) for row in self.output.visits])
        others = self.rng.integers(-1, self.model.num_actions, size=NUM_ROWS)
        actions = np.where(self.rng.random(NUM_ROWS) < 0.2, others, actions)
        outcomes = self.rng.integers(-1, max(1, self.num_outcomes), size=NUM_ROWS)
        for row, reference in enumerate(self.references):
            _, _, self.kept[row] = reference.root.edges.get(actions[row], (0, 0, None))
            if self.num_outcomes and self.kept[row] is not None:
                _, _, self.kept[row] = self.kept[row].edges.get(outcomes[row], (0, 0, None))
        kept = self.search.keep_subtrees(actions, outcomes if self.num_outcomes else None)
        self.model.move_nodes(kept.source, kept.num_nodes)
        if self.rng.random() < 0.2:  # start the next search without subtree reuse
            self.kept = [None] * NUM_ROWS


@pytest.mark.parametrize("table", [TABLE, TABLE | CHANCE], ids=["plain", "chance"])
@pytest.mark.parametrize("rule", [PUCT, GUMBEL], ids=["puct", "gumbel"])
def test_search_matches_reference_implementation(rule, table):
    @settings(max_examples=150)
    @given(
        rule,
        st.fixed_dictionaries(table),
        st.sampled_from([1, 1, 1, 4]),
        st.integers(0, 2**32 - 1),
    )
    def play(options, table, num_moves, seed):
        comparison = Comparison(options, table, seed)
        for _ in range(num_moves):
            comparison.search_both()
            comparison.move_on()

    play()
