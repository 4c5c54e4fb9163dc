"""Input and output of the terminal interface."""

import json
from dataclasses import replace

import pytest

from muzero.play.terminal import Terminal
from tests.play.games import CONNECT_FOUR, TIC_TAC_TOE, make_session


def run_terminal(session, *lines):
    """Enter the lines, then end the input, and return all output."""
    pending, shown = iter(lines), []

    def ask(prompt):
        shown.append(prompt)
        try:
            return next(pending)
        except StopIteration:
            raise EOFError from None

    Terminal(session, ask, shown.append).run()
    return "\n".join(shown)


@pytest.fixture(scope="module")
def shared():
    return make_session(*TIC_TAC_TOE)


@pytest.fixture
def session(shared):
    shared.new_game(shared.version)
    shared.change(shared.version, side="first")
    return shared


@pytest.mark.parametrize("text", ["4", "x(1,1)", "X(1,1)", "  x(1,1) "])
def test_move_by_name_or_number_gets_agent_reply(session, text):
    shown = run_terminal(session, text)
    assert session.moves[0].action == 4
    assert len(session.moves) == 2
    assert f"The agent plays {session.moves[1].name}" in shown
    assert "2 . x ." in shown


@pytest.mark.parametrize("text", ["9", "x(3,3)", "o(0,0)", "-1", "jump", "4 4"])
def test_invalid_move_shows_error(session, text):
    shown = run_terminal(session, text)
    assert "not a legal move" in shown
    assert session.moves == []


def test_undo_moves_new_and_record(session):
    shown = run_terminal(session, "4", "u", "m", "0", "r", "n", "u")
    assert "4:x(1,1)" in shown
    (record,) = [json.loads(line) for line in shown.splitlines() if line.startswith("{")]
    assert record["actions"][0] == 0
    assert len(record["actions"]) == 2
    assert "no move of yours to take back" in shown
    assert session.moves == []


def test_hint_prints_search_table(session):
    shown = run_terminal(session, "h")
    analysis = session.position.analysis
    (best,) = [line for line in shown.splitlines() if line.startswith("*")]
    _, number, _, visits, *_ = best[1:].split()
    assert int(number) == analysis.best_action
    assert int(visits) == analysis.visits[analysis.best_action]
    assert float(shown.partition("\nvalue ")[2].split()[0]) == pytest.approx(
        analysis.value, abs=5e-4
    )


def test_hint_keeps_significant_digits_of_small_values(session):
    analysis = session.analyse(session.version)
    session.position.analysis = replace(analysis, value=0.0002, network_value=-0.5)
    assert "value +0.0002 (network value -0.500)" in run_terminal(session, "h")


def test_a_game_is_watched_to_its_end(session):
    shown = run_terminal(session, "s watch", *[""] * 9, "q", "never read")
    assert session.position.is_over
    result = {1.0: "X won", 0.0: "A draw", -1.0: "O won"}[session.position.state.returns()[0]]
    assert f"\n{result}\n" in shown
    assert shown.rstrip().endswith("q quit)>")


def test_unknown_side_is_rejected(session):
    assert "must be one of first, second, both, watch" in run_terminal(session, "s third")


def test_columns_are_drawn_for_connect_four():
    session = make_session(*CONNECT_FOUR, side="both", num_simulations=4)
    shown = run_terminal(session, "x3", "o3", "3")
    assert [move.action for move in session.moves] == [3, 3, 3]
    assert " 0 1 2 3 4 5 6\n" in shown
    assert " . . . x . . .\n . . . o . . .\n . . . x . . .\n" in shown
