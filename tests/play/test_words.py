"""Status text, move labels, winning cells and playing strength."""

import numpy as np
import pytest

from muzero.play.errors import RequestError
from muzero.play.session import STRENGTHS
from muzero.play.view import view
from muzero.play.words import headline, player_names
from tests.play.games import CONNECT_FOUR, HEX, TIC_TAC_TOE, make_session

GOMOKU = ("env=gomoku", "network=mlp")
CHESS = ("env=open_spiel", "env.game=chess", "network=mlp")
MNK = ("env=open_spiel", "env.game=mnk(m=4,n=4,k=3)", "network=mlp")
PENTAGO = ("env=open_spiel", "env.game=pentago", "network=mlp")
GO = ("env=go", "network=mlp", "env.parameters.board_size=5")


@pytest.fixture(scope="module")
def connect_four():
    return make_session(*CONNECT_FOUR)


@pytest.mark.parametrize(
    ("side", "moves", "words"),
    [
        ("first", [], "Your turn (yellow)"),
        ("first", [3], "The agent's turn (red)"),
        ("second", [3], "Your turn (red)"),
        ("both", [3], "Your turn (red)"),
        ("first", [0, 3, 0, 3, 1, 3, 1, 3], "You lost"),
        ("second", [0, 3, 0, 3, 1, 3, 1, 3], "You won"),
        ("watch", [0, 3, 0, 3, 1, 3, 1, 3], "Red won"),
    ],
)
def test_headline_describes_game_status(connect_four, side, moves, words):
    connect_four.change(connect_four.version, side=side)
    connect_four.new_game(connect_four.version, moves)
    assert headline(connect_four) == view(connect_four)["headline"] == words


def test_headline_for_draw_and_single_player_game():
    session = make_session(*TIC_TAC_TOE)
    session.new_game(session.version, [4, 0, 2, 6, 3, 5, 1, 7, 8])
    assert headline(session) == "A draw"
    alone = make_session("env=open_spiel", "env.game=2048", "network=mlp")
    assert headline(alone) == "Your turn"


@pytest.mark.parametrize(
    ("game", "players", "action", "label"),
    [
        (CONNECT_FOUR, ["yellow", "red"], 3, "4"),
        (TIC_TAC_TOE, ["X", "O"], 5, "c2"),
        (MNK, ["X", "O"], 5, "b2"),
        (HEX, ["black", "white"], 3, "a2"),
        (GOMOKU, ["black", "white"], 0, "a1"),
        (GO, ["black", "white"], 25, "pass"),
        (GO, ["black", "white"], 0, "a1"),
        (CHESS, ["black", "white"], 89, "a3"),
        (PENTAGO, ["black", "white"], 1, "a1t"),  # a marble placement and a rotation
    ],
    ids=lambda value: str(value) if isinstance(value, int) else "",
)
def test_move_labels_use_board_coordinates(game, players, action, label):
    session = make_session(*game, num_simulations=2)
    assert player_names(session) == players
    assert {move["action"]: move["label"] for move in view(session)["legal"]}[action] == label


@pytest.mark.parametrize(
    ("game", "moves", "cells"),
    [
        (TIC_TAC_TOE, [0, 1, 4, 2, 8], [0, 4, 8]),
        (TIC_TAC_TOE, [0, 1, 2, 5, 8, 7, 6, 3, 4], [0, 2, 4, 6, 8]),  # two rows with one move
        (TIC_TAC_TOE, [0, 3, 1], []),
        (CONNECT_FOUR, [0, 1, 1, 2, 2, 3, 2, 3, 3, 5, 3], [17, 23, 29, 35]),
        (HEX, [0, 4, 1, 3, 2, 5], [3, 4, 5]),
        (GOMOKU, [0, 30, 1, 31, 2, 32, 3, 33, 4], [0, 1, 2, 3, 4]),
    ],
)  # fmt: skip
def test_winning_cells_are_reported(game, moves, cells):
    session = make_session(*game, num_simulations=2)
    session.new_game(session.version, moves)
    assert view(session)["winning_cells"] == cells
    assert view(session, 0)["winning_cells"] == []


def test_weak_agent_samples_moves_and_stores_no_analysis():
    session = make_session(*TIC_TAC_TOE, side="second")
    session.change(session.version, strength="easy")
    found = set()
    for _ in range(12):
        session.new_game(session.version)
        session.play_agent(session.version)
        assert session.positions[0].analysis is None
        found.add(session.moves[0].action)
    assert len(found) > 2
    with pytest.raises(RequestError, match="must be one of easy, medium, strong"):
        session.change(session.version, strength="weak")


def test_easier_strength_samples_more_uniformly():
    session = make_session(*TIC_TAC_TOE)
    session.new_game(session.version, [4])
    analysis = session.analyse(session.version)
    analysis.prior[:] = 0.01
    analysis.prior[2] = 0.92
    shares = {}
    for name in ("easy", "medium"):
        rng = np.random.default_rng(0)
        drawn = [analysis.draw_move(STRENGTHS[name], rng) for _ in range(2000)]
        assert 4 not in drawn  # occupied
        shares[name] = drawn.count(2) / 2000
        weights = np.array([0.92, *[0.01] * 7]) ** (1 / STRENGTHS[name])
        assert shares[name] == pytest.approx(weights[0] / weights.sum(), abs=0.04)
    assert shares["easy"] < shares["medium"]


def test_chess_move_has_origin_and_destination_cells():
    session = make_session(*CHESS, side="both", num_simulations=2)
    for name, cells in (("e4", [52, 36]), ("e5", [12, 28]), ("Nf3", [62, 45]), ("Nc6", [1, 18]),
                        ("Bc4", [61, 34]), ("Bc5", [5, 26]), ("O-O", [60, 62])):  # fmt: skip
        (move,) = [move for move in view(session)["legal"] if move["name"] == name]
        assert move["cells"] == cells
        session.play(session.version, move["action"])
        assert session.moves[-1].cells == cells
