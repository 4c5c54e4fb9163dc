import json
import math

import numpy as np
import pyspiel
import pytest

from muzero.config.compose import compose
from muzero.config.environments import OpenSpielConfig
from muzero.envs.actions import random_moves
from muzero.envs.open_spiel.batched import OpenSpielEnv, load_game, make_spec
from muzero.envs.registry import make_env
from tests.envs.scripted_envs import assert_same, play


def config(game, **settings):
    return OpenSpielConfig(game=game, name=game, **settings)


@pytest.mark.parametrize(
    "game", ["tic_tac_toe", "connect_four", "chess", "amazons", "backgammon", "pig", "2048"]
)
def test_matches_openspiel(game):
    """Each game is compared with a reference state that OpenSpiel steps directly."""
    settings = config(game, frame_shape=[3, 101, 1] if game == "pig" else None)
    env, plain = OpenSpielEnv(settings, 3), load_game(settings)
    step, rng = env.reset(5), np.random.default_rng(1)
    ends = 0
    for _ in range(150):
        before = [plain.deserialize_state(text) for text in serialized(env)]
        returns = [state.returns() for state in before]
        actions = random_moves(step.legal, rng)
        after = env.step(actions)
        for row, state in enumerate(before):
            mover = state.current_player()
            assert step.to_play[row] == mover
            assert np.flatnonzero(step.legal[row]).tolist() == state.legal_actions()
            tensor = np.array(state.observation_tensor(mover), np.float32)
            planes = step.frame[row].astype(np.float32)
            if plain.num_players() == 2:
                np.testing.assert_array_equal(planes[-1], np.full_like(planes[-1], mover))
                planes = planes[:-1]
            np.testing.assert_array_equal(planes.ravel(), tensor)
            state.apply_action(int(actions[row]))
            if not state.is_chance_node():  # the chance outcome may or may not end the game
                assert after.terminated[row] == state.is_terminal()
                gained = state.returns()[mover] - returns[row][mover]
                assert after.reward[row] == after.score[row] == np.float32(gained)
            ends += int(after.terminated[row])
        step = after
    if game in ("tic_tac_toe", "connect_four"):
        assert ends > 10


def serialized(env):
    """Returns OpenSpiel's serialization of each game: one action per line."""
    return ["".join(f"{action}\n" for action in actions) for actions in env.state()["actions"]]


def test_rewards_over_chance_nodes_are_counted_once():
    """In 2048, `State.rewards` repeats itself after a tile is spawned."""
    env = OpenSpielEnv(config("2048"), 1)
    total, step, rng = 0.0, env.reset(0), np.random.default_rng(0)
    plain = load_game(config("2048"))
    for _ in range(60):
        step = env.step(random_moves(step.legal, rng))
        total += float(step.reward[0])
        assert not step.terminated[0]
    state = plain.deserialize_state(serialized(env)[0])
    assert total == state.returns()[0] > 0


def test_chance_outcomes_follow_their_probabilities():
    env = OpenSpielEnv(config("2048"), 400)
    env.reset(0)
    assert not np.array_equal(env.reset(7).frame, env.reset(8).frame)
    tiles = np.concatenate(
        [step.frame[step.frame > 0] for step in [env.reset(seed) for seed in range(5)]]
    )
    share = float((tiles == 4).mean())  # two tiles at the start, each a 4 with probability 0.1
    assert abs(share - 0.1) < 4 * math.sqrt(0.09 / len(tiles))


def test_truncation_gives_the_final_frame_and_its_player():
    settings = config("connect_four", max_episode_steps=5)
    env, uncut = OpenSpielEnv(settings, 4), OpenSpielEnv(config("connect_four"), 4)
    assert env.spec.max_episode_steps == 5
    step, twin = env.reset(0), uncut.reset(0)
    first, rng = step.frame, np.random.default_rng(0)
    for _ in range(5):
        assert step.final_frame is None
        actions = random_moves(step.legal, rng)
        step, twin = env.step(actions), uncut.step(actions)
    assert step.truncated.all() and not step.terminated.any()
    np.testing.assert_array_equal(step.final_frame, twin.frame)
    np.testing.assert_array_equal(step.final_to_play, twin.to_play)
    np.testing.assert_array_equal(step.frame, first)
    assert step.to_play.tolist() == [0] * 4 and not step.reward.any()


def test_termination_at_the_limit_is_not_truncation():
    env = OpenSpielEnv(config("tic_tac_toe", max_episode_steps=5), 2)
    env.reset(0)
    for actions in ([0, 0], [3, 3], [1, 1], [4, 4]):
        step = env.step(np.array(actions))
    step = env.step(np.array([2, 5]))
    assert step.terminated.tolist() == [True, False]
    assert step.truncated.tolist() == [False, True]
    assert step.reward.tolist() == [1, 0]
    step = env.step(np.array([0, 0]))
    assert not (step.terminated | step.truncated).any()


@pytest.mark.parametrize("game", ["tic_tac_toe", "connect_four", "2048", "backgammon"])
def test_restores_bit_for_bit_in_the_middle_of_games(game):
    env = OpenSpielEnv(config(game, max_episode_steps=17), 3)
    steps = play(env, env.reset(3), 40, 1)
    saved = json.loads(json.dumps(env.state()))
    expected = play(env, steps[-1], 40, 2)
    other = OpenSpielEnv(config(game, max_episode_steps=17), 3)
    restored = other.restore(saved)
    np.testing.assert_array_equal(restored.frame, steps[-1].frame)
    assert not restored.reward.any() and not (restored.terminated | restored.truncated).any()
    assert_same(expected, play(other, restored, 40, 2))
    with pytest.raises(ValueError, match="3 games, this environment has 2"):
        OpenSpielEnv(config(game), 2).restore(saved)


def test_returned_arrays_are_not_modified_later():
    env = OpenSpielEnv(config("tic_tac_toe"), 2)
    step = env.reset(0)
    step.frame[:] = True
    step.legal[:] = False
    step.to_play[:] = 1
    after = env.step(np.array([0, 4]))
    assert after.to_play.tolist() == [1, 1] and after.legal.sum() == 16


@pytest.mark.parametrize(
    ("actions", "message"), [([0, 9], "action 9 is illegal in row 1"), ([4, 0], "in row 0")]
)
def test_illegal_actions_are_rejected(actions, message):
    env = OpenSpielEnv(config("tic_tac_toe"), 2)
    env.reset(0)
    env.step(np.array([4, 4]))
    with pytest.raises(ValueError, match=message):
        env.step(np.array(actions))


def test_a_second_move_in_a_row_stops_an_alternating_game(monkeypatch):
    """Simulates a probe that missed the repeated turn."""
    monkeypatch.setattr("muzero.envs.open_spiel.loading.NUM_PROBE_GAMES", 0)
    env = OpenSpielEnv(config("amazons"), 2)
    assert env.spec.turn_order == "alternating"
    step = env.reset(0)
    with pytest.raises(
        ValueError, match=r"amazons: player 0 .* twice in a row.*env.turn_order=repeated"
    ):
        env.step(np.argmax(step.legal, axis=1))


@pytest.mark.parametrize(
    ("game", "settings", "shape", "dtype", "turn_order"),
    [
        ("tic_tac_toe", {}, (4, 3, 3), np.bool_, "alternating"),
        ("gomoku", {}, (676,), np.bool_, "alternating"),
        ("gomoku", {"frame_shape": [3, 15, 15]}, (4, 15, 15), np.bool_, "alternating"),
        ("2048", {}, (16,), np.float32, "single"),
        ("2048", {"frame_shape": [1, 4, 4]}, (1, 4, 4), np.float32, "single"),
        ("oware", {}, (15,), np.float32, "alternating"),
        ("dots_and_boxes", {}, (4, 9, 3), np.bool_, "repeated"),
        ("chess", {}, (21, 8, 8), np.float32, "alternating"),
        ("tic_tac_toe", {"turn_order": "repeated"}, (4, 3, 3), np.bool_, "repeated"),
    ],
)
def test_spec(game, settings, shape, dtype, turn_order):
    spec = make_spec(config(game, **settings))
    assert (spec.frame_shape, spec.frame_dtype, spec.turn_order) == (
        shape,
        np.dtype(dtype),
        turn_order,
    )
    step = OpenSpielEnv(config(game, **settings), 2).reset(0)
    assert step.frame.shape == (2, *shape) and step.frame.dtype == dtype


def test_spec_takes_bounds_and_length_from_the_game():
    assert make_spec(config("connect_four")).return_bounds == (-1.0, 1.0)
    assert make_spec(config("2048")).return_bounds == (0.0, 20480.0)
    assert make_spec(config("connect_four")).max_episode_steps == 42
    assert make_spec(config("connect_four", max_episode_steps=50)).max_episode_steps == 42


def test_python_games_are_named_by_their_module():
    settings = config("open_spiel.python.games:python_tic_tac_toe")
    ours, theirs = OpenSpielEnv(config("tic_tac_toe"), 2), OpenSpielEnv(settings, 2)
    step, twin = ours.reset(0), theirs.reset(0)
    for _ in range(20):
        np.testing.assert_array_equal(step.legal, twin.legal)
        np.testing.assert_array_equal(step.reward, twin.reward)
        actions = random_moves(step.legal, np.random.default_rng(0))
        step, twin = ours.step(actions), theirs.step(actions)
    assert pyspiel.load_game("python_tic_tac_toe").get_type().short_name == "python_tic_tac_toe"


@pytest.mark.parametrize(
    "quoted", ["env.game=go(board_size=5, komi=7)", "env.game='go(board_size=5,komi=7)'"]
)
def test_parameters_can_be_given_in_the_game_string(quoted):
    config = compose(["env=open_spiel", quoted]).env
    plain = OpenSpielConfig(game="go", name="go", parameters={"board_size": 5, "komi": 7})
    rng = np.random.default_rng(0)
    one, other = make_env(config, 2), make_env(plain, 2)
    step, same = one.reset(0), other.reset(0)
    for _ in range(60):  # into the second game, whose result depends on komi
        np.testing.assert_array_equal(step.frame, same.frame)
        np.testing.assert_array_equal(step.reward, same.reward)
        actions = random_moves(step.legal, rng)
        step, same = one.step(actions), other.step(actions)
