"""The measurements of `show=model` on a model whose errors are known."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.config.environments import GymConfig
from muzero.diagnosis.action_values import action_values, summarize
from muzero.diagnosis.exact_states import exact_states
from muzero.diagnosis.trajectories import Player, Transition, collect, discounted_returns
from muzero.diagnosis.unroll_errors import policy_statistics, unroll_errors
from muzero.diagnosis.verdict import verdict
from muzero.envs.registry import make_env
from muzero.evaluation.agent import Agent
from muzero.inference.local import LocalModel
from muzero.network.changes.categorical import Change
from muzero.report.diagnosis import ActionValues, Diagnosis, PolicyStatistics, Score
from tests.diagnosis.corridor import DISCOUNT, ENV_ID, ExactNetwork
from tests.train.test_boards import builder


def measure(network):
    """Measures `network` on the trajectories of an optimal agent."""
    model = LocalModel(ExactNetwork(), batch_size=4, num_nodes=1, discount=DISCOUNT)
    agent = Agent(model, None, num_actions=2, batch_size=4)
    player = Player(make_env(GymConfig(id=ENV_ID, name="corridor"), 4), agent, DISCOUNT)
    rng = np.random.default_rng(0)
    data = collect(player, 20, [1, 4], rng)
    values = action_values(network, player, data.snapshots, rng)
    return unroll_errors(network, data, 9), policy_statistics(network, data), values


def test_exact_model_has_no_errors():
    errors, policy, values = measure(ExactNetwork())
    assert [each.depth for each in errors] == [0, 1, 2, 3, 4, 5]  # no episode is longer
    for each in errors:
        found = (each.reward_rmse or 0, each.value_rmse, each.value_drift, each.policy_error)
        assert found == pytest.approx((0, 0, 0, 0), abs=1e-5)
    assert policy == PolicyStatistics(overrule_rate=0, relative_entropy=pytest.approx(0.84, 1e-2))
    assert values.num_positions == 8
    assert (values.model_vs_rollout, values.model_vs_one_step) == pytest.approx((1, 1), abs=1e-4)
    assert (values.taken_bias, values.untaken_bias) == pytest.approx((0, 0), abs=1e-5)


def test_wrong_dynamics_are_blamed_and_the_value_function_is_not():
    errors, _, values = measure(ExactNetwork(swaps_actions=True))
    assert errors[0].value_rmse == pytest.approx(0, abs=1e-5)
    assert 0.05 < errors[1].value_drift < errors[2].value_drift
    assert errors[1].reward_rmse > 0.3
    assert values.model_vs_one_step == pytest.approx(-1, abs=1e-4)
    assert values.one_step_vs_rollout == pytest.approx(1, abs=1e-4)
    assert values.taken_bias < 0 < values.untaken_bias


def test_transition_that_keeps_the_stones_is_exact_only_for_passes():
    def keep_stones(position, player, action):
        following = position[..., :4].clone()
        following[..., 3] = 1.0 - following[..., 3]  # the color to move
        return Change(following, torch.zeros(len(action)))

    go = builder("env=open_spiel env.game=go env.parameters.board_size=3")
    network = go.network().eval()
    network.transition.forward = keep_stones
    player = Player(make_env(go.config.env, 4), go.agent(4, 0), 1.0)
    rng = np.random.default_rng(0)
    player.choose = lambda: go.spec.actions.random_moves(player.legal, rng)
    data = collect(player, 30, [], rng)

    is_pass = data.action[:-1][(data.is_searched & ~data.ended)[:-1]] == 9
    assert 0 < is_pass.mean() < 1
    assert exact_states(network, data) == pytest.approx(is_pass.mean())


def test_returns_flip_sign_between_players_and_bootstrap_at_truncation():
    steps = [(1.0, -0.5, False, 99.0), (2.0, 0.5, True, 4.0), (3.0, 0.0, True, 99.0)]
    transitions = [Transition(*(np.array([part]) for part in step)) for step in steps]
    assert discounted_returns(transitions)[:, 0].tolist() == [-1.0, 4.0, 3.0]


def test_padding_candidates_do_not_count():
    truth, is_valid = np.array([[1.0, 0.0, 0.0]]), np.array([[True, True, False]])
    found = summarize(np.array([[1.0, 0.5, 50.0]]), truth, truth, is_valid)
    assert (found.model_vs_rollout, found.untaken_bias) == pytest.approx((1.0, 0.5))


GOOD = ActionValues(
    num_positions=64,
    model_vs_rollout=0.9,
    model_vs_one_step=0.9,
    one_step_vs_rollout=0.9,
    taken_bias=0.0,
    untaken_bias=0.0,
)


@pytest.mark.parametrize(
    ("score", "entropy", "values", "effect", "limit"),
    [
        (10.0, 0.05, GOOD, "no measurable", "entropy has collapsed"),
        (0.0, 0.8, replace(GOOD, model_vs_one_step=0.2), "hurts", "limit is the dynamics"),
        (11.0, 0.8, replace(GOOD, one_step_vs_rollout=0.1), "no measurable", "value function:"),
        (0.0, 0.7, GOOD, "hurts", "depth of the model"),
        (20.0, 0.8, GOOD, "helps", "lags behind its search"),
        (10.0, None, None, "no measurable", "exploration"),
    ],
)
def test_verdict_names_the_limit(score, entropy, values, effect, limit):
    diagnosis = Diagnosis(
        step=1,
        reward_std=1.0,
        return_std=1.0,
        errors=[],
        policy=PolicyStatistics(overrule_rate=0.0, relative_entropy=entropy),
        scores=[
            Score(simulations=0, mean=10.0, standard_error=1.0),
            Score(simulations=64, mean=score, standard_error=1.0),
        ],
        action_values=values,
        searches_beyond_unroll=entropy == 0.7,
    )
    first, second = verdict(diagnosis)
    assert effect in first and limit in second
