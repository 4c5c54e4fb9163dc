"""UCI engines as opponents."""

import shlex
import sys
from contextlib import closing

import pyspiel
import pytest

from muzero.envs.open_spiel.games.chess_moves import parse_move
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.players import RandomPlayer
from muzero.host.engine_command import EngineError
from tests.data.test_pgn import parse
from tests.evaluation.gtp.engines import needs

GAME = pyspiel.load_game("chess")
SCRIPT = """
import sys
answers = {
    "uci": "option name UCI_Elo type spin default 9 min 5 max 20\\r\\n\\n"
    "option name UCI_LimitStrength type check default false\\n"
    "option name Play Style type combo default Solid var Solid var Very Risky\\nuciok",
    "isready": "readyok",
    "go": "info string bestmove a2a3\\n" + sys.argv[2],
}
for line in iter(input, "quit"):
    print(line, file=open(sys.argv[1], "a"), flush=True)
    print(answers.get(line.split()[0], ""), flush=True)
"""


def scripted(folder, answer, *options):
    (folder / "engine.py").write_text(SCRIPT)
    command = [sys.executable, "-IS", f"{folder}/engine.py", f"{folder}/log", answer, *options]
    return make_opponent(f"uci:{shlex.join(command)}", GAME)


def test_engine_receives_options_limits_and_the_moves(tmp_path):
    options = "option.uci_elo=7", "option.Play Style=Very Risky", "go.nodes=5"
    start = GAME.new_initial_state()
    state = start.child(parse_move(start, "e4"))
    with closing(scripted(tmp_path, "bestmove c7c5 ponder g1f3", *options)) as player:
        assert player.select([state], [0]) == [parse_move(state, "c5")]
    assert (tmp_path / "log").read_text().splitlines()[-8:] == [
        "setoption name UCI_LimitStrength value true",
        "setoption name UCI_Elo value 7",
        "setoption name Play Style value Very Risky",
        *("isready", "ucinewgame", "isready"),
        f"position fen {start} moves e2e4",
        "go nodes 5",
    ]


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("option.Elo=7", "its options are: UCI_Elo"),
        ("option.UCI_Elo=4", "min 5 max 20"),
        ("option.Play Style=Risky", "does not accept"),
        ("option.UCI_Elo=7\nquit", "control character"),
        ("go.nodes=0", "positive integer"),
    ],
)
def test_invalid_option_is_rejected_before_the_match(tmp_path, option, message):
    with pytest.raises(ValueError, match=message):
        scripted(tmp_path, "", option)


@pytest.mark.parametrize("answer", ["bestmove e2e5", "bestmove (none)", "bestmove"])
def test_illegal_move_is_an_error(tmp_path, answer):
    with pytest.raises(EngineError, match="illegal move"):
        scripted(tmp_path, answer).select([GAME.new_initial_state()], [0])


@pytest.mark.parametrize("game", ["go", "chess(chess960=true)"])
def test_other_game_is_rejected(game):
    with pytest.raises(ValueError, match="standard chess"):
        make_opponent("uci:stockfish", pyspiel.load_game(game))


@needs("uci:stockfish")
def test_stockfish_beats_random_play_and_the_match_is_saved_as_pgn(tmp_path):
    name = "uci:stockfish go.depth=3"
    options = dict(games=2, max_opening_moves=2, seed=0, folder=tmp_path)
    (report,) = evaluate_opponents(
        RandomPlayer(), {name: make_opponent(name, GAME)}, GAME, **options
    )
    games = parse((tmp_path / "games_uci-stockfish-go-depth-3.pgn").read_text(), "chess")
    assert report["losses"] == 2
    assert [(each.segment.root_value[0], each.changes) for each in games] == [
        (1, set()),
        (-1, set()),
    ]
