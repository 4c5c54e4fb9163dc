"""Several leaves per call, and proved results."""

import numpy as np
import pyspiel
import pytest

from mcts import LeafSearch, LeafSettings, ModelOutput, RootOutput, Search, SearchSettings, run
from muzero.config.environments import OpenSpielConfig
from muzero.envs.registry import make_rules
from muzero.evaluation.exact import require_solution
from muzero.inference.rules import RulesModel
from muzero.inference.valuation import RolloutValuation

NUM_ACTIONS = 11
SMALL_DOTS = "dots_and_boxes(num_rows=1,num_cols=3)"  # it has extra turns


class RandomModel:
    """Its outputs depend only on a node's row and path, and it records each call."""

    def __init__(self, num_rows):
        self.paths = {(row, 0): (row,) for row in range(num_rows)}
        self.calls = []

    def outputs(self, paths):
        rngs = [np.random.default_rng([len(path), *path]) for path in paths]
        numbers = np.array([rng.normal(size=NUM_ACTIONS + 3) for rng in rngs])
        discount = np.where(numbers[:, 1] > 0.5, 0.9, -0.9)
        return ModelOutput(0.1 * numbers[:, 0], discount, numbers[:, 3:], 0.4 * numbers[:, 2])

    def roots(self):
        output = self.outputs(list(self.paths.values()))
        return RootOutput(output.prior_logits, output.value), output.prior_logits > -1.0

    def recurrent(self, selection):
        paths = []
        for row, parent, action, node in zip(*(x.tolist() for x in selection), strict=True):
            self.paths[row, node] = (*self.paths[row, parent], action)
            paths.append(self.paths[row, node])
        self.calls.append(paths)
        return self.outputs(paths)


def searched(search, num_rows=3):
    model = RandomModel(num_rows)
    return model, run(search, model, *model.roots())


def leaf_search(num_simulations=60, batch_size=3, num_actions=NUM_ACTIONS, **leaves):
    settings = SearchSettings(
        kind="puct",
        num_simulations=num_simulations,
        normalization="bounds",
        first_play_urgency="parent",
    )
    return LeafSearch(
        settings, LeafSettings(**leaves), batch_size=batch_size, num_actions=num_actions
    )


@pytest.mark.parametrize("normalization", ["tree", "siblings", "bounds", "none"])
@pytest.mark.parametrize("urgency", ["minimum", "parent", "mean"])
def test_one_leaf_without_proofs_equals_the_plain_search(normalization, urgency):
    settings = SearchSettings(
        kind="puct", num_simulations=60, normalization=normalization, first_play_urgency=urgency
    )
    sizes = {"batch_size": 3, "num_actions": NUM_ACTIONS}
    plain_model, plain = searched(Search(settings, **sizes))
    model, output = searched(LeafSearch(settings, LeafSettings(), **sizes))
    assert model.calls == plain_model.calls
    for name in ("visits", "best_action", "num_simulations"):
        np.testing.assert_array_equal(getattr(output, name), getattr(plain, name))
    for name in ("policy", "value", "qvalues", "best_value", "depth"):
        np.testing.assert_allclose(getattr(output, name), getattr(plain, name), atol=1e-6)


def test_batches_are_full_and_each_leaf_is_backed_up_once():
    search = leaf_search(300, num_leaves=8)
    model, output = searched(search)
    paths = [path for call in model.calls for path in call]
    assert len(paths) == len(set(paths)) == 900
    assert max(map(len, model.calls)) == 24
    assert len(model.calls) < 50
    assert output.visits.sum(1).tolist() == output.num_simulations.tolist() == [300] * 3

    tree = search.tree
    returns = tree.raw_values + (tree.child_visits * tree.child_q).sum(2)
    np.testing.assert_array_equal(tree.visits, 1 + tree.child_visits.sum(2))
    np.testing.assert_allclose(tree.values, returns / tree.visits, atol=1e-4)


def test_a_sharp_backup_weighs_moves_by_visits_and_value():
    search = leaf_search(300, num_leaves=8, backup_sharpness=6.0)
    _, output = searched(search)
    tree = search.tree
    qvalues = np.where(tree.child_visits > 0, tree.child_q, -100.0)
    weights = tree.child_visits * np.exp(6.0 * (qvalues - qvalues.max(2, keepdims=True)))
    expected = (tree.raw_values + (weights * qvalues).sum(2)) / (1.0 + weights.sum(2))
    np.testing.assert_allclose(tree.values, expected, atol=1e-4)
    policy = weights[:, 0] / weights[:, 0].sum(1, keepdims=True)
    np.testing.assert_allclose(output.policy, policy, atol=1e-4)
    np.testing.assert_array_equal(output.best_action, policy.argmax(1))


@pytest.mark.parametrize("sharpness", [-1.0, np.inf, np.nan])
def test_an_invalid_sharpness_is_rejected(sharpness):
    with pytest.raises(ValueError, match="must be finite and at least 0"):
        LeafSettings(backup_sharpness=sharpness)


def test_a_temperature_divides_the_logits():
    search = leaf_search(prior_temperature=2.0)
    model, _ = searched(search)
    root, legal = RandomModel(3).roots()
    weights = np.exp(root.prior_logits / 2.0) * legal
    np.testing.assert_allclose(search.tree.priors[:, 0], weights / weights.sum(1)[:, None], 1e-5)

    weights = np.exp(model.outputs([model.paths[0, 1]]).prior_logits[0] / 2.0)
    np.testing.assert_allclose(search.tree.priors[0, 1], weights / weights.sum(), 1e-5)


class Solver:
    """Searches a small game with one random rollout per leaf."""

    def __init__(self, name, num_simulations, winning_return=1.0):
        self.game = pyspiel.load_game(name)
        self.rules = make_rules(OpenSpielConfig(game=name))
        valuation = RolloutValuation(self.rules, num_rollouts=1, seed=0)
        self.model = RulesModel(
            self.rules, valuation, batch_size=1, num_nodes=num_simulations + 1, discount=1.0
        )
        self.search = leaf_search(
            num_simulations,
            1,
            self.rules.spec.num_actions,
            num_leaves=8,
            proves=True,
            winning_return=winning_return,
        )

    def after(self, *moves):
        state = self.game.new_initial_state()
        for move in moves:
            state.apply_action(move)
        return state

    def run(self, state, **options):
        root = self.model.roots([state])
        return run(self.search, self.model, root, self.rules.legal([state]), **options)

    def keep(self, action):
        kept = self.search.keep_subtrees(np.array([action]))
        self.model.move_nodes(kept.source, kept.num_nodes)


@pytest.mark.parametrize(("name", "num_moves"), [("tic_tac_toe", 4), (SMALL_DOTS, 5)])
def test_proofs_agree_with_an_exact_solver(name, num_moves):
    solver = Solver(name, 1_000)
    exact = require_solution(solver.game, "a test")
    rng = np.random.default_rng(0)
    outcomes = set()
    for extra in range(16):
        state = solver.after()
        for _ in range(num_moves + extra % 2 * (name == SMALL_DOTS)):
            state.apply_action(rng.choice(state.legal_actions()))
        output = solver.run(state)
        outcome, length = solver.search.proof()
        assert outcome == output.value[0] == output.best_value[0] == exact.value(state)
        assert output.best_action[0] in exact.optimal_actions(state)
        assert 1 <= length <= len(state.legal_actions())
        outcomes.add(outcome)
    assert len(outcomes) > 1


def test_without_a_bound_a_win_is_proved_only_with_all_other_moves():
    solver = Solver("tic_tac_toe", 60, winning_return=np.inf)
    assert solver.run(solver.after(0, 3, 1, 4)).best_action[0] == 2
    assert solver.search.proof() is None
    solver.run(solver.after(0, 2, 1, 3, 4, 7, 5, 6))
    assert solver.search.proof() == (1.0, 1)


def test_a_win_ends_the_search_and_a_lost_move_is_avoided():
    solver = Solver("tic_tac_toe", 60)
    output = solver.run(solver.after(0, 3, 1, 4))
    assert solver.search.proof() == (1.0, 1)
    assert output.policy[0, 2] == 1.0
    assert output.num_simulations[0] < 30

    output = solver.run(solver.after(0, 4, 1))
    assert output.best_action[0] == 2
    assert output.policy[0, 2] > output.visits[0, 2] / output.visits.sum()


def test_a_kept_proof_needs_no_simulation():
    solver = Solver("tic_tac_toe", 500)
    state = solver.after(0, 1, 4, 8)
    move = solver.run(state).best_action[0]
    assert solver.search.proof() == (1.0, 3)
    reply = state.child(move).legal_actions()[0]
    solver.keep(move)
    solver.keep(reply)

    state = state.child(move).child(reply)
    output = solver.run(state, kept=True)
    assert output.num_simulations[0] == 0
    assert state.child(output.best_action[0]).returns() == [1.0, -1.0]


def test_a_tree_continues_where_it_stopped():
    solver = Solver("connect_four", 90)
    first = solver.run(solver.after(), num_simulations=np.array([40]))
    solver.search.keep_roots()
    second = solver.run(solver.after(), kept=True)
    assert (second.num_simulations[0], second.visits.sum()) == (50, 90)
    assert (second.visits >= first.visits).all()


def test_misuse_is_rejected():
    with pytest.raises(ValueError, match="kind='gumbel': LeafSearch needs 'puct'"):
        LeafSearch(SearchSettings(), LeafSettings(), batch_size=1, num_actions=2)
    with pytest.raises(ValueError, match="num_leaves=0"):
        LeafSettings(num_leaves=0)

    search = leaf_search(num_leaves=4)
    model = RandomModel(1)
    search.begin(*model.roots())
    output = model.recurrent(search.select())
    with pytest.raises(RuntimeError, match="wait for the model"):
        search.result()
    output.value[-1] = np.nan
    with pytest.raises(ValueError, match="non-finite"):
        search.update(output)


def test_first_play_reduction_narrows_the_tree():
    settings = SearchSettings(kind="puct", num_simulations=24, first_play_urgency="parent")
    widths = []
    for reduction in (0.0, 100.0):
        leaves = LeafSettings(first_play_reduction=reduction)
        search = LeafSearch(settings, leaves, batch_size=3, num_actions=NUM_ACTIONS)
        model = RandomModel(3)
        widths.append((run(search, model, *model.roots()).visits > 0).sum())
    assert widths[0] > widths[1] == 3


def test_proofs_reject_a_limit_on_the_moves():
    with pytest.raises(ValueError, match="a proof needs all moves"):
        LeafSettings(proves=True, max_logit_gap=50.0)
