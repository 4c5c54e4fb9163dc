"""The reason and the score of each ending, and the warning before a pass that loses."""

import pytest

from muzero.play.view import view
from muzero.play.words import named_action
from tests.play.games import DEAD_STONE, GO, HEX, PASS, TIC_TAC_TOE, custom, make_session
from tests.play.test_terminal import run_terminal

STALEMATE = (
    "e3 a5 Qh5 Ra6 Qxa5 h5 h4 Rah6 Qxc7 f6 Qxd7+ Kf7 Qxb7 Qd3 Qxb8 Qh7 Qxc8 Kg6 Qe6"  # Sam Loyd's
)


def after(session, moves):
    session.new_game(session.version, moves)
    return view(session)


@pytest.fixture(scope="module")
def go():
    return make_session(*GO, num_simulations=2)


@pytest.fixture(scope="module")
def chess():
    return make_session("env=chess", "network=mlp", side="both", num_simulations=2)


def test_go_shows_the_areas_and_the_komi(go):
    state = after(go, [*DEAD_STONE, PASS, PASS])
    assert state["headline"] == "You lost"
    assert state["ending"] == (
        "Both players passed. With all stones alive, black has 5 points, and white 11 plus 0.5 "
        "komi: white by 6.5."
    )


def test_only_a_pass_that_would_not_win_has_a_warning(go):
    def warnings(moves):
        return {x["label"]: x["warning"] for x in after(go, moves)["legal"] if x["warning"]}

    assert warnings([]) == warnings(DEAD_STONE[:10]) == {}
    assert warnings(DEAD_STONE)["pass"].startswith("If your opponent also passes, the game ends")
    (text,) = warnings([*DEAD_STONE, 0, PASS]).values()
    assert text.startswith("This pass ends the game, and you lose.") and "white by 5.5" in text


def test_the_terminal_asks_before_a_pass_that_would_lose(go):
    after(go, DEAD_STONE)
    assert "Capture dead stones" in run_terminal(go, str(PASS), "n")
    assert len(go.moves) == len(DEAD_STONE)
    run_terminal(go, str(PASS), "y")
    assert go.moves[len(DEAD_STONE)].action == PASS


@pytest.mark.parametrize(
    ("fen", "moves", "reason", "score"),
    [
        (None, "f3 e5 g4 Qh4#", "Checkmate", "0-1"),
        (None, STALEMATE, "Stalemate", "1/2-1/2"),
        (None, "Nf3 Nf6 Ng1 Ng8 " * 2, "Threefold repetition", "1/2-1/2"),
        ("7k/8/8/8/8/8/R7/K7 w - - 99 80", "Rb2", "Fifty-move rule", "1/2-1/2"),
        ("7k/8/8/8/8/8/r7/KN6 w - - 0 80", "Kxa2", "Insufficient material", "1/2-1/2"),
    ],
)
def test_chess_names_the_rule_that_ended_it(chess, fen, moves, reason, score):
    after(chess, [])
    if fen:
        chess.positions[0] = chess.referee.position(chess.game.new_initial_state(fen))
    for name in moves.split():
        state = chess.position.state
        names = {action: state.action_to_string(action) for action in state.legal_actions()}
        chess.play(chess.version, named_action(names, name))
    ending = view(chess)["ending"]
    assert ending.startswith(reason) and ending.endswith(f"The score is {score}.")


@pytest.mark.parametrize(
    ("game", "moves", "ending"),
    [
        (TIC_TAC_TOE, [4], None),
        (TIC_TAC_TOE, [0, 1, 4, 2, 8], "X completed a line. Points: X 1, O -1."),
        (TIC_TAC_TOE, [4, 0, 2, 6, 3, 5, 1, 7, 8], "The board is full. Points: X 0, O 0."),
        (HEX, [0, 4, 1, 3, 2, 5],
         "White completed a chain between two edges. Points: black -1, white 1."),
        (("env=othello", "network=mlp"), [44, 29, 20, 45, 38, 43, 52, 37, 34],
         "Neither player can move. Discs: black 13, white 0."),
    ],
)  # fmt: skip
def test_board_games_show_their_reason_and_score(game, moves, ending):
    assert after(make_session(*game, num_simulations=2), moves)["ending"] == ending


def test_a_custom_game_shows_its_points_and_a_truncated_one_is_no_draw():
    state = after(make_session(*custom("Race")), [0] * 19)
    assert state["headline"] == "You won"
    assert state["ending"] == "The game ended after 19 moves. Points: first 1, second -1."

    state = after(make_session(*custom("Race"), "env.max_episode_steps=4"), [0] * 4)
    assert state["headline"] == "Stopped without a result"
    assert state["ending"].startswith("The move limit stopped the game after 4 moves.")
