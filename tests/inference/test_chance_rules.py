"""`ChanceRulesModel` computes the expectations that the rules define."""

import numpy as np
import pytest
import torch

from mcts import run
from mcts.base import Selection
from muzero.config.compose import compose
from muzero.envs.open_spiel.batched import OpenSpielFrames, load_game
from muzero.envs.open_spiel.loading import sample_chance
from muzero.evaluation.players import recent_positions
from muzero.inference.chance_rules import quantile_weights
from muzero.runtime.assembly.components import Builder

PIG = ("env=open_spiel", "env.game=pig", "search.dynamics=rules", "env.parameters.winscore=4")


def built(*overrides, num_simulations=8):
    """Returns a builder, an agent whose values differ between positions, and the frames."""
    builder = Builder.of(compose([*overrides, "runtime.device=cpu"]))
    agent, network = builder.agent(1, num_simulations), builder.network()
    generator = torch.Generator().manual_seed(0)
    network.prediction_output.weight.data.normal_(0.0, 0.3, generator=generator)
    agent.model.load(network.state_dict(), 0)
    game = load_game(builder.config.env)
    return builder, agent, game, OpenSpielFrames(game, builder.config.env)


def edge(parent, action, node):
    return Selection(*(np.array([number], np.int32) for number in (0, parent, action, node)))


@pytest.mark.parametrize("num_frames", [1, 2])
def test_chance_node_has_the_true_probabilities_and_their_mean_value(num_frames):
    _, agent, game, frames = built(
        *PIG[:3], "targets.discount=0.9", f"env.num_stacked_frames={num_frames}"
    )
    state, model = game.new_initial_state(), agent.model

    def observed(state):
        return np.concatenate(frames.frames(recent_positions(state, num_frames)))[None]

    model.roots([state], observed(state))
    chance = model.recurrent(edge(0, 0, 1))  # roll
    np.testing.assert_allclose(np.exp(chance.prior_logits), 1 / 6, rtol=1e-6)
    returns = []
    for die in range(6):
        following = state.child(0).child(die)
        value, sign = model.values(observed(following))[0], -1.0 if die == 0 else 1.0
        output = model.recurrent(edge(1, die, 2 + die))
        assert (output.discount[0], output.value[0]) == pytest.approx((0.9 * sign, value), abs=1e-6)
        returns.append(0.9 * sign * value)
    assert np.std(returns) > 0.01
    assert (chance.reward[0], chance.discount[0]) == (0.0, 1.0)
    assert chance.value[0] == pytest.approx(np.mean(returns), abs=1e-6)
    stop = model.recurrent(edge(0, 1, 8))  # no chance event follows
    assert np.exp(stop.prior_logits[0]).tolist() == [1, 0, 0, 0, 0, 0]


def test_deep_search_approaches_the_exact_value_of_pig():
    builder = Builder.of(compose([*PIG, "targets.discount=1", "search.max_depth=8"]))
    agent, game = builder.agent(1, 1500), load_game(builder.config.env)
    state, frames = game.new_initial_state(), OpenSpielFrames(game, builder.config.env)
    root = agent.model.roots([state], frames.frames([state]))
    output = run(builder.search(1, agent.settings), agent.model, root, frames.legal([state]))

    def expectimax(state, depth):
        if state.is_terminal() or depth == 0:
            return state.returns()[0]
        if state.is_chance_node():
            return sum(
                p * expectimax(state.child(a), depth - 1) for a, p in state.chance_outcomes()
            )
        values = [expectimax(state.child(action), depth - 1) for action in state.legal_actions()]
        return max(values) if state.current_player() == 0 else min(values)

    assert output.best_action[0] == 0
    assert output.best_value[0] == pytest.approx(expectimax(state, 8), abs=0.1)


@pytest.mark.parametrize("recipe", ["2048_rules", "backgammon_rules"])
def test_action_value_is_the_reward_plus_the_value_of_the_afterstate(recipe):
    builder, agent, game, frames = built(f"experiment={recipe}")
    state, rng, model = game.new_initial_state(), np.random.default_rng(0), agent.model
    sample_chance(state, rng)
    rewards = []
    while not state.is_terminal():
        mover = state.current_player()
        action = rng.choice(np.flatnonzero(frames.legal([state])[0]))
        model.roots([state], frames.frames([state]))
        qvalue = model.recurrent(edge(0, action, 1)).value[0]
        before = state.player_return(mover)
        state.apply_action(int(frames.numbering.actions(action, mover)))
        rewards.append(state.player_return(mover) - before)
        future = 0.0
        if not state.is_terminal():
            future = model.values(frames.frames([state], np.array([mover])))[0]
        expected = rewards[-1] + builder.config.targets.gamma * future
        assert qvalue == pytest.approx(expected, rel=1e-5, abs=1e-6)
        outcome = max(sample_chance(state, rng), 0)
        output = model.recurrent(edge(1, outcome, 2))
        assert output.reward[0] == rewards[-1]
        if not state.is_terminal():
            assert output.value[0] == pytest.approx(model.values(frames.frames([state]))[0])
            assert (output.discount[0] > 0) == (state.current_player() == mover)
    assert output.discount[0] == 0.0
    assert max(rewards) > 0


def test_many_outcomes_are_reduced_to_quantiles():
    probabilities = np.array([[0.9, 0.0, 0.1, 0.0], [0.05, 0.45, 0.05, 0.45]])
    assert quantile_weights(probabilities, 2).tolist() == [[0.9, 0, 0.1, 0], [0, 0.5, 0, 0.5]]
