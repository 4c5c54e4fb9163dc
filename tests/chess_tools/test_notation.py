"""Moves, FEN, EPD and PGN, compared with python-chess."""

import io
import random

import pyspiel
import pytest

from muzero.envs.open_spiel.games.chess_moves import parse_move, uci_move
from muzero.envs.open_spiel.games.fen import drawn_moves, state_from_fen
from muzero.evaluation.arena import GameRecord, Setup
from muzero.evaluation.epd import grade, read_epd
from muzero.evaluation.pgn import to_pgn
from muzero.evaluation.players import recent_positions

chess = pytest.importorskip("chess")
GAME = pyspiel.load_game("chess")
SPECIAL = "r3k2r/1P6/8/3pP3/8/2N3N1/6p1/R3K2R w KQkq d6 0 20"
MATE = "6k1/5ppp/8/8/8/8/8/R3K3 w - -"


@pytest.mark.parametrize("fen", [chess.STARTING_FEN, SPECIAL, chess.Board(SPECIAL).mirror().fen()])
def test_every_legal_move_is_parsed_in_each_notation(fen):
    rng = random.Random(0)
    board = chess.Board(fen)
    for _ in range(60):
        state = state_from_fen(GAME, board.fen(en_passant="fen"))
        if state.is_terminal():
            break
        assert len(state.legal_actions()) == board.legal_moves.count()
        for move in board.legal_moves:
            san = board.san(move)
            for text in (move.uci(), san, board.lan(move), san.replace("=", "").replace("O", "0")):
                assert uci_move(state, parse_move(state, text)) == move.uci()
        board.push(rng.choice(list(board.legal_moves)))


@pytest.mark.parametrize(
    "text", ["", "Ne4", "b8", "b7b8", "d6", "e1e5", "O-O", "Kc1", "Ba2", "1-0"]
)
def test_illegal_or_ambiguous_move_is_rejected_silently(text, capfd):
    assert parse_move(state_from_fen(GAME, SPECIAL), text) is None
    assert capfd.readouterr().err == ""


def test_fen_is_rejected_exactly_if_the_waiting_side_is_in_check():
    rng = random.Random(0)
    for _ in range(500):
        board = chess.Board.empty()
        board.turn = rng.random() < 0.5
        for square, piece in zip(rng.sample(range(8, 56), 12), "KQRBNPkqrbnp", strict=True):
            board.set_piece_at(square, chess.Piece.from_symbol(piece))
        if board.was_into_check():
            with pytest.raises(ValueError, match="is in check"):
                state_from_fen(GAME, board.fen())
        else:
            assert str(state_from_fen(GAME, board.fen())) == board.fen()


@pytest.mark.parametrize(
    ("fen", "message"),
    [
        ("", "not a valid FEN"),
        (f"{MATE} x 1", "not a valid FEN"),
        (MATE.replace("6k1", "7k1"), "8 squares"),
        (MATE.replace("6k1", "8"), "one king"),
        (MATE.replace("R", "P"), "first or last rank"),
        (MATE.replace("w -", "w K"), "castling right K"),
        (MATE.replace("- -", "- e6"), "passed e6"),
    ],
)
def test_invalid_fen_names_its_problem(fen, message):
    with pytest.raises(ValueError, match=message):
        state_from_fen(GAME, fen)


def test_stacked_frames_start_at_the_fen():
    start = state_from_fen(GAME, SPECIAL)
    earlier, _ = recent_positions(start.child(parse_move(start, "exd6")), 2)
    assert str(earlier) == SPECIAL


def test_epd_is_graded_by_best_and_avoided_moves(tmp_path):
    class Mating:
        def select(self, states, seeds):
            return [parse_move(state, "Ra8") for state in states]

    endings = [
        "bm Ra8#;",
        '0 1 bm Ra7 a1a8; c0 "a; bm Kd1"',
        'am Ra8; id "x 1";',
        "am Ra2",
        "bm Kd1",
    ]
    (path := tmp_path / "a.epd").write_text("# suite\n" + "\n".join(f"{MATE} {x}" for x in endings))
    assert grade(Mating(), read_epd(path, GAME), GAME) == {"solved": 3, "missed": ["x 1", "line 6"]}


@pytest.mark.parametrize(
    ("text", "message"),
    [("", "no EPD"), (MATE, "line 1: .* needs best"), (f"\n{MATE} bm Qa8;", "line 2: .*'Qa8'")],
)
def test_invalid_epd_names_the_line(tmp_path, text, message):
    (path := tmp_path / "a.epd").write_text(text)
    with pytest.raises(ValueError, match=message):
        read_epd(path, GAME)


@pytest.mark.parametrize(("seat", "score", "colour"), [(0, 2, "Black"), (1, -2, "White")])
def test_pgn_has_the_moves_the_result_and_escaped_names(seat, score, colour):
    state = GAME.new_initial_state()
    for move in ("f3", "e5", "g4", "Qh4"):
        state.apply_action(parse_move(state, move))
    actions = tuple(state.history())
    setup = Setup(opening=actions[:1], first_seat=seat, seed=0)
    record = GameRecord(setup=setup, actions=actions, score=score)
    text = to_pgn(record, GAME, names=("agent", 'a"]\nb'))
    game = pytest.importorskip("chess.pgn").read_game(io.StringIO(text))
    assert game.end().board().result() == game.headers["Result"] == "0-1"
    assert game.headers[colour] == "agent" and r'"a\"] b"]' in text


@pytest.mark.parametrize("pieces", ["Kk", "KkB", "Kkn", "KkBb"])
def test_positions_without_mating_material_keep_their_legal_moves(pieces):
    rng = random.Random(0)
    for _ in range(60):
        board = chess.Board.empty()
        board.turn = rng.random() < 0.5
        squares = rng.sample(list(chess.SquareSet(chess.BB_DARK_SQUARES)), len(pieces))
        board.set_piece_map(dict(zip(squares, map(chess.Piece.from_symbol, pieces), strict=True)))
        if board.was_into_check():
            continue
        expected = {}
        for move in board.legal_moves:
            board.push(move)
            expected[move.uci()] = board.epd()
            board.pop()
        assert drawn_moves(state_from_fen(GAME, board.fen())) == expected


@pytest.mark.parametrize(
    "line",
    [
        f"{MATE} - bm Ra8 Ra7;",
        f"{MATE} - - am Ra6; bm Ra6 Ra7 Ra8",
        f'{MATE} bm Ra8; c0 "I am sure"; BM Ra7;',
        f"{MATE.replace('- -', 'KQkq e6')} bm Ra8 Ra7;",
    ],
)
def test_epd_as_suites_write_it_loses_no_operation(line, tmp_path):
    (tmp_path / "a.epd").write_text(line)
    (problem,) = read_epd(tmp_path / "a.epd", GAME)
    state = state_from_fen(GAME, problem.fen)
    assert {uci_move(state, each) for each in problem.solutions} == {"a1a7", "a1a8"}


def test_epd_operation_without_a_semicolon_is_rejected(tmp_path):
    (tmp_path / "a.epd").write_text(f'{MATE} id "1" am Ra7; bm Ra7 Ra8;')
    with pytest.raises(ValueError, match=r"line 1: am is inside .* semicolon"):
        read_epd(tmp_path / "a.epd", GAME)
