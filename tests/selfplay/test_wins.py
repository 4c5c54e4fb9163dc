"""With `selfplay.finds_wins`, a search of the rules never misses a move that wins at once."""

from dataclasses import replace

import numpy as np
import pyspiel
import pytest

from mcts import SearchSettings
from muzero.config.checks.effect import warnings
from muzero.config.environments import OpenSpielConfig
from muzero.envs.registry import make_rules
from muzero.envs.states import states_of
from muzero.runtime.assembly.components import Builder
from muzero.selfplay.wins import only_wins
from tests.train.layouts import resolved

WINS = SearchSettings(kind="gumbel", num_simulations=2, winning_return=1.0, win_is_highest=True)
OWN_GAME = "env=gym env.id=examples.own_board_game:Isolation-v0"
SHORT_SEARCH = "search.dynamics=rules search.num_simulations=2 selfplay.num_games=8"


def allowed(game, moves, settings=WINS, value=0.0):
    rules = make_rules(OpenSpielConfig(game=game, name=game))
    state = pyspiel.load_game(game).new_initial_state()
    for move in moves:
        state.apply_action(move)
    legal = rules.legal([state])
    before = legal.copy()
    mask = only_wins(rules, [state], legal, np.array([value], np.float32), settings)
    np.testing.assert_array_equal(legal, before)
    return np.flatnonzero(mask[0]).tolist()


@pytest.mark.parametrize(
    ("game", "moves", "expected"),
    [
        pytest.param("connect_four", [2, 2, 3, 3, 4, 4], [1, 5], id="two wins"),
        pytest.param("connect_four", [0, 6, 0, 6, 1, 6, 1], [6], id="second player"),
        pytest.param("connect_four", [2, 2, 3, 3, 4], list(range(7)), id="no win"),
        pytest.param("tic_tac_toe", [0, 3, 1, 4, 8], [5], id="not the block"),
    ],
)
def test_only_winning_moves_remain_if_there_are_any(game, moves, expected):
    assert allowed(game, moves) == expected


@pytest.mark.parametrize(("value", "expected"), [(1.05, [1, 5]), (1.5, list(range(7)))])
def test_game_of_points_keeps_all_moves_if_the_position_promises_more(value, expected):
    settings = replace(WINS, win_is_highest=False)
    assert allowed("connect_four", [2, 2, 3, 3, 4, 4], settings, value) == expected


def count_wins(task, finds_wins):
    """Returns how many of self-play's positions had a winning move, and how many were won."""
    settings = f"{SHORT_SEARCH} selfplay.opening_fraction=0 selfplay.finds_wins={finds_wins}"
    selfplay = Builder.of(resolved(task, settings)).selfplay()
    rules = selfplay.model.rules
    num_chances = 0
    for _ in range(60):
        for state in map(rules.copy, states_of(selfplay.env, range(8))):
            actions = np.flatnonzero(rules.legal([state])[0]).tolist()
            num_chances += (rules.play([state] * len(actions), actions).reward > 0).any()
        selfplay.play(learner_step=0)
    return num_chances, selfplay.totals.rewarded_steps


@pytest.mark.medium
@pytest.mark.parametrize("task", ["board", OWN_GAME])
def test_self_play_takes_every_win_that_its_search_would_miss(task):
    num_chances, num_won = count_wins(task, finds_wins=True)
    assert num_chances == num_won > 0
    num_chances, num_won = count_wins(task, finds_wins=False)
    assert num_chances > num_won


@pytest.mark.parametrize(
    ("task", "settings", "expected"),
    [
        ("env=open_spiel env.game=breakthrough", "", True),
        ("env=open_spiel env.game=breakthrough", "search.dynamics=rules", True),
        ("env=open_spiel env.game=breakthrough", "search.dynamics=learned", False),
        ("board", "", False),
    ],
)
def test_new_runs_try_all_moves_only_in_wide_games_with_rules(task, settings, expected):
    assert resolved(task, settings).selfplay.finds_wins is expected


@pytest.mark.parametrize("setting", ["search.dynamics=learned", "selfplay.reuse_subtree=true"])
def test_setting_without_effect_is_reported(setting):
    config = resolved("board", f"selfplay.finds_wins=true {setting}")
    assert any("selfplay.finds_wins=True has no effect" in each for each in warnings(config))
