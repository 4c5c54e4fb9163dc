"""Cases with closed-form expected results."""

import numpy as np
import pytest

from mcts import ModelOutput, RootOutput, Search, SearchSettings, run
from mcts.halving import fill_schedule
from tests.oracles.plain_search import halving_schedule


def softmax(logits):
    weights = np.exp(logits - np.max(logits, axis=-1, keepdims=True))
    return weights / weights.sum(axis=-1, keepdims=True)


class Bandit:
    """Every action pays its reward and ends the episode. Priors are uniform and values are 0."""

    def __init__(self, rewards):
        self.rewards = np.asarray(rewards, np.float64)

    def recurrent(self, selection):
        zeros = np.zeros(len(selection.row))
        logits = np.zeros((len(zeros), len(self.rewards)))
        return ModelOutput(self.rewards[selection.action], zeros, logits, zeros)


def search_bandit(settings, rewards, logits, value, legal):
    num_actions = len(rewards)
    search = Search(settings, batch_size=1, num_actions=num_actions, dtype=np.float64)
    root = RootOutput(np.array([logits], np.float64), np.array([value], np.float64))
    return search, run(search, Bandit(rewards), root, np.array([legal], bool))


def considered_visits(size, num_simulations):
    schedule = np.zeros(num_simulations, np.int32)
    fill_schedule(size, num_simulations, schedule)
    return schedule.tolist()


@pytest.mark.parametrize("simulations", [1, 2, 7, 16, 50, 333])
def test_halving_schedule_matches_reference(simulations):
    for size in range(21):
        assert considered_visits(size, simulations) == halving_schedule(size, simulations)


@pytest.mark.oracle
def test_halving_equals_mctx():
    seq_halving = pytest.importorskip("mctx._src.seq_halving")
    for size in range(40):
        for simulations in (*range(1, 65), 200, 800):
            theirs = seq_halving.get_sequence_of_considered_visits(size, simulations)
            assert considered_visits(size, simulations) == list(theirs)


def test_gumbel_bandit_with_mask():
    """Adapted from mctx's tests."""
    settings = SearchSettings(
        kind="gumbel",
        num_simulations=17,
        max_depth=3,
        normalization="siblings",
        min_value_range=0.0,
        value_scale=0.05,
        maxvisit_init=60.0,
    )
    prior, rewards = np.array([0.0, -1.0, 2.0, 3.0]), np.array([20.0, 3.0, -1.0, 10.0])
    legal = [0, 1, 1, 0]
    search, output = search_bandit(settings, rewards, prior, -5.0, legal)
    assert output.best_action[0] == 1
    assert output.visits[0].tolist() == [0, 9, 8, 0]
    depths, visits = search.tree.depths[0], search.tree.visits[0]
    assert visits[depths == 3].max() == 6
    p1, p2 = softmax(prior[1:3])
    mixed = (-5 + 17 * (p1 * rewards[1] + p2 * rewards[2])) / 18
    completed = np.array([mixed, 3.0, -1.0, mixed])
    rescaled = (completed - completed.min()) / np.ptp(completed)
    logits = np.where(np.array(legal, bool), prior + (60 + 9) * 0.05 * rescaled, -np.inf)
    np.testing.assert_allclose(output.policy[0], softmax(logits), atol=1e-12)


@pytest.mark.parametrize(
    ("num_simulations", "visits"),
    # Worked out by hand: action 1 is selected third, and then whenever its visit count is below
    # sqrt(2 * 0.5 * simulations so far).
    [
        (3, [2, 1]), (4, [2, 2]), (5, [3, 2]), (6, [3, 3]),
        (10, [7, 3]), (11, [7, 4]), (16, [12, 4]),
    ],
)  # fmt: skip
def test_bad_action_is_forced_and_then_pruned(num_simulations, visits):
    settings = SearchSettings(
        kind="puct",
        num_simulations=num_simulations,
        normalization="none",
        first_play_urgency="parent",
        forced_playouts=2.0,
    )
    _, output = search_bandit(settings, [1.0, -100.0], [0, 0], 0.0, [1, 1])
    assert output.visits[0].tolist() == visits
    # With 11 simulations, floor(sqrt(11)) = 3 of the 4 visits are removed, and the single remaining
    # visit is pruned too.
    assert output.policy[0].tolist() == [1.0, 0.0]
    assert output.best_action[0] == 0


@pytest.mark.parametrize("kind", ["puct", "gumbel"])
@pytest.mark.parametrize(
    ("logits", "priors"),
    [
        ([0.0, -1e9, -1e9, 50.0], [0, 0.5, 0.5, 0]),
        ([0, -800, -800, 0], [0, 0.5, 0.5, 0]),
        ([np.nan, 1e6, 1e6 + 1, 1e9], [0, 0.2689414, 0.7310586, 0]),
    ],
)
def test_logits_of_illegal_actions_do_not_matter(kind, logits, priors):
    search = Search(SearchSettings(kind=kind, num_simulations=1), batch_size=1, num_actions=4)
    root = RootOutput(np.array([logits], float), np.zeros(1))
    search.begin(root, np.array([[False, True, True, False]]))
    np.testing.assert_allclose(search.tree.priors[0, 0], priors, atol=1e-6)
    np.testing.assert_allclose(search.result().policy[0], priors, atol=1e-6)


def test_noise_only_on_absent_actions_leaves_prior_unchanged():
    settings = SearchSettings(kind="puct", num_simulations=1)
    search = Search(settings, batch_size=1, num_actions=3)
    root = RootOutput(np.array([[0.0, 0.0, -np.inf]]), np.zeros(1))
    search.begin(root, np.ones((1, 3), bool), np.array([[0.0, 0.0, 1.0]]))
    assert search.tree.priors[0, 0].tolist() == [0.5, 0.5, 0.0]


def test_policy_of_absent_actions_is_zero_however_large_the_values():
    """The sentinel logit is -1e30; values of that magnitude must not leak it into the policy."""
    settings = SearchSettings(kind="gumbel", num_simulations=4, normalization="none")
    search = Search(settings, batch_size=1, num_actions=4)

    class Heavy:
        def recurrent(self, selection):
            zeros = np.zeros(1, np.float32)
            logits = np.array([[0.0, -np.inf, 0.0, 0.0]], np.float32)
            return ModelOutput(zeros - 1e28, zeros, logits, zeros)

    root = RootOutput(np.array([[0.0, -np.inf, 0.0, 0.0]]), np.array([1e30]))
    output = run(search, Heavy(), root, np.array([[True, True, True, False]]))
    assert output.policy[0, [1, 3]].tolist() == [0.0, 0.0]
    assert output.policy[0].sum() == pytest.approx(1)
