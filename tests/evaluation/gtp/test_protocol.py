"""Property tests of the GTP parsers, and the move names."""

from contextlib import suppress

import pyspiel
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.evaluation.gtp.notation import Notation
from muzero.evaluation.gtp.protocol import (
    Command,
    Response,
    format_response,
    parse_command,
    split_response,
)

FEW = settings(max_examples=50)
WORDS = st.text("abzAZ019_-.+=?", min_size=1, max_size=6)
IDS = st.just("") | st.integers(0, 2**31 - 1).map(str)
LINES = st.lists(st.lists(WORDS, min_size=1, max_size=3).map(" ".join), max_size=3).map("\n".join)


@FEW
@given(IDS, WORDS.map("x".__add__), st.lists(WORDS, max_size=3), st.randoms(use_true_random=False))
def test_commands_survive_spacing_control_characters_and_comments(number, name, arguments, rng):
    spaces = (" ", "\t", " \t ")
    line = "".join(rng.choice(spaces) + word for word in (number, name, *arguments))
    place = rng.randrange(len(line))
    line = line[:place] + rng.choice("\r\0\x1b\x7f") + line[place:]
    line += rng.choice(("", "\n", "\r\n", "# play b a1\n"))
    assert parse_command(line) == Command(number, name, tuple(arguments))


@pytest.mark.parametrize("line", ["", "\n", " \t\r\n", "# name\n"])
def test_blank_lines_and_comments_are_not_commands(line):
    assert parse_command(line) is None


@FEW
@given(st.booleans(), LINES, IDS, st.sampled_from(["\n", "\r\n"]))
def test_a_response_is_complete_only_at_its_blank_line(success, text, number, newline):
    sent = format_response(Response(success, text), number).replace("\n", newline)
    assert all(split_response(sent[:end]) is None for end in range(len(sent)))
    assert split_response(sent + "= next") == (Response(success, text), "= next")


@FEW
@given(st.text(st.sampled_from("=?1a #\n\r\t\0é٣\u2028")))
def test_any_text_is_parsed_or_rejected_and_formats_as_one_response(text):
    command = parse_command(text)
    assert command is None or command.id.isascii()
    with suppress(ValueError):
        split_response(text)
    assert split_response(format_response(Response(False, text)))[1] == ""


@pytest.mark.parametrize("name", ["go(board_size=19)", "othello", "hex(num_rows=3,num_cols=11)"])
def test_move_names_match_open_spiel(name):
    game = pyspiel.load_game(name)
    notation, state = Notation(game), game.new_initial_state()
    for action in range(game.num_distinct_actions()):
        move = state.action_to_string(0, action).split()[-1]
        assert notation.move(action) == move.lower()
        assert notation.action(move.upper()) == action
    assert [notation.action(move) for move in ("a0", "a20", "z1", "", "a")] == [None] * 5
