"""Rules of the fresh held-out games. No test here may run the trainer on them."""

import copy
from collections import Counter

import gymnasium
import numpy as np
import pytest
from gymnasium.utils.env_checker import data_equivalence

from scripts.suite.fresh import (
    bagh_chal,
    coloretto,
    fanorona,
    kamisado,
    kingdomino,
    neutron,
    quixo,
    qwixx,
    sim,
    thats_my_fish,
)
from tests.scripts.game_moves import legal, play, started

GAMES = (
    bagh_chal.BaghChal,
    coloretto.Coloretto,
    fanorona.Fanorona,
    kamisado.Kamisado,
    kingdomino.Kingdomino,
    neutron.Neutron,
    quixo.Quixo,
    qwixx.Qwixx,
    sim.Sim,
    thats_my_fish.ThatsMyFish,
)


def random_game(env, seed):
    """Returns the observations, the actions and the first player's result."""
    rng = np.random.default_rng(seed)
    observation, info = env.reset(seed=seed)
    observations = [observation]
    actions = []
    for _ in range(1000):
        mover = info["to_play"]
        assert mover in (0, 1)
        assert info["action_mask"].shape == (env.action_space.n,)
        actions.append(rng.choice(legal(info)))
        observation, reward, is_over, is_truncated, info = env.step(actions[-1])
        observations.append(observation)
        if is_over or is_truncated:
            return observations, actions, -reward if mover else reward
        assert reward == 0
    pytest.fail("The game did not end within 1,000 actions.")


@pytest.mark.parametrize("game", GAMES)
def test_random_games_stay_in_their_spaces_and_end(game):
    env = game()
    results = set()
    for seed in range(8):
        observations, _, result = random_game(env, seed)
        assert all(map(env.observation_space.contains, observations))
        results.add(result)
    assert results <= {-1, 0, 1}
    # Random goats almost never trap the tigers.
    assert results >= ({-1} if game is bagh_chal.BaghChal else {-1, 1})


@pytest.mark.parametrize("game", GAMES)
def test_seed_reproduces_a_game_in_the_registered_environment(game):
    env = game()
    random_game(env, 1)
    registered = gymnasium.make(f"{game.__name__}-v0").unwrapped
    assert data_equivalence(random_game(env, 0), random_game(registered, 0), exact=True)


@pytest.mark.parametrize("game", GAMES)
def test_playing_in_a_copy_leaves_the_original_unchanged(game):
    observations, actions, _ = random_game(game(), 0)
    env = started(game)
    play(copy.deepcopy(env), actions)
    assert data_equivalence([env.step(a)[0] for a in actions], observations[1:], exact=True)


def test_bagh_chal_fifth_capture_wins():
    env = started(bagh_chal.BaghChal)
    env.captured = 4
    jump = bagh_chal.MOVES.index((0, 12, 6))
    assert jump in legal(play(env, [6])[2])
    assert play(env, [jump])[:2] == (1, True)


def test_bagh_chal_goats_win_by_trapping_the_tigers():
    env = started(bagh_chal.BaghChal)
    for point in (1, 2, 3, 5, 6, 8, 9, 10, 14, 15, 16, 18, 19, 21, 22, 23):
        env.points[point] = bagh_chal.GOAT
    assert play(copy.deepcopy(env), [7])[:2] == (0, False)
    assert play(env, [12])[:2] == (1, True)


def test_coloretto_scores_three_colours_and_subtracts_the_others():
    assert coloretto.score([7, 4, 3, 2, 1, 0, 0]) == 21 + 10 + 6 - 3 - 1
    assert coloretto.score([6, 4, 3, 2, 0, 1, 1]) == 21 + 15 + 6 - 3 + 2


def test_coloretto_last_player_continues_and_starts_the_next_round():
    env = started(coloretto.Coloretto)
    action = coloretto.Action
    play(env, [action.REVEAL, action.ADD_2, action.TAKE_2, action.REVEAL, action.ADD_1])
    _, _, info = play(env, [action.REVEAL])
    assert (info["to_play"], legal(info)) == (0, [action.ADD_3])
    _, _, info = play(env, [action.ADD_3, action.TAKE_1])
    assert (info["to_play"], legal(info)) == (0, [action.REVEAL])


def fanorona_move(row, column, step, kind):
    move = (row, column, fanorona.STEPS.index(step), kind)
    return np.ravel_multi_index(move, fanorona.MOVE_SHAPE)


def test_fanorona_opens_with_one_of_five_captures():
    env = started(fanorona.Fanorona)
    assert len(env.legal_actions()) == 5
    play(env, [fanorona_move(3, 4, (-1, 0), fanorona.APPROACH)])
    assert [len(stones) for stones in env.stones] == [22, 20]


def test_fanorona_capture_sequence_must_change_direction():
    env = started(fanorona.Fanorona)
    env.stones = [{(2, 2)}, {(2, 1), (2, 5), (0, 3)}]
    _, _, info = play(env, [fanorona_move(2, 2, (0, 1), fanorona.WITHDRAWAL)])
    upwards = fanorona_move(2, 3, (-1, 0), fanorona.APPROACH)
    assert (info["to_play"], legal(info)) == (0, [upwards, fanorona.END_TURN])
    assert play(env, [upwards])[2]["to_play"] == 1


def test_kamisado_landing_colour_selects_the_next_tower():
    squares = np.array(kamisado.SQUARES)
    assert (squares == squares[::-1, ::-1]).all()
    env = kamisado.Kamisado()
    assert len(legal(env.reset(seed=0)[1])) == 102
    _, _, info = play(env, [kamisado.encode(kamisado.BROWN, 0, 2)])
    assert {action // 21 for action in legal(info)} == {kamisado.BLUE}


@pytest.mark.parametrize(("row", "reward"), [(2, 0), (1, -1)])
def test_kamisado_blocked_tower_passes_and_a_deadlock_loses(row, reward):
    env = started(kamisado.Kamisado)
    # On row 1, both towers are blocked by the home row and are on each other's colour.
    env.towers[1][kamisado.BLUE] = (1, 3)
    env.towers[0][kamisado.GREEN] = (row, 4)
    result, is_over, info = play(env, [kamisado.encode(kamisado.BROWN, 0, 2)])
    assert (result, is_over, legal(info)) == (reward, bool(reward), [kamisado.PASS])


def test_kingdomino_has_the_published_squares_and_scores_territories():
    squares = [square for domino in kingdomino.DOMINOES for square in domino]
    assert Counter(terrain for terrain, _ in squares) == {1: 26, 2: 22, 3: 18, 4: 14, 5: 10, 6: 6}
    assert sum(crowns for _, crowns in squares) == 39
    kingdom = {(4, 4): (7, 0), (4, 5): (1, 1), (4, 6): (1, 1), (5, 6): (1, 0), (4, 3): (1, 1)}
    assert kingdomino.standing(kingdom) == (7, 3, 3)


def test_kingdomino_kingdoms_fill_at_most_five_by_five_squares():
    env = kingdomino.Kingdomino()
    assert len(random_game(env, 0)[1]) == 48
    for kingdom in env.kingdoms:
        assert np.ptp(list(kingdom), axis=0).max() == 4
    assert len(set(kingdomino.placements({(4, 4): (kingdomino.CASTLE, 0)}, 12))) == 24


@pytest.mark.parametrize(("direction", "reward"), [(0, 1), (4, -1)])
def test_neutron_wins_for_the_owner_of_the_home_row(direction, reward):
    env = started(neutron.Neutron)
    env.grid[0][2] = neutron.EMPTY
    _, _, info = play(env, [1 * 25 + 22])
    assert (info["to_play"], env.grid[2][4]) == (1, neutron.WHITE)
    assert {action % 25 for action in legal(info)} == {12}
    assert play(env, [direction * 25 + 12])[:2] == (reward, True)


@pytest.mark.parametrize(("opposing", "reward"), [(0, 1), (-1, -1)])
def test_quixo_line_wins_unless_the_opponent_also_gets_one(opposing, reward):
    assert len(quixo.MOVES) == 44
    env = started(quixo.Quixo)
    env.cubes[0] = [opposing, 1, 1, 1, 1]
    env.cubes[1, 1:] = opposing
    assert play(env, [quixo.MOVES.index((4, 0, 0, 0))])[:2] == (reward, True)


def test_qwixx_last_box_needs_five_crosses_and_locks_the_row():
    env = started(qwixx.Qwixx)
    env.roller = 0
    env.dice = [6] * 6
    env.sheets[:, qwixx.RED, :5] = 1
    env.sheets[:, qwixx.YELLOW, :4] = 1
    lock = qwixx.cross_action(qwixx.RED, 12)
    assert qwixx.cross_action(qwixx.YELLOW, 12) not in legal(env.get_info())
    assert lock in legal(play(env, [lock])[2])
    play(env, [qwixx.SKIP])
    assert env.locked.tolist() == [1, 0, 0, 0]
    assert (env.score(0), env.score(1)) == (28 + 10, 15 + 10)


def test_qwixx_fourth_penalty_ends_the_game():
    env = started(qwixx.Qwixx)
    assert play(env, [qwixx.SKIP] * 20)[:2] == (0, False)
    assert play(env, [qwixx.SKIP])[:2] == (-1, True)


@pytest.mark.parametrize(("last", "reward"), [((1, 2), -1), ((1, 3), 0)])
def test_sim_only_a_triangle_of_one_colour_loses(last, reward):
    edges = [(0, 1), (0, 3), (0, 2), (4, 5), last]
    assert play(started(sim.Sim), map(sim.EDGES.index, edges))[:2] == (reward, bool(reward))


def test_fish_trapped_player_retires_and_floes_break_the_tie():
    env = started(thats_my_fish.ThatsMyFish)
    env.fish = [1, 1, 1, 0, 2] + [0] * 54 + [3]
    env.penguins = [[0], [59]]
    env.unplaced = 0
    _, _, info = play(env, [0 * 60 + 1])
    assert (info["to_play"], legal(info)) == (0, [1 * 60 + 2])
    assert play(env, legal(info))[:2] == (1, True)
    assert env.catches == [[1, 1, 1], [3]]
