"""GNU Backgammon as an opponent, checked against gnubg itself and against faulty stand-ins."""

import base64
import re
import sys
import tempfile
from collections import Counter
from contextlib import closing

import numpy as np
import psutil
import pyspiel
import pytest

from muzero.config.compose import compose
from muzero.config.validate import check
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.gnubg import GnubgProcess, Step, parse_play
from muzero.host import engine_command
from muzero.host.engine_command import EngineError, find_program
from tests.envs.backgammon import GAME, twin_positions

needs_gnubg = pytest.mark.skipif(find_program("gnubg") is None, reason="gnubg is not installed")


def position_id(state: pyspiel.State, on_roll: int) -> str:
    """Encodes a position as gnubg's manual describes, independently of the code under test."""
    bits = ""
    for player in (1 - on_roll, on_roll):
        points = range(24) if player == 1 else range(23, -1, -1)
        bits += "".join("1" * state.board(player, point) + "0" for point in (*points, 100))
    return base64.b64encode(int(bits[::-1], 2).to_bytes(10, "little")).decode().rstrip("=")


def whole_turn(player, state: pyspiel.State) -> pyspiel.State:
    mover = state.current_player()
    while state.current_player() == mover:
        state = state.child(player.select([state], [0])[0])
    return state


def test_notation_is_parsed() -> None:
    assert parse_play("bar/21*/17 13/9*(2) 3/off ") == [
        Step(25, 21, True),
        Step(21, 17, False),
        *[Step(13, 9, True)] * 2,
        Step(3, 0, False),
    ]


@pytest.mark.medium
@needs_gnubg
@pytest.mark.parametrize("games", [2, pytest.param(40, marks=pytest.mark.slow)])
def test_turns_end_in_the_position_that_gnubg_itself_reaches(games) -> None:
    seen = Counter()
    with closing(make_opponent("gnubg", GAME)) as player, closing(GnubgProcess("gnubg", 60)) as own:
        own.send("set player 0 human", "set confirm new off", "set eval cheq eval cubeful off")
        own.send("set eval cheq eval plies 0", "set automatic roll off", "set automatic game off")
        for state in (each for seed in range(games) for each in twin_positions(seed)[0]):
            if "Extra turn: 1" in str(state):
                continue
            mover, dice = state.current_player(), re.search(r"Dice: (\d)(\d)", str(state))
            before, after = position_id(state, mover), whole_turn(player, state)
            setup = ("new match 1", "set turn 1", f"set board {before}")
            hint = own.send(*setup, f"set dice {dice[2]} {dice[1]}", "hint 1")
            if "no legal moves" in hint:
                assert position_id(after, mover) == before
                seen["no move"] += 1
                continue
            play = re.search(r"-ply +(.*?) +Eq", hint)[1]
            printed = own.send(f"move {play}", "show board")
            if after.is_terminal():
                assert " wins " in printed
            else:
                reached = re.findall(r"Position ID: (\S+)", printed)[-1]
                assert position_id(after, 1 - mover) == reached, f"{state}\n{hint}"
            seen.update(word for word in ("bar", "off", "*") if word in play)
            seen.update([mover, dice[1] == dice[2] and "double"])
    assert all(seen[kind] > 2 for kind in (0, 1, "double", "bar", "off", "*", "no move")), seen


@needs_gnubg
def test_a_double_that_someone_else_began_is_finished() -> None:
    state = GAME.new_initial_state()
    # After 2-1, the second player rolls 6-6 and begins with a move that gnubg would not play.
    for text in ("X starts, (roll: 12)", "13/11/10", "roll: 66", "8/2(2)"):
        state.apply_action(
            next(a for a in state.legal_actions() if text in state.action_to_string(a))
        )
    with closing(make_opponent("gnubg", GAME)) as player:
        (action,) = player.select([state], [0])
    assert state.action_to_string(action).endswith(("24/18(2)", "13/7(2)"))


@needs_gnubg
@pytest.mark.slow
@pytest.mark.parametrize(("opponent", "low", "high"), [("random", 990, 1000), ("gnubg", 450, 550)])
def test_strength_in_1000_games(opponent, low, high) -> None:
    rivals, player = {opponent: make_opponent(opponent, GAME)}, make_opponent("gnubg", GAME)
    (report,) = evaluate_opponents(player, rivals, GAME, games=1000, max_opening_moves=4, seed=1)
    print(f"gnubg won {report['wins']} of {report['games']} games against {opponent}")
    assert low <= report["wins"] <= high


@needs_gnubg
@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "game"),
    [("gnubg:1", "backgammon"), ("gnubg", "backgammon(scoring_type=full_scoring)")],
)
def test_plies_and_gammons_change_some_moves(name, game) -> None:
    states = twin_positions(0)[0][:40]
    with (
        closing(make_opponent("gnubg", GAME)) as plain,
        closing(make_opponent(name, pyspiel.load_game(game))) as other,
    ):
        singly = [plain.select([state], [0])[0] for state in states]
        moves = np.array([singly, *(each.select(states, [0] * 40) for each in (plain, other))])
    assert (moves[0] == moves[1]).all() and 0 < (moves[0] != moves[2]).sum() < 25


@needs_gnubg
def test_gnubg_beats_random_moves_and_leaves_nothing_behind(tmp_path, monkeypatch) -> None:
    preferences = tmp_path / ".gnubg"
    preferences.mkdir()
    (preferences / "gnubgrc").write_text("set eval cheq eval noise 100\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    children = psutil.Process().children()
    rivals, player = {"gnubg": make_opponent("gnubg", GAME)}, make_opponent("random", GAME)
    (report,) = evaluate_opponents(player, rivals, GAME, games=4, max_opening_moves=4, seed=0)
    assert report["losses"] == 4
    assert sorted(path.name for path in tmp_path.rglob("*")) == [".gnubg", "gnubgrc"]
    assert set(psutil.Process().children()) <= set(children)


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("time.sleep(60)", "did not answer 'hint 1' within 2 seconds; raise evaluation.engine_"),
        ("sys.exit('out of memory')", "exited with status 1 before it answered(.|\n)*out of mem"),
        ("hint('24/10')", "played the illegal move '24/10' in this position"),
        ("print('what?')", r"suggested no move \(its output ended with 'what\?"),
        ("print('x' * 3_000_000)", "did not end its response"),
    ],
    ids=["hangs", "crashes", "illegal move", "no move", "endless output"],
)
def test_a_faulty_engine_is_reported(fault, message, tmp_path, monkeypatch) -> None:
    program = tmp_path / "gnubg"
    program.write_text(
        f"#!{sys.executable} -ISu\n"
        "import sys, time\n"
        "def hint(play): print(f'    1. Cubeless 0-ply   {play}   Eq.: +0.1')\n"
        "for line in sys.stdin:\n"
        "    if line.startswith('set dice'): is_first_roll = line == 'set dice 2 1\\n'\n"
        f"    if line.startswith('hint'): hint('24/21') if is_first_roll else {fault}\n"
        "    if line.startswith('show prompt'): print('The prompt is set to')\n"
    )
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    player = make_opponent("gnubg", GAME, engine_timeout=2)
    with pytest.raises(EngineError, match=f"the engine 'gnubg' {message}"):
        player.select([GAME.new_initial_state().child(2)], [0])
    with closing(player):  # the next move starts a new engine
        assert player.select([GAME.new_initial_state().child(0)], [0])


def test_a_missing_engine_is_reported(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(engine_command, "_GAMES_DIRECTORY", str(tmp_path))
    with pytest.raises(ValueError, match=r"was not found; install it .* apt-get install gnubg"):
        make_opponent("gnubg", GAME)


@pytest.mark.parametrize("game", ["tic_tac_toe", "backgammon(hyper_backgammon=true)"])
def test_other_games_are_rejected(game) -> None:
    with pytest.raises(ValueError, match="plays only standard backgammon"):
        make_opponent("gnubg", pyspiel.load_game(game))


def test_plies_are_validated_with_the_config() -> None:
    config = compose(["env=backgammon"])
    config.evaluation.opponents = ["gnubg", "gnubg:4"]
    check(config)
    for name in ("gnubg:", "gnubg:5", "gnubg:0\nquit"):
        config.evaluation.opponents = [name]
        with pytest.raises(ValueError, match="with 0 to 4 plies"):
            check(config)
