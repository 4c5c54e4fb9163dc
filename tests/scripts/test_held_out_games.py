"""Rules of the held-out games. No test here may run the trainer on them."""

import numpy as np
import pytest

from scripts.suite.held_out import brandubh, konane, onitama, pylos, ur, yavalath
from scripts.suite.held_out.cribbage_squares import CribbageSquares, hand_score
from scripts.suite.held_out.knucklebones import Knucklebones, score
from scripts.suite.held_out.martian_dice import MartianDice
from scripts.suite.held_out.paper_soccer import PaperSoccer
from tests.scripts.game_moves import legal, play, started

GAMES = (
    ur.Ur,
    Knucklebones,
    MartianDice,
    CribbageSquares,
    pylos.Pylos,
    yavalath.Yavalath,
    PaperSoccer,
    onitama.Onitama,
    konane.Konane,
    brandubh.Brandubh,
)


def random_game(env, seed):
    """Returns the actions and the first player's result."""
    rng = np.random.default_rng(seed)
    _, info = env.reset(seed=seed)
    actions = []
    while True:
        mover = info["to_play"]
        actions.append(rng.choice(legal(info)))
        observation, reward, is_over, is_truncated, info = env.step(actions[-1])
        assert env.observation_space.contains(observation)
        assert len(info["action_mask"]) == env.action_space.n
        if is_over or is_truncated:
            return actions, -reward if mover else reward
        assert reward == 0


@pytest.mark.parametrize("game", GAMES)
def test_seeded_random_games_repeat_and_both_seats_win(game):
    env = game()
    games = [random_game(env, seed) for seed in range(12)]
    assert {1, -1} <= {result for _, result in games}
    assert random_game(env, 0) == games[0]


def test_ur_captures_on_shared_squares_but_not_on_the_rosette():
    env = started(ur.Ur)
    env.pieces[:] = 0
    env.pieces[0, [2, 4, 6, 14]] = 1
    env.pieces[1, [7, 8]] = 1
    env.roll = 2
    # The other pieces are blocked by an own piece, the refuge and the exact roll.
    assert legal(env.observe()[1]) == [ur.PASS]
    env.roll = 1
    _, _, info = play(env, [6])
    assert (env.pieces[1, 7], env.pieces[1, ur.START], info["to_play"]) == (0, 1, 1)


def test_ur_rosette_grants_another_roll():
    env = started(ur.Ur)
    env.roll = 4
    assert play(env, [ur.START])[2]["to_play"] == 0


def test_knucklebones_multiplies_and_destroys_equal_dice():
    assert score([[4, 1, 4], [3, 3, 3], []]) == 17 + 27
    env = started(Knucklebones)
    env.columns = [[[1, 1], [1, 2, 3], [1, 2, 3]], [[6, 2, 6], [6], []]]
    env.die = 6
    assert play(env, [0])[:2] == (1, True)
    assert env.columns[1] == [[2], [6], []]


@pytest.mark.parametrize(("tanks", "points"), [(3, 7), (4, 0)])
def test_martian_dice_scores_only_if_the_rays_match_the_tanks(tanks, points):
    env = started(MartianDice)
    env.kept, env.rolled = [3, 1, 1, 0, tanks], [1, 1, 0, 2]
    assert legal(env.get_info()) == [0, 3, 4, 7]
    assert play(env, [7])[2]["to_play"] == 1
    assert env.scores == [points, 0]


def test_martian_dice_finishes_the_last_round():
    env = started(MartianDice)
    env.scores = [40, 0]
    _, is_over, info = play(env, [legal(env.get_info())[-1]])
    assert not is_over
    assert play(env, [legal(info)[-1]])[:2] == (-1, True)


@pytest.mark.parametrize(
    ("ranks", "suits", "points"),
    [
        ([5, 5, 5, 5, 11], [1, 2, 3, 4, 1], 28),
        ([4, 4, 5, 6, 6], [1, 2, 3, 4, 1], 24),
        ([2, 4, 6, 8, 12], [1, 1, 1, 1, 1], 5),
        ([12, 13, 1, 2, 6], [1, 2, 3, 4, 1], 0),
    ],
)
def test_cribbage_hands_have_their_known_scores(ranks, suits, points):
    assert hand_score(ranks, suits) == points


def test_cribbage_squares_gives_the_columns_to_the_second_player():
    env = started(CribbageSquares)
    env.ranks[:] = [2, 4, 6, 8, 10]
    env.ranks[0, 0], env.card, env.player = 0, (2, 1), 1
    assert play(env, [0])[:2] == (1, True)


def test_pylos_square_takes_back_one_or_two_balls():
    env = started(pylos.Pylos)
    _, _, info = play(env, [0, 15, 1, 14, 4, 13, 5])
    assert (info["to_play"], legal(info)) == (0, [0, 1, 4, 5])
    assert legal(play(env, [0])[2]) == [1, 4, 5, pylos.DONE]
    assert play(env, [pylos.DONE])[2]["to_play"] == 1


def test_pylos_raises_only_balls_that_do_not_support_the_target():
    env = started(pylos.Pylos)
    _, _, info = play(env, [0, 1, 4, 5, 15, 14])
    assert {0, 4, 15} & set(legal(info)) == {15}
    assert legal(play(env, [15])[2]) == [16]


@pytest.mark.parametrize(
    ("cells", "reward"), [([0, 60, 1, 58, 2], -1), ([0, 60, 1, 58, 3, 40, 2], 1)]
)
def test_yavalath_three_lose_and_four_win(cells, reward):
    assert len(yavalath.CELLS) == 61
    assert play(started(yavalath.Yavalath), cells)[:2] == (reward, True)


def test_paper_soccer_bounces_off_lines_and_the_border():
    assert play(started(PaperSoccer), [0, 2, 5])[2]["to_play"] == 0
    _, _, info = play(started(PaperSoccer), [2, 2, 2, 2])
    assert (info["to_play"], legal(info)) == (1, [5, 7])


@pytest.mark.parametrize(
    ("actions", "reward"), [([0] * 6, -1), ([4] * 6, 1), ([0, 1, 1, 1, 1], -1)]
)
def test_paper_soccer_ends_in_a_goal_or_a_corner(actions, reward):
    assert play(started(PaperSoccer), actions)[:2] == (reward, True)


def test_onitama_passes_the_used_card_on_and_turns_the_board():
    env = started(onitama.Onitama)
    env.cards = ["tiger", "crab", "ox", "boar", "eel"]
    assert len(legal(env.info())) == 10
    play(env, [21 * 25 + 11])
    assert env.cards == ["ox", "boar", "eel", "crab", "tiger"]
    assert env.board[2, 3] == -onitama.STUDENT


@pytest.mark.parametrize(("piece", "has_won"), [(onitama.MASTER, True), (onitama.STUDENT, False)])
def test_onitama_temple_is_won_only_by_the_master(piece, has_won):
    env = started(onitama.Onitama)
    env.cards[0] = "tiger"
    env.board[0, 1:3] = [-onitama.MASTER, 0]
    env.board[2, 2] = piece
    assert play(env, [12 * 25 + 2])[:2] == (has_won, has_won)


def test_konane_double_jump_captures_two_stones():
    env = started(konane.Konane)
    assert [konane.JUMPS[action][0] for action in legal(env.position()[1])] == [2, 12, 26]
    env.squares = [1, 2, 0, 2] + [0] * 32
    assert [konane.JUMPS[action][-1] for action in legal(env.position()[1])] == [2, 4]
    assert play(env, [konane.JUMPS.index([0, 1, 2, 3, 4])])[:2] == (1, True)
    assert env.squares[:5] == [0, 0, 0, 0, 1]


@pytest.mark.parametrize(
    ("pieces", "move", "has_won"),
    [
        ({(1, 1): "K", (1, 0): "A", (1, 5): "A"}, (1, 5, 2, 2), True),
        ({(0, 1): "K", (0, 5): "A"}, (0, 5, 2, 2), True),
        ({(3, 3): "K", (3, 2): "A", (3, 5): "A"}, (3, 5, 2, 0), False),
        ({(2, 3): "K", (2, 2): "A", (1, 3): "A", (2, 5): "A"}, (2, 5, 2, 0), True),
    ],
)
def test_brandubh_king_is_harder_to_capture_at_the_throne(pieces, move, has_won):
    env = started(brandubh.Brandubh)
    env.pieces = dict(pieces)
    assert play(env, [np.ravel_multi_index(move, brandubh.ACTION_SHAPE)])[:2] == (has_won, has_won)


def test_brandubh_corners_are_open_only_to_the_king():
    env = started(brandubh.Brandubh)
    assert env.legal_moves().sum() == 40
    env.pieces, env.turn = {(0, 3): "K", (6, 3): "D", (4, 4): "A"}, 1
    moves = env.legal_moves().reshape(brandubh.ACTION_SHAPE)
    assert moves[0, 3, 2, 2]
    assert not moves[6, 3, 2, 2]
    assert play(env, [np.ravel_multi_index((0, 3, 2, 2), moves.shape)])[:2] == (1, True)
