"""The agent as a GTP engine."""

import io
import itertools
import math
import random

import pyspiel
import pytest

from muzero.cli.play import PlayArguments, play
from muzero.envs.open_spiel.loading import load_game
from muzero.evaluation.gtp.boards import handicap_points
from muzero.evaluation.gtp.notation import Notation
from muzero.evaluation.gtp.process import EngineProcess
from muzero.evaluation.gtp.protocol import parse_command, split_response
from muzero.play.analyst import Analyst
from muzero.play.gtp.agent import agent_engine
from muzero.play.gtp.clock import Clock
from muzero.play.gtp.engine import Engine
from tests.evaluation.gtp.engines import GNUGO, RHINO, needs
from tests.play.games import TwoCheckpoints, make_builder

GO = "go(board_size=5,komi=0.5)"
KO = "b b1; b a2; b b3; w c1; w d2; w c3; w b2; b c2"


def first_choice(state, allowed, seconds):
    assert not state.is_terminal() and set(allowed) <= set(state.legal_actions())
    return allowed[0]


def make_engine(name=GO, choose=first_choice, **options):
    return Engine(pyspiel.load_game(name), choose, **options)


def ask(engine, line):
    """Returns the response's text, after a question mark if it is a failure."""
    response = engine.respond(parse_command(line))
    return response.text if response.success else f"? {response.text}"


def play_all(engine, moves):
    for move in moves.split(";"):
        assert ask(engine, f"play {move}") == "", move


def test_session_repeats_ids_skips_comments_and_ends_at_quit():
    lines = "1 protocol_version\n# hello\n\n2 foo\nknown_command undo\nplay b\n9 quit\nname\n"
    output = io.StringIO()
    make_engine().serve(io.StringIO(lines), output)
    expected = "=1 2\n\n?2 unknown command\n\n= true\n\n? syntax error\n\n=9 \n\n"
    assert output.getvalue() == expected


def test_only_the_trained_size_is_accepted_and_komi_changes_the_score(caplog):
    engine = make_engine()
    assert ask(engine, "boardsize 19") == "? unacceptable size"
    assert ask(engine, "boardsize 5") == ""
    play_all(engine, "B C3")
    assert ask(engine, "final_score") == "B+24.5"
    assert ask(engine, "komi 30") == "" and "trained with komi 0.5" in caplog.text
    assert ask(engine, "final_score") == "W+5"


@pytest.mark.parametrize(
    ("stone", "komi", "colour", "passes"),
    [
        ("b", 0.5, "b", True),
        ("b", 0.5, "w", True),
        ("b", 24.5, "b", True),
        ("b", 25, "b", False),
        ("b", 30, "b", False),
        ("b", 30, "w", True),
        ("w", -30, "w", False),
    ],
)
def test_the_agent_does_not_pass_on_a_lead_that_only_its_own_komi_gives(
    stone, komi, colour, passes
):
    engine = make_engine(choose=lambda state, allowed, seconds: allowed[-1])
    play_all(engine, f"{stone} c3")
    ask(engine, f"komi {komi}")
    assert (ask(engine, f"genmove {colour}") == "pass") == passes


def test_ko_is_enforced_and_undo_restores_captured_stones():
    engine = make_engine()
    play_all(engine, KO)
    assert ask(engine, "play w b2") == "? illegal move"
    assert "b2" not in ask(engine, "final_status_list alive")
    assert ask(engine, "undo") == ""
    assert "b2" in ask(engine, "final_status_list alive")
    assert [ask(engine, "undo") for _ in range(8)] == [""] * 7 + ["? cannot undo"]


def test_play_continues_after_two_passes_and_the_agent_repeats_no_position():
    offered = []
    engine = make_engine(choose=lambda state, allowed, _: offered.append(allowed) or allowed[0])
    play_all(engine, f"{KO}; w pass; b pass")
    ask(engine, "reg_genmove w")
    play_all(engine, "w b2")  # the controller may repeat a position
    ask(engine, "reg_genmove b")
    assert 6 not in offered[0] and 7 not in offered[1] and 24 in offered[1]


def test_handicap_is_placed_on_an_empty_board_and_cannot_be_undone():
    movers = []
    engine = make_engine(
        "go(board_size=9)", lambda state, allowed, _: movers.append(state) or allowed[0]
    )
    assert ask(engine, "fixed_handicap 3") == "c3 g7 c7"
    assert ask(engine, "set_free_handicap a1 a2") == "? board not empty"
    assert ask(engine, "undo") == "? cannot undo"
    ask(engine, "genmove w")
    assert movers[0].current_player() == 1 and str(movers[0]).count("X") == 3
    ask(engine, "clear_board")
    for vertices in ("a1", "a1 a1", "a1 pass", "a1 z9"):
        assert ask(engine, f"set_free_handicap {vertices}") == "? bad vertex list"
    assert ask(engine, "place_free_handicap 3") == "a1 b1 c1"


def test_hex_accepts_any_order_and_the_swap():
    engine = make_engine("hex(board_size=3,swap=true)")
    play_all(engine, "b b1; w swap-pieces")
    assert ask(engine, "play b a2") == "? illegal move"
    play_all(engine, "b b1; b b2")
    assert "alternating play" in ask(engine, "genmove b")
    play_all(engine, "w a1; w a3; b b3")
    assert (ask(engine, "final_score"), ask(engine, "genmove w")) == ("B+", "resign")


@pytest.mark.parametrize("sends_passes", [True, False])
def test_othello_passes_are_optional(sends_passes):
    game, engine, passes = pyspiel.load_game("othello"), make_engine("othello"), 0
    assert ask(engine, "play w e3") == ask(engine, "play b pass") == "? illegal move"
    state = game.new_initial_state()
    while not state.is_terminal():
        action, colour = state.legal_actions()[0], "bw"[state.current_player()]
        move = state.action_to_string(action)
        assert ask(engine, f"reg_genmove {colour}") == move
        passes += move == "pass"
        if move != "pass" or sends_passes:
            play_all(engine, f"{colour} {move}")
        state.apply_action(action)
    assert passes > 0
    assert ask(engine, "final_score")[0] == ("B" if state.returns()[0] > 0 else "W")


@pytest.mark.parametrize("name", ["go(board_size=3)", "othello", "hex(board_size=3,swap=true)"])
def test_random_commands_get_one_response_and_failures_change_nothing(name):
    rng, engine = random.Random(0), make_engine(name)
    names = [name for name in ask(engine, "list_commands").split() if name != "quit"]
    words = ["b", "w", "a1", "b2", "c3", "d3", "pass", "swap", "0", "2", "3", "-1", "nan", "1e99"]
    for _ in range(600):
        line = " ".join([rng.choice(names), *rng.choices(words, k=rng.randrange(4))])
        colour = rng.choice("bw")
        line = rng.choice([line, line, f"genmove {colour}", f"play {colour} {rng.choice(words)}"])
        before, output = ask(engine, "showboard"), io.StringIO()
        engine.serve([line], output)
        response, rest = split_response(output.getvalue())
        assert rest == "" and (response.success or ask(engine, "showboard") == before)


@pytest.mark.parametrize("settings", [(30, 0, 0), (10, 20, 5), (0, 5, 1)])
def test_the_clock_never_runs_out(settings):
    clock = Clock.start(*settings)
    for _ in range(100):
        seconds = clock.budget(10) + 0.05
        is_main_time = clock.stones_left == 0
        assert seconds < clock.seconds_left + is_main_time * clock.period_seconds
        clock.spend(seconds)
        if settings[1] == 0 and clock.seconds_left < 1:
            break


def test_time_commands_limit_the_search():
    limits = []
    engine = make_engine(choose=lambda _, allowed, seconds: limits.append(seconds) or allowed[0])
    for line in ("name", "time_settings 0 10 1", "time_left b 4 2", "time_settings 0 1 0"):
        ask(engine, line)
        ask(engine, "genmove b")
    assert limits == pytest.approx([math.inf, 7.9, 1.5, math.inf])


def test_the_agent_searches_within_its_time_and_the_allowed_moves():
    builder = make_builder("env=go", "env.parameters.board_size=5", "network=mlp")
    ticks = itertools.count()
    analyst = Analyst(builder, TwoCheckpoints(builder), time_limit=1e6, clock=lambda: next(ticks))
    game = load_game(builder.config.env)
    analysis = analyst.analyse(game.new_initial_state(), 5, 50, allowed=[3, 4], seconds=5)
    assert analysis.best_action in (3, 4) and analysis.made == 5
    engine = agent_engine(analyst, game, 5, 50)
    play_all(engine, f"{KO}; w pass; b pass")
    assert Notation(game).action(ask(engine, "genmove w")) is not None


def test_gtp_rejects_settings_of_the_other_interfaces():
    with pytest.raises(ValueError, match=r"web=\.\.\. is not supported with gtp=true"):
        play(PlayArguments(run="latest", gtp=True, web=True), [])


@needs(GNUGO)
def test_handicaps_and_arbitrary_move_orders_agree_with_gnugo():
    gnugo, engine, rng = EngineProcess(GNUGO, 60), make_engine(), random.Random(0)
    try:
        for size, count in itertools.product((7, 8, 9, 13, 19), range(2, 10)):
            if size > 8 or count <= 4:
                gnugo.require(f"boardsize {size}")
                gnugo.require("clear_board")
                notation = Notation(pyspiel.load_game(f"go(board_size={size})"))
                theirs = map(notation.action, gnugo.require(f"fixed_handicap {count}").split())
                assert set(theirs) == set(handicap_points(size, count))
        gnugo.require("boardsize 5")
        gnugo.require("clear_board")
        moves = [*(f"{column}{row}" for column in "abcde" for row in range(1, 6)), *["pass"] * 4]
        for _ in range(400):
            line = f"play {rng.choice('bw')} {rng.choice(moves)}" if rng.random() < 0.9 else "undo"
            assert (ask(engine, line) == "") == gnugo.send(line).success, line
            stones = " ".join(gnugo.require(f"list_stones {colour}") for colour in "bw")
            assert set(ask(engine, "final_status_list alive").split()) == set(
                stones.lower().split()
            )
    finally:
        gnugo.close()


@needs(RHINO)
def test_othello_score_agrees_with_grhino():
    rhino, engine = EngineProcess(RHINO, 60), make_engine("othello")
    try:
        for colour in "bw" * 40:
            if (move := ask(engine, f"genmove {colour}")) != "pass":
                rhino.require(f"play {colour} {move}")
        assert ask(engine, "final_score") == rhino.require("final_score")
    finally:
        rhino.close()
