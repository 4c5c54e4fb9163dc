import re

import pytest

from muzero.config.environments import OpenSpielConfig
from muzero.envs.registry import make_env


def make(game, **settings):
    return make_env(OpenSpielConfig(game=game, name=game, **settings), 1)


@pytest.mark.parametrize(
    ("game", "reason"),
    [
        ("goofspiel", "simultaneously"),
        ("kuhn_poker", "hidden information"),
        ("stones_and_gems", "neither seeded nor restored"),
        ("morpion_solitaire", "no observation tensor"),
        ("open_spiel.python.games:python_ant_foraging", "not zero-sum"),
        ("quoridor(players=3)", "3 players, which needs algorithm=seats"),
    ],
)
def test_unsupported_games_are_rejected_with_the_reason(game, reason):
    with pytest.raises(
        ValueError, match=f"{re.escape(game)} cannot be learned by this trainer: .*{reason}"
    ):
        make(game)


@pytest.mark.parametrize(
    ("game", "suggestion"),
    [("connect4", "connect_four"), ("chekers", "checkers"), ("tictactoe", "tic_tac_toe")],
)
def test_unknown_names_get_a_suggestion(game, suggestion, capfd):
    with pytest.raises(
        ValueError, match=f"env.game={game} is not a game of OpenSpiel; did you mean .*{suggestion}"
    ):
        make(game)
    assert capfd.readouterr().err == ""  # OpenSpiel would print all its games


def test_unknown_parameter_error_lists_the_valid_ones():
    with pytest.raises(
        ValueError, match="go has no size; it has board_size, handicap, komi, max_game_length"
    ):
        make("go", parameters={"size": 9})


@pytest.mark.parametrize("value", ["9", 9.5, True])
def test_parameters_of_the_wrong_type_are_rejected(value):
    with pytest.raises(
        ValueError, match=r"env.parameters.board_size=.* must be of type int \(as its default, 19\)"
    ):
        make("go", parameters={"board_size": value})


@pytest.mark.parametrize(
    ("game", "message"),
    [
        ("go(5)", "cannot be read; write the parameters as OpenSpiel does, such as go"),
        ("go(board_size=5", "cannot be read"),
        ("go(size=5)", "go has no size; it has board_size"),
        ("go(board_size=5)", "parameters.board_size=9 contradict each other"),
    ],
)
def test_parameters_in_the_game_string_are_validated(game, message, capfd):
    with pytest.raises(ValueError, match=message):
        make(game, parameters={"board_size": 9})
    assert capfd.readouterr().err == ""


def test_integer_is_accepted_for_a_float():
    env = make("go", parameters={"board_size": 5, "komi": 7})
    assert env.spec.frame_shape == (5, 5, 5)


def test_values_that_openspiel_rejects_are_reported():
    with pytest.raises(ValueError, match=r"env.game=go rejects env.parameters=\{'board_size': 0\}"):
        make("go", parameters={"board_size": 0})


@pytest.mark.parametrize("shape", [[3, 15, 16], [3, 225], []])
def test_mismatched_frame_shape_is_rejected(shape):
    with pytest.raises(
        ValueError, match=r"env.frame_shape=.* does not fit gomoku, whose tensor .* \[3, 225\]"
    ):
        make("gomoku", frame_shape=shape)


def test_contradicted_turn_order_is_rejected():
    with pytest.raises(
        ValueError, match=r"env.turn_order=alternating, but in this game a player may move twice"
    ):
        make("amazons", turn_order="alternating")


def test_game_without_a_legal_action_is_rejected():
    with pytest.raises(ValueError, match=r"hex\(board_size=1\): .* no legal action"):
        make("hex(board_size=1)")


def test_missing_module_is_reported():
    with pytest.raises(ValueError, match="cannot import no_such_module"):
        make("no_such_module:game")
