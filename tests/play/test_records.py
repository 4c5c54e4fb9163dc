"""Returning to a game: loading its record, and restoring it after it was abandoned."""

import pytest

from muzero.play.api import GAME, ask
from muzero.play.errors import RequestError
from tests.play.games import TIC_TAC_TOE, custom, make_session

GAMES = {
    "custom": lambda: make_session(*custom("Climb"), side="both"),
    "custom_with_dice": lambda: make_session(*custom("Race"), side="both"),
    "2048": lambda: make_session("env=open_spiel", "env.game=2048", "network=mlp", side="both"),
    "tic_tac_toe": lambda: make_session(*TIC_TAC_TOE, side="both"),
}


def post(session, name, **fields):
    return ask(GAME, session, name, {"version": session.version, **fields})


def play_some(session):
    state = post(session, "new")
    for _ in range(3):
        state = post(session, "move", action=state["legal"][-1]["action"])
    return state


@pytest.fixture(scope="module", params=GAMES)
def session(request):
    return GAMES[request.param]()


def test_a_record_loads_with_its_chance_events(session):
    board = play_some(session)["board"]
    record = session.record()
    for fields in (record, {"actions": record["actions"]}, {"moves": record["actions"]}):
        post(session, "new")
        assert post(session, "new", **fields)["board"] == board
        assert session.record() == record


def test_a_record_of_another_game_or_an_illegal_move_changes_nothing(session):
    first = play_some(session)["moves"][0]["action"]
    record = session.record()
    for fields, message in (
        (record | {"game": "go"}, "another game: game must be"),
        (record | {"parameters": {"size": 3}}, "another game: parameters must be"),
        (record | {"actions": None}, "needs its actions"),
        ({"actions": [*record["actions"], 9999], "side": "watch"}, "9999 is not legal"),
        ({"moves": [first, 9999]}, "is not legal"),
    ):
        with pytest.raises(RequestError, match=message):
            post(session, "new", **fields)
        assert session.record() == record


def test_an_abandoned_game_is_restored_and_continues(session):
    before = play_some(session)
    record = session.record()
    post(session, "new", side="first")
    assert post(session, "new")["can_restore"]  # a game without a move replaces nothing
    state = post(session, "restore")
    assert (state["board"], session.record()) == (before["board"], record)
    assert not state["can_restore"]
    assert len(post(session, "move", action=state["legal"][0]["action"])["moves"]) == 4


def test_restoring_never_discards_a_move():
    session = GAMES["tic_tac_toe"]()
    play_some(session)
    post(session, "new", moves=[4])
    with pytest.raises(RequestError, match="you have moved in the new one"):
        post(session, "restore")


def test_a_game_that_no_seed_determines_is_restored_but_not_loaded():
    session = make_session(*custom("Unseeded"), side="both")
    post(session, "new", moves=[1])
    record, board = session.record(), session.position.board
    with pytest.raises(RequestError, match="records cannot be loaded"):
        post(session, "new", **record)
    post(session, "new")
    post(session, "restore")
    assert session.position.board == board
    post(session, "move", action=0)
