"""Targets of repeated searches on an exact model, against their closed forms.

The model has one state. Action 0 pays 1 and every other action pays 0.
"""

from types import SimpleNamespace

import numpy as np
import pytest

from mcts import ModelOutput, RootOutput, Search, SearchSettings
from muzero.config.compose import compose
from muzero.config.schema import SearchConfig
from muzero.envs.actions import PLAIN, ActionSpec
from muzero.replay.targets import Moves, Positions, value_targets
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.searches import search_settings
from reanalyze import Refresher
from reanalyze.refresh import temper
from tests.selfplay.playing import noisy_weights

DISCOUNT = 0.9
OPTIMAL_VALUE = 1 / (1 - DISCOUNT)


class OneState:
    version = 0
    spec = SimpleNamespace(actions=PLAIN)

    def __init__(self, policy, value):
        self.logits, self.value = np.log(policy, dtype=np.float32)[None], np.float32([value])

    def roots(self, observation):
        return RootOutput(self.logits.copy(), self.value)

    def recurrent(self, selection):
        reward = np.float32(selection.action == 0)
        return ModelOutput(reward, np.float32([DISCOUNT]), self.logits.copy(), self.value)


def refresh(policy, value, settings, *, root_value="policy", **options):
    search = Search(settings, batch_size=1, num_actions=len(policy))
    refresher = Refresher(OneState(policy, value), search, root_value=root_value, **options)
    legal = np.ones((1, len(policy)), np.bool_)
    return refresher.refresh(SimpleNamespace(observation=None, legal=legal))


def fixed_point(settings, prior_weight):
    policy = np.full(2, 0.5)
    for _ in range(40):
        target = refresh(policy, 0.0, settings, prior_weight=prior_weight).policy[0]
        policy = np.maximum(target, 1e-30)
    return policy


def test_repeated_gumbel_search_converges_to_a_softmax_of_q():
    settings = SearchSettings(
        kind="gumbel", num_simulations=2, normalization="none", value_scale=0.01, maxvisit_init=49
    )
    sigma = (49 + 1) * 0.01
    for weight in (0.25, 0.5):
        policy = fixed_point(settings, weight)
        assert np.log(policy[0] / policy[1]) == pytest.approx(sigma / (1 - weight), rel=1e-3)
    assert fixed_point(settings, 1.0)[1] < 1e-8


def test_repeated_puct_search_keeps_visiting_other_actions():
    settings = SearchSettings(kind="puct", num_simulations=50, max_depth=1, pb_c_init=4.0)
    assert fixed_point(settings, 1.0)[1] < 1e-8
    assert fixed_point(settings, 0.5)[1] > 0.04


def test_root_noise_lets_puct_visit_an_action_that_the_prior_excludes():
    settings = SearchSettings(kind="puct", num_simulations=50, max_depth=1, root_dirichlet_alpha=9)
    policy = np.float32([1e-9, 1.0])  # only action 0 is rewarded
    assert refresh(policy, 0.0, settings).policy[0, 0] < 0.05
    noisy = refresh(policy, 0.0, settings, root_noise=True).policy
    assert noisy[0, 0] > 0.5
    assert np.array_equal(noisy, refresh(policy, 0.0, settings, root_noise=True).policy)


def test_tempered_gaussian_is_the_normalized_power_of_its_density():
    policy = np.float32([[0.3, -1.0]])
    points = np.linspace(-6, 6, 4001)

    def density(mean, log_std):
        return np.exp(-0.5 * ((points - mean) / np.exp(log_std)) ** 2)

    tempered = temper(policy, ActionSpec(num_coordinates=1), 0.5)
    np.testing.assert_allclose(density(*tempered[0]), density(*policy[0]) ** 0.5, atol=1e-6)


def learned_policy(num_actions):
    return np.r_[0.99, np.full(num_actions - 1, 0.01 / (num_actions - 1))]


def test_policy_root_value_is_unbiased_where_the_mean_is_not():
    settings = SearchSettings(kind="gumbel", num_simulations=16)
    values = {
        kind: refresh(learned_policy(18), OPTIMAL_VALUE, settings, root_value=kind).root_value[0]
        for kind in ("mean", "policy")
    }
    assert values["policy"] == pytest.approx(OPTIMAL_VALUE, abs=0.01)
    assert values["mean"] == pytest.approx(OPTIMAL_VALUE - 15 / 17, abs=0.01)


def test_retrace_adds_no_bias_to_the_mean_root_value():
    settings = SearchSettings(kind="gumbel", num_simulations=16)
    found = refresh(
        learned_policy(4), OPTIMAL_VALUE, settings, root_value="mean", with_qvalues=True
    )

    def column(value):
        return np.full(32, value, np.float32)

    always = np.ones(32, np.bool_)
    policy = np.tile(found.policy, (32, 1))
    positions = Positions(
        column(1), np.ones(32, np.int8), always, column(found.root_value[0]), policy, always
    )
    moves = Moves(np.zeros(32, np.int64), column(policy[0, 0]), column(found.qvalues[0, 0]))
    plain, retrace = (
        value_targets(positions, np.zeros(1, np.int64), DISCOUNT, 20, 1.0, correction)[0]
        for correction in (None, moves)
    )
    assert retrace == pytest.approx(plain, abs=0.01)


@pytest.mark.parametrize(("simulations", "considered"), [(1, 2), (16, 8), (32, 16), (800, 16)])
def test_considered_actions_follow_the_simulation_budget(simulations, considered):
    derived = SearchConfig(max_num_considered_actions=None)
    assert search_settings(derived, simulations).max_num_considered_actions == considered
    fixed = SearchConfig(max_num_considered_actions=5)
    assert search_settings(fixed, simulations).max_num_considered_actions == 5


def test_new_runs_with_reanalyze_temper_the_prior():
    for option in ("on", "sampled"):
        config = compose(["experiment=tictactoe", f"reanalyze={option}", "search.value_scale=0"])
        refresher = Builder.of(config).refresher()
        logits = np.arange(9, dtype=np.float32)[None] / 4
        roots = refresher.model.roots
        refresher.model.roots = lambda x, roots=roots, logits=logits: RootOutput(
            logits, roots(x).value
        )
        observation = np.zeros((1, *refresher.model.spec.observation_shape), np.float32)
        positions = SimpleNamespace(observation=observation, legal=np.ones((1, 9), np.bool_))
        log_policy = np.log(refresher.refresh(positions).policy[0])
        np.testing.assert_allclose(np.diff(log_policy), 0.5 / 4, atol=1e-5)


def test_one_step_search_without_leaf_samples_gives_the_same_targets():
    config = compose(["env=pendulum", "data_efficient=continuous", "network.norm=none"])
    builder = Builder.of(config)
    fast = builder.refresher()
    assert fast.search.settings.max_depth == 1
    settings = search_settings(config.search, None)
    full = Refresher(
        builder.model(16, settings.num_simulations),
        builder.search(16, settings, trains=True),
        root_value="policy",
        make_slots=builder.slots(16, settings, trains=True),
    )
    observation = np.random.default_rng(0).normal(size=(16, 3)).astype(np.float32)
    positions = SimpleNamespace(observation=observation, legal=np.ones((16, 2), np.bool_))
    for refresher in (fast, full):
        refresher.model.load(noisy_weights(builder, 0), 1)
    first, second = fast.refresh(positions), full.refresh(positions)
    assert first.root_value.std() > 0
    np.testing.assert_allclose(first.root_value, second.root_value, atol=1e-6)
    np.testing.assert_allclose(first.policy, second.policy, atol=1e-5)
