"""GTP opponents: scripted engines, GNU Go and GRhino."""

import subprocess
import sys

import numpy as np
import pyspiel
import pytest

from muzero.cli.arguments import parse_arguments
from muzero.cli.command import shows_traceback
from muzero.cli.evaluate.arguments import EvaluateArguments, LadderArguments
from muzero.config.compose import compose
from muzero.config.downloaded import MARKER
from muzero.config.store import load_config, save_config
from muzero.config.validate import check
from muzero.envs.open_spiel.games.go_scoring import area_difference, stones_of
from muzero.evaluation.arena import GameRecord, Setup, draw_setups, play_games, read_records
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.gtp.notation import Notation
from muzero.evaluation.gtp.process import EngineProcess
from muzero.evaluation.players import RandomPlayer
from muzero.evaluation.sgf import to_sgf
from muzero.host.engine_command import EngineError, engine_label
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import as_metrics
from muzero.runtime.periodic_evaluation.worker import EvaluationWorker, Task
from muzero.weights import to_arrays
from tests.evaluation.gtp.engines import (
    GNUGO,
    RHINO,
    assert_stopped,
    commands,
    needs,
    scripted,
    wait_until,
)

GO = pyspiel.load_game("go(board_size=5,komi=0.5)")
OTHELLO = pyspiel.load_game("othello")
# White holds columns c to e, and Black's stone at e3 is dead. Counted as alive, it wins for Black.
DEAD_STONE = "b1 c1 b2 c2 b3 c3 b4 c4 b5 c5 e3"


class Passing:
    num_frames = 1

    def select(self, states, seeds):
        return [state.legal_actions()[-1] for state in states]


class Playing:
    num_frames = 1

    def __init__(self, action):
        self.action = action

    def select(self, states, seeds):
        return [self.action] * len(states)


@pytest.fixture
def log(tmp_path):
    return tmp_path / "engine.log"


def play_as_white(name, opening="a1", game=GO, **options):
    """Returns the game of the engine against a player that always passes."""
    actions = tuple(map(Notation(game).action, opening.split()))
    setup = Setup(opening=actions, first_seat=1, seed=0)
    engine = make_opponent(name, game, **options)
    return play_games(engine, Passing(), game, [setup])[0]


def random_game(game, seed):
    rng, state = np.random.default_rng(seed), game.new_initial_state()
    while not state.is_terminal():
        state.apply_action(rng.choice(state.legal_actions()))
    return state


def test_engine_receives_size_komi_and_moves_and_is_stopped(log):
    record = play_as_white(scripted(log, "genmove=C3,PASS"))
    assert record.actions == (0, 12, 25, 25)
    start = ["list_commands", "boardsize 5", "komi 0.5"]
    first = ["clear_board", "play black a1"]
    second = [*first, "play white c3", "play black pass"]
    moves = [*first, "genmove white", *second, "genmove white"]
    scoring = [*second, "play white pass", "final_status_list dead"]
    assert commands(log) == [*start, "quit", *start, *moves, *scoring, "quit"]
    assert_stopped(log)


def test_handicap_stones_and_their_compensation_are_sent(log):
    game = pyspiel.load_game("go(board_size=19,handicap=2,komi=0.5)")
    play_as_white(scripted(log, "genmove=resign"), "", game)
    assert commands(log)[-6:-2] == ["komi 2.5", "clear_board", "play black d4", "play black q16"]


def test_hex_sends_a_rectangular_size_and_the_swap(log):
    game = pyspiel.load_game("hex(num_rows=3,num_cols=4,swap=true)")
    record = play_as_white(scripted(log, "genmove=swap-pieces,resign"), "a1", game)
    assert record.actions == (0, 12, 11)
    assert {"boardsize 4 3", "play white swap-pieces", "play black d3"} <= set(commands(log))


def test_resignation_loses_from_both_seats(log, tmp_path):
    name = scripted(log, "genmove=resign")
    options = dict(games=2, max_opening_moves=0, seed=0, folder=tmp_path)
    (report,) = evaluate_opponents(RandomPlayer(), {name: make_opponent(name, GO)}, GO, **options)
    assert (report["wins"], report["resigned_games"]) == (2, 2)
    assert as_metrics([report])[f"evaluation/{engine_label(name)}/win_rate"] == 1.0
    (file,) = tmp_path.glob("games_gtp-*.jsonl")
    black, white = (to_sgf(record, GO, names=("a", "b")) for record in read_records(file))
    assert "RE[B+R]" in black and "RE[W+R]" in white


def test_a_pass_is_replaced_by_the_cleanup_move(log):
    name = scripted(log, "genmove=pass", "kgs-genmove_cleanup=e2,e4,d3,pass", "final_status_list=")
    record = play_as_white(name, DEAD_STONE)
    assert record.score > 0 and not record.adjudicated


def test_dead_stones_are_removed_for_an_engine_without_cleanup(log):
    record = play_as_white(scripted(log, "genmove=pass", "final_status_list=E3"), DEAD_STONE)
    assert record.score == 2 and record.adjudicated


def test_dead_stones_are_removed_at_the_move_limit(log):
    game = pyspiel.load_game("go(board_size=5,komi=0.5,max_game_length=12)")
    name = scripted(log, "genmove=d1", "kgs-genmove_cleanup=", "final_status_list=E3")
    record = play_as_white(name, DEAD_STONE, game)
    assert record.score == 2 and record.adjudicated


# White holds the top. Black sends two stones, White captures them, and Black takes one back.
BEFORE_REPETITION = "c2 a2 d2 b2 e2 b3 d1 c3 b1 d3 pass e3 a1"


@pytest.mark.parametrize("limit", [15, 50])
@pytest.mark.parametrize(
    ("script", "score", "adjudicated"),
    [
        (["list_commands=kgs-genmove_cleanup"], 2, False),
        (["final_status_list="], 2, False),
        (["final_status_list=A2 B2 B3 C3 D3 E3"], -2, True),
    ],
)
def test_a_repeated_position_is_scored_by_area(log, limit, script, score, adjudicated):
    game = pyspiel.load_game(f"go(board_size=5,komi=0.5,max_game_length={limit})")
    opening = tuple(map(Notation(game).action, BEFORE_REPETITION.split()))
    engine = make_opponent(scripted(log, "genmove=c1", *script), game)
    setup = Setup(opening=opening, first_seat=1, seed=0)
    (record,) = play_games(engine, Playing(1), game, [setup])
    assert (record.score, record.adjudicated, record.repeated) == (score, adjudicated, True)
    assert GameRecord.from_json(record.to_json()) == record
    (between_agents,) = play_games(Playing(2), Playing(1), game, [setup])
    assert between_agents.score == 2 and between_agents.repeated


def test_ties_are_not_repetitions():
    for limit, moves in ((2, [0, 24]), (50, [25, 25])):
        game = pyspiel.load_game(f"go(board_size=5,komi=0.0,max_game_length={limit})")
        setup = Setup(opening=(), first_seat=0, seed=0)
        (record,) = play_games(*map(Playing, moves), game, [setup])
        assert record.score == 0 and not record.repeated


def test_reports_count_repetitions():
    game = pyspiel.load_game("go(board_size=2,komi=0.5,max_game_length=50)")
    options = dict(games=60, max_opening_moves=0, seed=0)
    (report,) = evaluate_opponents(RandomPlayer(), {"random": RandomPlayer()}, game, **options)
    assert report["repetition_games"] > 0 == report["draws"]


def test_an_engine_that_cannot_report_dead_stones_is_rejected(log):
    name = scripted(log, "list_commands=genmove")
    with pytest.raises(ValueError, match="lists neither final_status_list nor kgs-genmove_cleanup"):
        make_opponent(name, GO)
    assert_stopped(log)
    make_opponent(name, OTHELLO)


def test_area_scoring_matches_open_spiel():
    decided = [state for seed in range(60) if (state := random_game(GO, seed)).returns()[0] != 0]
    assert len(decided) > 40
    for state in decided:
        assert np.sign(area_difference(stones_of(state), 5) - 0.5) == state.returns()[0]


@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("genmove=a1", "illegal move 'a1' for white"),
        ("genmove=z9", "illegal move 'z9'"),
        ("genmove=CRASH", r"status 1 before it answered 'genmove white'\n.*\nout of stones"),
        ("genmove=BANNER", "'Welcome!' is not a GTP response"),
        ("play=FAIL", r"rejected 'play black a1' \(not supported\)"),
        ("boardsize=FAIL", "rejected 'boardsize 5'"),
        ("set_game=FAIL", "rejected 'set_game Go'"),
        ("genmove=pass final_status_list=e5", "dead stones that are not on the board: e5"),
    ],
)
def test_engine_failures_are_explained(log, script, message):
    with pytest.raises(ValueError, match=message) as caught:
        play_as_white(scripted(log, *script.split()))
    assert not shows_traceback(caught.value)
    assert_stopped(log)


def test_a_hanging_engine_times_out_and_its_children_are_killed(log):
    engine = EngineProcess(scripted(log, "genmove=HANG"), 30.0)
    engine.require("name")
    engine._timeout = 0.3  # starting may take longer on a busy machine
    with pytest.raises(EngineError, match=r"within 0\.3 seconds.*engine_timeout_seconds"):
        engine.send("genmove black")
    assert_stopped(log)


@pytest.mark.slow
def test_a_busy_engine_stops_when_the_trainer_is_killed(log):
    code = (
        "import sys; from muzero.evaluation.gtp.process import EngineProcess; "
        "EngineProcess(sys.argv[1], 60).send('genmove black')"
    )
    with subprocess.Popen([sys.executable, "-c", code, scripted(log, "genmove=HANG")]) as trainer:
        wait_until(lambda: log.exists() and "hanging" in log.read_text())
        trainer.kill()
    assert_stopped(log)


def test_missing_engines_and_unsupported_games_are_rejected(tmp_path):
    with pytest.raises(ValueError, match="was not found"):
        make_opponent(f"gtp:{tmp_path}/missing --mode gtp", GO)
    with pytest.raises(ValueError, match="go, othello and hex, but the game is tic_tac_toe"):
        make_opponent(GNUGO, pyspiel.load_game("tic_tac_toe"))


def test_the_command_is_not_run_by_a_shell(log):
    play_as_white(scripted(log) + " genmove=resign name=$HOME;|&>")
    assert "genmove white" in commands(log)


def test_engines_can_be_named_on_the_command_line():
    typed, _ = parse_arguments(["run=r", f"opponent={RHINO}"], EvaluateArguments, program="")
    assert typed.opponent == RHINO
    typed, _ = parse_arguments(["run=r", f"players=[{GNUGO},{RHINO}]"], LadderArguments, program="")
    assert typed.players == [GNUGO, RHINO]
    config = compose(["env=go", f'evaluation.opponents=[{GNUGO},"{RHINO}"]'])
    assert config.evaluation.opponents == [GNUGO, RHINO]
    for name, message in (("gtp:", "names no program"), ("gtp:'gnugo", "No closing quotation")):
        config.evaluation.opponents = [name]
        with pytest.raises(ValueError, match=message):
            check(config)


def test_engines_in_a_downloaded_config_are_dropped(tmp_path):
    save_config(compose(["env=go", f"evaluation.opponents=[rollout:3,{GNUGO}]"]), tmp_path)
    assert load_config(tmp_path).evaluation.opponents == ["rollout:3", GNUGO]
    (tmp_path / MARKER).touch()
    assert load_config(tmp_path).evaluation.opponents == ["rollout:3"]


def test_an_engine_failure_during_training_only_skips_the_evaluation(log, tmp_path):
    config = compose(["env=hex", "network=mlp", "search.backend=torch"])
    config.evaluation.num_simulations = 0
    builder = Builder.of(config)
    task = Task(3, to_arrays(builder.network().state_dict()), tmp_path, False)
    config.evaluation.opponents = [scripted(log, "genmove=CRASH")]
    evaluated = EvaluationWorker(builder).evaluate(task)
    assert evaluated.reports == []
    assert "step 3 is not evaluated" in evaluated.warning and "out of stones" in evaluated.warning


@needs(GNUGO)
def test_gnugo_captures_a_dead_stone_that_it_would_leave():
    game = pyspiel.load_game("go(board_size=7,komi=0.5)")
    opening = " ".join(f"c{row} d{row}" for row in range(1, 8)) + " pass f2 pass f6 g4"
    record = play_as_white(f"{GNUGO} --level 1", opening, game)
    state = game.new_initial_state()
    for action in record.actions:
        state.apply_action(action)
    assert Notation(game).action("g4") not in stones_of(state)[0]
    assert record.score > 0 and not record.adjudicated


@needs(GNUGO)
def test_gnugo_agrees_on_stones_and_legal_moves():
    game = pyspiel.load_game("go(board_size=9)")
    notation, state = Notation(game), game.new_initial_state()
    engine = EngineProcess(GNUGO, 60)
    try:
        engine.require("boardsize 9")
        for step in random_game(game, 1).full_history():
            colour = "bw"[step.player]
            legal, stones = (
                {notation.action(move) for move in engine.require(f"{name} {colour}").split()}
                for name in ("all_legal", "list_stones")
            )
            assert legal | {81} == set(state.legal_actions())
            assert stones == stones_of(state)[step.player]
            engine.require(f"play {colour} {notation.move(step.action)}")
            state.apply_action(step.action)
    finally:
        engine.close()


@pytest.mark.slow
@needs(GNUGO)
def test_gnugo_beats_random_moves_and_games_do_not_depend_on_the_batch():
    game = pyspiel.load_game("go(board_size=7,komi=9.0)")
    engine = make_opponent(f"{GNUGO} --chinese-rules --never-resign --level 1", game)
    setups = draw_setups(game, games=4, max_opening_moves=2, seed=0)
    records = play_games(engine, RandomPlayer(), game, setups)
    assert all(record.score > 0 for record in records)
    assert play_games(engine, RandomPlayer(), game, setups[3:]) == records[3:]


@needs(RHINO)
def test_grhino_finishes_games_with_forced_passes():
    histories = (random_game(OTHELLO, seed).history() for seed in range(100))
    history = next(moves for moves in histories if 64 in moves[50:-3])
    opening = tuple(history[: history.index(64, 50)])
    setups = [Setup(opening=opening, first_seat=seat, seed=0) for seat in (0, 1)]
    records = play_games(make_opponent(RHINO, OTHELLO), RandomPlayer(), OTHELLO, setups)
    assert all(len(record.actions) > len(opening) + 1 for record in records)
    with pytest.raises(ValueError, match="rejected 'set_game Go'"):
        make_opponent(RHINO, GO)
