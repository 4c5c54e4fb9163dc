"""Agents, the page and self-play take a win that their search has visited."""

from dataclasses import replace

import numpy as np
import pyspiel
import pytest

import muzero
from mcts import RootOutput, SearchSettings
from muzero.envs.interface import TASK, with_interface
from muzero.inference.local import LocalModel
from muzero.play.analyst import Analyst
from muzero.runtime.assembly.wins import with_wins
from muzero.runtime.players import agent_player
from tests.play.games import TwoCheckpoints, make_builder

RULES = (
    "experiment=tictactoe",
    "search.dynamics=rules",
    "search.normalization=bounds",
    "search.max_num_considered_actions=9",
    "search.first_play_urgency=parent",
)
MISLEADING, WINNING = 8, 2


def after(name, *moves):
    state = pyspiel.load_game(name).new_initial_state()
    for move in moves:
        state.apply_action(move)
    return state


@pytest.fixture
def state():
    """Returns a position of tic-tac-toe in which x wins at once."""
    return after("tic_tac_toe", 0, 3, 1, 7)


@pytest.fixture
def overconfident(monkeypatch):
    """Makes every network prefer one move, and expect x to win."""

    def predict_legal(model, observation, legal):
        logits = np.where(legal, 2.0 * (np.arange(9) == MISLEADING), -np.inf)
        value = np.where(legal.sum(1) % 2, 0.999, -0.999)
        return RootOutput(logits.astype(np.float32), value.astype(np.float32))

    monkeypatch.setattr(LocalModel, "predict_legal", predict_legal)


@pytest.mark.usefixtures("overconfident")
@pytest.mark.parametrize("noise", [0, 1])
@pytest.mark.parametrize("kind", ["gumbel", "puct"])
def test_matches_and_the_page_take_the_win(state, kind, noise):
    builder = make_builder(*RULES, f"search.kind={kind}", f"evaluation.noise={noise}")
    player = agent_player(builder, builder.agent(8, 20))
    assert player.select([state] * 8, range(8)) == [WINNING] * 8

    analysis = Analyst(builder, TwoCheckpoints(builder)).analyse(state, 0, 20)
    assert (analysis.best_action, analysis.value) == (WINNING, 1.0)
    assert analysis.policy.argmax() == MISLEADING


@pytest.mark.usefixtures("overconfident")
def test_selfplay_takes_the_win_only_at_temperature_0(state):
    builder = make_builder(*RULES, "selfplay.num_games=16", "search.num_simulations=20")
    player = agent_player(builder, builder.agent(1, 0))
    states = [state] * 16
    decision = builder.selfplay()._searcher.decide(
        np.arange(16),
        player.observations(states),
        player.legal(states),
        lambda rows: states,
        np.repeat([0.0, 1.0], 8),
        np.random.default_rng(0),
        20,
    )
    assert set(decision.action[:8]) == {WINNING} != set(decision.action[8:])
    assert set(decision.policy.argmax(1)) == {MISLEADING}


def last_choice_in_backgammon():
    """Returns a position of random play in which some moves win at once, and those moves."""
    rng = np.random.default_rng(0)
    while True:
        state = after("backgammon")
        while not state.is_terminal():
            last = state
            state = state.child(rng.choice(state.legal_actions()))
        wins = [move for move in last.legal_actions() if last.child(move).is_terminal()]
        if len(wins) < len(last.legal_actions()):
            return last, wins


def test_a_game_with_dice_takes_a_win_that_needs_none(monkeypatch):
    state, wins = last_choice_in_backgammon()

    def predict(model, observation):
        logits = -3.0 * np.isin(np.arange(model.spec.num_actions), wins)
        # The values overshoot, so that every other move looks better than the win.
        return np.tile(logits, (len(observation), 1)), np.full(len(observation), -1.05)

    monkeypatch.setattr(LocalModel, "_predict", predict)
    builder = make_builder(
        *("env=open_spiel", "env.game=backgammon", "network=mlp", "search.dynamics=rules"),
        *("search.normalization=bounds", "search.max_num_considered_actions=8"),
    )
    analysis = Analyst(builder, TwoCheckpoints(builder)).analyse(state, 0, 8)
    assert analysis.best_action in wins and analysis.policy.argmax() not in wins


def test_the_included_learned_model_takes_the_win():
    state = after("connect_four", 0, 5, 5, 2, 1, 3, 2, 2, 0, 5, 6, 2, 3, 3, 0, 1, 2, 2, 6)
    agent = muzero.load_agent("builtin:connect_four", num_simulations=16, batch_size=1)
    choice = agent.choose(state)
    assert state.child(choice.action).is_terminal()
    assert max(choice.policy, key=choice.policy.get) != choice.action


@pytest.mark.parametrize(
    ("dynamics", "num_players", "task", "num_outcomes", "expected"),
    [
        ("rules", 2, {}, 0, (0.5, 0.0)),
        ("rules", 1, {}, 0, (0.5, 0.0)),
        ("rules", 2, {"largest_return": 30.0}, 0, (1.5, 0.0)),
        ("rules", 2, {"has_chance": True}, 0, (None, 0.0)),
        ("rules", 2, {"has_chance": True}, 8, (0.5, 0.0)),
        ("rules", 2, {"largest_reward": 0.0}, 0, (None, 0.0)),
        ("learned", 2, {}, 0, (0.5, 0.1)),
        ("learned", 2, {"has_chance": True}, 0, (0.5, 0.02)),
        ("learned", 1, {}, 0, (None, 0.0)),
    ],
)
def test_a_custom_game_gets_its_win_from_random_play(
    dynamics, num_players, task, num_outcomes, expected
):
    builder = make_builder("env=cartpole")
    config, spec = builder.config, builder.spec
    config.env = with_interface(config.env, **{TASK: {"largest_reward": 10.0} | task})
    config.env.reward_scale, config.search.dynamics = 0.05, dynamics
    spec = replace(spec, num_players=num_players, return_bounds=None)
    settings = with_wins(SearchSettings(num_chance_outcomes=num_outcomes), config, spec)
    assert (settings.winning_return, settings.win_tolerance) == expected
    assert settings.winning_return is None or not settings.win_is_highest
