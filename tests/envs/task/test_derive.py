"""Boards, action layouts and symmetries are derived from random games."""

import json
from functools import cache

import numpy as np
import pyspiel
import pytest

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.layouts.board.action_layouts import declared_layout
from muzero.layouts.board.layout import Board
from muzero.layouts.plain import from_plain, to_plain
from tests.envs.task.detected import detected
from tests.envs.task.pawns import COLUMNS, LAYOUT, ROWS, STEPS


@cache
def of_game(name):
    return detected(OpenSpielConfig(game=name, name=name))


def of_pawns(**kwargs):
    factory = "tests.envs.task.pawns:Pawns"
    return detected(
        GymConfig(id="pawns", name="pawns", factory=factory, num_players=2, kwargs=kwargs)
    )


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "shape", "num_options", "num_symmetries"),
    [
        ("clobber", (5, 6), 4, 2),
        ("pentago", (6, 6), 8, 8),
        ("gomoku(size=5,connect=4)", (5, 5), 1, 8),  # a flat tensor
        ("ultimate_tic_tac_toe", (9, 9), 1, 8),
    ],
)
def test_board_of_a_game(name, shape, num_options, num_symmetries):
    task = of_game(name)
    assert (task.found.height, task.found.width) == shape
    assert task.found.num_square_options == num_options
    assert len(task.symmetries) == num_symmetries


@pytest.mark.medium
def test_morris_is_also_placed_by_its_effects(monkeypatch):
    known = of_game("nine_mens_morris").found
    monkeypatch.setattr("muzero.layouts.board.detection.known_board", lambda game: (None, None))
    found = detected(OpenSpielConfig(game="nine_mens_morris", name="unknown")).found
    points = known.squares[0, :24, 0]
    assert found.squares[0, :24, 0].tolist() == points.tolist()
    steps = found.squares[0, 24:, 0].reshape(24, 24)
    is_placed = steps < found.num_cells
    assert is_placed.sum() >= 64  # the steps along the lines
    assert ((steps == points) | (steps == points[:, None]))[is_placed].all()


@pytest.mark.parametrize("name", ["mancala", "pig", "nim"])
def test_games_without_squares_get_no_board(name):
    assert of_game(name).found is None


def test_squares_are_those_that_the_game_names():
    state, board = pyspiel.load_game("clobber").new_initial_state(), of_game("clobber").found
    for action in state.legal_actions():
        column, row = state.action_to_string(action)[:2]
        assert board.squares[0, action, 0] == (5 - int(row)) * 6 + "abcdef".index(column)


def test_reflections_reverse_the_rotations_of_pentago():
    game, symmetries = pyspiel.load_game("pentago"), of_game("pentago").symmetries
    rng = np.random.default_rng(1)
    for number in range(len(symmetries)):
        state, turned = game.new_initial_state(), game.new_initial_state()
        while not state.is_terminal():
            tensor, image = (np.reshape(s.observation_tensor(), (3, 6, 6)) for s in (state, turned))
            assert np.array_equal(symmetries.turn(tensor, number), image)
            action = rng.choice(state.legal_actions())
            state.apply_action(action)
            turned.apply_action(symmetries.actions[number, action])
        assert turned.returns() == state.returns()


def test_shuffled_actions_are_placed_by_what_they_change():
    board = of_pawns().found
    squares = np.array([row * COLUMNS + column for row, column, _, _ in STEPS])
    is_placed = board.squares[0, :, 0] < ROWS * COLUMNS
    assert is_placed.mean() == 0.75  # no pawn ever steps from the far row
    assert np.array_equal(board.squares[0, is_placed, 0], squares[is_placed])
    assert len(set(board.options[0, is_placed])) == 6


@pytest.mark.medium
def test_symmetry_of_the_moves_is_rejected_if_the_rewards_differ():
    assert len(of_pawns(layout="true").symmetries) == 2
    assert of_pawns(layout="true", goal_columns=COLUMNS - 1).symmetries is None


def test_doubtful_declaration_is_used_with_a_warning(caplog):
    board = of_pawns(layout=LAYOUT[::-1]).found
    assert board.squares[0, 0, 0] == LAYOUT[-1][0] * COLUMNS + LAYOUT[-1][1]
    assert "It is used anyway" in caplog.text


@pytest.mark.parametrize(
    ("declared", "message"),
    [
        ([(0, 0, 0)], "one entry for each of the 2 actions"),
        (7, "one entry for each"),
        ([(0, 0, 0), (3, 0, 0)], r"action_layout\[1\] is \(3, 0, 0\)"),
        ([(0, 0, 0), 4], "three integers"),
        ([(0, 0, 0), (0, 0.5, 0)], "three integers"),
        ([(1, 1, 0), (1, 1, 0)], "different options"),
        ([None, None], "no action a square"),
    ],
)
def test_malformed_declaration_is_rejected(declared, message):
    with pytest.raises(ValueError, match=message):
        declared_layout(declared, 3, 3, 2)


def test_saved_board_is_the_derived_one():
    board = of_game("pentago").found
    restored = Board(**from_plain(json.loads(json.dumps(to_plain(board)))))
    for name in vars(board):
        np.testing.assert_array_equal(getattr(restored, name), getattr(board, name), strict=True)
