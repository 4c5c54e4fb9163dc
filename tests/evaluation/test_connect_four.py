"""The Connect Four solver, compared with exhaustive search and used as a player."""

import sys

import numpy as np
import pyspiel
import pytest

from muzero.evaluation.arena import read_records
from muzero.evaluation.connect_four import is_connect_four
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.players import RandomPlayer
from tests.evaluation.states import state_of
from tests.oracles.plain_connect_four import plain_scores


@pytest.fixture(scope="module")
def game():
    return pyspiel.load_game("connect_four")


def random_state(game, num_stones, rng):
    """Return a random non-terminal position with `num_stones` stones."""
    while True:
        state = game.new_initial_state()
        while state.move_number() < num_stones and not state.is_terminal():
            state.apply_action(int(rng.choice(state.legal_actions())))
        if not state.is_terminal():
            return state


def test_the_scores_of_the_empty_board_are_the_known_ones(solver):
    assert solver.scores([]) == {0: -2, 1: -1, 2: 0, 3: 1, 4: 0, 5: -1, 6: -2}


@pytest.mark.medium
def test_late_position_scores_match_exhaustive_search(game, solver):
    rng = np.random.default_rng(0)
    signs = []
    for num_stones in (28, 30, 31, 33, 34, 36, 37, 39, 40, 41) * 4:
        state = random_state(game, num_stones, rng)
        expected = plain_scores(state)
        assert solver.action_scores(state) == expected, state
        best = max(expected.values())
        assert solver.value(state) == np.sign(best)
        assert solver.optimal_actions(state) == [a for a, s in expected.items() if s == best]
        signs.append(np.sign(best))
    assert {-1, 0, 1} <= set(signs)


def test_immediate_win_score_counts_winning_stone(solver):
    # The player to move has three stones on the board and wins with the fourth.
    assert solver.scores([3, 0, 3, 0, 3, 0])[3] == 22 - 4
    assert solver.scores([3, 0, 3, 0, 3, 0, 6])[0] == 22 - 4


def test_the_value_of_a_finished_game_is_zero(game, solver):
    state = state_of("connect_four", 3, 0, 3, 0, 3, 0, 3)
    assert state.is_terminal()
    assert solver.value(state) == 0.0


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        ([3, 0, 3, 0, 3, 0, 3], "over after 7 stones"),
        ([3, 0, 3, 0, 3, 0, 3, 1], "over after 7 stones of 8"),
        ([2] * 7, "stone 7 cannot be put into column 2"),
        ([0, 7], "stone 2 cannot be put into column 7"),
        ([-1], "stone 1 cannot be put into column -1"),
    ],
)
def test_invalid_move_sequences_are_reported(solver, columns, message):
    with pytest.raises(ValueError, match=message):
        solver.scores(columns)


def test_solver_only_applies_to_standard_board(game):
    assert is_connect_four(game)
    assert is_connect_four(pyspiel.load_game("connect_four(egocentric_obs_tensor=true)"))
    assert not is_connect_four(pyspiel.load_game("connect_four(rows=4,columns=4,x_in_row=3)"))
    assert not is_connect_four(pyspiel.load_game("tic_tac_toe"))


def test_perfect_opponent_wins_from_empty_board(game, solver, tmp_path):
    perfect, rivals = make_opponent("perfect", game), {"random": RandomPlayer()}
    (report,) = evaluate_opponents(
        perfect, rivals, game, games=6, max_opening_moves=0, seed=1, folder=tmp_path
    )
    assert report["wins"] == report["games"] == 6
    first = read_records(tmp_path / "games_random.jsonl")[::2]
    assert {record.actions[0] for record in first} == {3}  # the only move that wins


def test_missing_solver_error_names_the_extra(game, monkeypatch):
    monkeypatch.setitem(sys.modules, "bitbully", None)
    with pytest.raises(
        ValueError,
        match=r"evaluation\.opponents: perfect.*bitbully.*AGPL.*\[solver\].*rollout:1000",
    ):
        make_opponent("perfect", game)
