"""Gymnasium games behind the game interface, and their opponents and matches."""

import math
import random

import numpy as np
import pyspiel
import pytest
from open_spiel.python.algorithms.minimax import alpha_beta_search

from muzero.config.environments import GymConfig
from muzero.envs.game import Information
from muzero.envs.registry import describe_env, has_two_players, make_game
from muzero.evaluation.arena import MatchResult, draw_setups, play_games, read_records
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.exact import solve
from muzero.evaluation.players import RandomPlayer, _alpha_beta
from tests.own_games.games import after, game_of, id_of

FUNCTIONS = "python:tests.own_games.games:"
TIC_TAC_TOE = pyspiel.load_game("tic_tac_toe")


def match(game, first, second, games=6, **options):
    rivals = {second: make_opponent(second, game)}
    options = {"max_opening_moves": 2, "seed": 0, **options}
    return evaluate_opponents(make_opponent(first, game), rivals, game, games=games, **options)[0]


def test_to_play_is_enough_to_recognize_two_players():
    config = GymConfig(id=id_of("Boxes"))
    assert has_two_players(config) and describe_env(config).num_players == 2
    assert not has_two_players(GymConfig(id="examples.warehouse:Warehouse-v0"))


def test_a_task_of_one_player_is_no_game():
    with pytest.raises(ValueError, match="because it has one player"):
        make_game(GymConfig(id="CartPole-v1"))


def test_returns_follow_the_mover_through_extra_turns():
    game = game_of("Boxes")
    for seed in range(6):
        end = game.random_game(seed, 100)
        scores = game.row_at(end).unwrapped.scores
        assert end.is_over and end.score == (1.0 if scores[0] > scores[1] else -1.0)


def test_an_earlier_position_continues_with_the_same_dice():
    game = game_of("Race")
    state = after(game, 7, 1)
    earlier = state.clone()
    before = random.getstate()
    state.apply_action(1)
    earlier.apply_action(1)
    assert str(earlier) == str(state) and earlier.history() == [7, 1, 1]
    assert random.getstate() == before


def test_looking_ahead_does_not_foresee_the_dice():
    game = game_of("Race")
    agreements = [
        str(after(game, seed).child(1)) == str(after(game, seed, 1)) for seed in range(60)
    ]
    assert 2 <= sum(agreements) <= 22  # one in six
    assert game.copy_problem is None and game.information == Information(has_chance=True)
    assert game_of("Isolation").information == Information(has_random_start=True)


def test_illegal_action_is_rejected():
    with pytest.raises(ValueError, match=r"action 4 is not legal after \[0, 4\]"):
        after(game_of("TicTacToe"), 0, 4, 4)


def test_environments_are_reused():
    game = game_of("Isolation")
    rows = {id(game.random_game(seed, 100).row) for seed in range(20)}
    assert len(rows) == 1


@pytest.mark.parametrize("moves", [(4, 0), (0, 1, 4), (0, 4, 8, 2)])
@pytest.mark.parametrize("depth", [1, 3])
def test_alpha_beta_has_the_values_of_open_spiel(moves, depth):
    own = after(game_of("TicTacToe"), 0, *moves)
    theirs = after(TIC_TAC_TOE, *moves)
    player = theirs.current_player()
    for action in theirs.legal_actions():
        expected, _ = alpha_beta_search(
            TIC_TAC_TOE, theirs.child(action), lambda _: 0.0, depth, player
        )
        assert _alpha_beta(own.child(action), depth, player) == expected


@pytest.mark.parametrize("moves", [(0, 4, 1), (0, 1, 4, 8), (0, 4, 8, 2), (4, 1, 0, 8)])
def test_rollouts_find_the_optimal_moves(moves):
    game = game_of("TicTacToe")
    chosen = make_opponent("rollout:300", game).select([after(game, 0, *moves)] * 2, [0, 1])
    assert set(chosen) <= set(solve(TIC_TAC_TOE).optimal_actions(after(TIC_TAC_TOE, *moves)))


def test_rollouts_weigh_chance():
    game = game_of("Race")
    states = [after(game, seed) for seed in range(4)]
    assert make_opponent("rollout:150", game).select(states, range(4)) == [1] * 4
    with pytest.raises(ValueError, match="alphabeta needs a game with no chance"):
        make_opponent("alphabeta:2", game)


def test_saved_games_replay_to_their_scores(tmp_path):
    game = game_of("Race")
    report = match(game, "random", FUNCTIONS + "rolls", games=20, folder=tmp_path)
    assert report["losses"] > report["wins"]
    (file,) = tmp_path.iterdir()
    for record in read_records(file):
        returns = after(game_of("Race"), *record.actions).returns()
        assert record.score == 2 * returns[record.setup.first_seat] != 0


def test_games_that_differ_only_in_an_unused_seed_are_duplicates():
    lowest = FUNCTIONS + "lowest"
    assert match(game_of("TicTacToe"), lowest, lowest, max_opening_moves=0)["games"] == 2
    assert match(game_of("Isolation"), lowest, lowest, max_opening_moves=0)["games"] == 6


def test_function_gets_the_state_of_an_open_spiel_game():
    player = make_opponent(FUNCTIONS + "lowest_of_state", TIC_TAC_TOE)
    assert player.select([after(TIC_TAC_TOE, 0, 2)], [0]) == [1]


@pytest.mark.parametrize(
    ("opponent", "message"),
    [
        (FUNCTIONS + "nine", "returned 9, but the legal actions are"),
        (FUNCTIONS + "missing", "has no missing"),
        (FUNCTIONS + "STEPS", "must name a function"),
        ("perfect", "plays only OpenSpiel's games"),
    ],
)
def test_unusable_opponents_are_explained(opponent, message):
    with pytest.raises(ValueError, match=message):
        match(game_of("TicTacToe"), "random", opponent)


def test_a_game_without_copies_loses_only_lookahead():
    game = game_of("Locked")
    assert match(game, "random", FUNCTIONS + "lowest")["games"] == 6
    for name in ("rollout:10", "alphabeta:2"):
        with pytest.raises(ValueError, match=rf"{name} looks ahead in copies.*lock.*get_state"):
            make_opponent(name, game)


def test_an_irreproducible_game_is_played_without_openings_and_records(tmp_path):
    game = game_of("Unseeded")
    assert match(game, "random", "random", folder=tmp_path)["games_played"] == 6
    assert not any(tmp_path.iterdir())


def test_a_time_limit_truncates_games():
    game = game_of("Boxes", max_episode_steps=5)
    setups = draw_setups(game, games=2, max_opening_moves=0, seed=0)
    result = MatchResult(play_games(RandomPlayer(), RandomPlayer(), game, setups))
    assert [(len(x.actions), x.cut) for x in result.records] == [(6, True)] * 2


def test_pettingzoo_games_have_opponents():
    pytest.importorskip("pettingzoo.classic.tictactoe_v3")
    game = make_game(describe_env(GymConfig(id="pettingzoo.classic:tictactoe_v3")))
    report = match(game, "alphabeta:2", "random", games=4, max_opening_moves=0)
    assert report["wins"] > report["losses"]


def test_joint_mask_makes_many_combinations_discrete():
    game = game_of("Pawns")
    assert game.spec.num_actions == math.prod((49, 49)) and not game.spec.actions.is_row
    moves = [game.scratch.actions.to_env(x).tolist() for x in after(game, 0).legal_actions()]
    assert len(moves) == 19 and np.array_equal(moves[:2], [[0, 7], [0, 8]])
