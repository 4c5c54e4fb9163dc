"""A chess agent as a UCI engine, and in the other commands."""

import io
import json
import random
import sys
from functools import partial
from unittest import mock

import pyspiel
import pytest

from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.config.store import load_config
from muzero.play.analyst import Analyst, RunCheckpoints
from muzero.play.uci.engine import Engine
from muzero.runtime.assembly.components import Builder
from tests.evaluation.gtp.engines import wait_until

pytestmark = pytest.mark.medium
MATE = "6k1/5ppp/8/8/8/8/8/R6K w - -"


@pytest.fixture(scope="module")
def analyst(chess_run):
    return Analyst(Builder.of(load_config(chess_run)), RunCheckpoints(chess_run))


@pytest.fixture(scope="module")
def talk(analyst):
    start = pyspiel.load_game("chess").new_initial_state()

    def talk(lines, output=None):
        output = output or io.StringIO()
        warm_up = partial(analyst.warm_up, start, 2)
        Engine(start, partial(analyst.analyse, step=2), warm_up, 20, output).serve(lines)
        return output.getvalue().splitlines()

    return talk


def test_search_reports_a_mate_and_keeps_to_its_limits(talk):
    *_, info, move = talk([f"position fen {MATE}", "go searchmoves a1a2 a1a8 nodes 40"])
    assert "score mate 1 nodes 40" in info and move == "bestmove a1a8"
    info, move = talk([f"position fen {MATE}", "go movetime 0 searchmoves a1a2"])
    assert " nodes 1 " in info and move == "bestmove a1a2"


def test_searchmoves_without_a_legal_move_allows_no_other(talk):
    *_, message, move = talk(["go searchmoves e2e5"])
    assert (message, move) == ("info string searchmoves has no legal move", "bestmove 0000")


@pytest.mark.parametrize(("mode", "end"), [("infinite", "stop"), ("ponder", "ponderhit")])
def test_move_is_held_back_until_the_controller_asks(talk, mode, end):
    output = io.StringIO()

    def lines():
        yield f"go {mode}"
        wait_until(lambda: "nodes 20" in output.getvalue())
        yield "isready"
        assert "readyok" in output.getvalue() and "bestmove" not in output.getvalue()
        yield end
        wait_until(lambda: "bestmove" in output.getvalue())
        yield "stop"

    assert sum(line.startswith("bestmove") for line in talk(lines(), output)) == 1


@pytest.mark.parametrize(
    ("uses_clock", "lines", "most"),
    [
        (True, ["go movetime 1"], 10_000),
        (True, ["go wtime 50 btime 50"], 10_000),
        (True, ["go infinite", "stop"], 10_000),
        (False, ["go infinite depth 1", "stop"], 16),
        (True, ["go"], 20),
        (True, ["go movetime 1 nodes 7"], 7),
        (True, ["setoption name Simulations value 30", "go movetime 1"], 30),
        (False, ["go movetime 1"], 20),
    ],
)
def test_a_time_replaces_only_the_default_simulations(analyst, uses_clock, lines, most):
    analyse = mock.Mock(wraps=partial(analyst.analyse, step=2))
    start = pyspiel.load_game("chess").new_initial_state()
    options = {"is_anytime": True, "uses_clock": uses_clock}
    Engine(start, analyse, mock.Mock(), 20, io.StringIO(), **options).serve(lines)
    assert analyse.call_args.kwargs["num_simulations"] == most


def test_stop_interrupts_a_search(talk):
    *infos, move = talk(["go nodes 10000", "stop"])
    assert "nodes 10000" not in infos[-1] and move.split()[1] == infos[-1].split(" pv ")[1][:4]


@pytest.mark.parametrize(
    "position",
    ["", "fen 8/8 w", "startpos e2e4", "startpos moves e2e5", f"fen {MATE} moves a1a8"],
)
def test_position_without_a_move_gets_a_message(talk, position):
    lines = talk([f"position {position}", "go", "position startpos", "go searchmoves a2a3 nodes 1"])
    assert lines[0].startswith("info string") and "bestmove 0000" in lines
    assert lines[-1] == "bestmove a2a3"


@pytest.mark.parametrize(
    "position", ["startpos moves" + " g1f3 g8f6 f3g1 f6g8" * 3, f"fen {MATE} 120 90"]
)
def test_play_continues_after_a_claimable_draw(talk, position):
    assert talk([f"position {position}", "go nodes 1"])[0].startswith("info depth")


def test_every_go_among_random_commands_gets_one_move(talk):
    rng = random.Random(0)
    commands = "go position setoption stop ponderhit ucinewgame é"
    words = f"name value Simulations startpos fen moves e2e4 nodes wtime infinite -1 3 ² {MATE}"
    lines = [
        " ".join([rng.choice(commands.split()), *rng.choices(words.split(), k=rng.randrange(5))])
        for _ in range(200)
    ]
    moves = sum(line.startswith("bestmove") for line in talk(lines))
    assert moves == sum(line.startswith("go") for line in lines)


def test_python_chess_drives_the_command_with_the_options_of_lichess_bot(chess_run):
    chess = pytest.importorskip("chess")
    engines = pytest.importorskip("chess.engine")
    command = [
        sys.executable,
        "-m",
        "muzero.play",
        f"run={chess_run}",
        "uci=true",
        "simulations=32",
    ]
    options = {"Move Overhead": 100, "Threads": 4, "Hash": 512, "UCI_ShowWDL": True}
    board = chess.Board()
    with engines.SimpleEngine.popen_uci(
        [*command, "search.dynamics=learned"], timeout=300
    ) as engine:
        engine.configure(options | {"SyzygyPath": "./syzygy/"})
        for _ in range(4):
            limit = engines.Limit(white_clock=60, black_clock=60)
            played = engine.play(board, limit, ponder=True, info=engines.INFO_ALL)
            assert played.info["pv"][0] == played.move and "score" in played.info
            board.push(played.move)
        engine.quit()
        assert engine.returncode.result() == 0


def test_evaluate_grades_epd(chess_run, tmp_path, capsys):
    (path := tmp_path / "mate.epd").write_text(f"{MATE} bm Ra8#;\n{MATE} am Ra8;")
    arguments = EvaluateArguments(run=str(chess_run), positions=str(path), simulations=64)
    evaluate(arguments, ["search.max_num_considered_actions=32"])
    report = json.loads(capsys.readouterr().out.splitlines()[-1])["files"][str(path)]
    assert report["search"] == {"solved": 1, "missed": ["line 2"]}


@pytest.mark.parametrize(
    ("position", "move"),
    [
        ("8/8/3k4/8/8/2B5/3K4/8 w - - 0 70", "c3h8"),
        ("8/8/3k4/8/8/2r5/3K4/8 w - - moves d2c3 d6d5 c3d3", "d5e5"),
        ("4k3/pp6/8/8/8/8/PP6/4K2R w KQkq e6 0 1", "e1g1"),
    ],
)
def test_engine_moves_wherever_the_controller_continues(talk, position, move):
    *_, answer = talk([f"position fen {position}", f"go searchmoves {move}"])
    assert answer.split()[:2] == ["bestmove", move]
