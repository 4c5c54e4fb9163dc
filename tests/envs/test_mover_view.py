"""`env.encoding=mover_view`, and frames of chance nodes."""

import dataclasses

import numpy as np
import pytest

from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.batched import OpenSpielEnv, OpenSpielFrames, load_game
from muzero.envs.open_spiel.games.features import is_second_half
from muzero.envs.open_spiel.loading import sample_chance
from tests.envs.backgammon import GAME, mirrored_action, twin_positions

CONFIG = OpenSpielConfig(name="backgammon", game="backgammon", encoding="mover_view")


@pytest.fixture(scope="module")
def frames() -> OpenSpielFrames:
    return OpenSpielFrames(GAME, CONFIG)


def test_both_seats_have_equal_frames_masks_and_action_numbers(frames) -> None:
    states, twins = twin_positions(0)
    assert frames.spec.frame_shape == (209,)
    np.testing.assert_array_equal(frames.to_play(states), 1 - frames.to_play(twins))
    np.testing.assert_array_equal(frames.frames(states), frames.frames(twins))
    np.testing.assert_array_equal(frames.legal(states), frames.legal(twins))
    origins = set()
    for state, twin, legal in zip(states, twins, frames.legal(states), strict=True):
        numbers = np.flatnonzero(legal)
        own, other = (frames.numbering.actions(numbers, s.current_player()) for s in (state, twin))
        assert sorted(own) == state.legal_actions()
        assert other.tolist() == [mirrored_action(state, twin, action) for action in own]
        origins |= {*(numbers % 26), *(numbers // 26 % 26)}
    assert len(origins) > 22 and origins >= {24, 25}  # including the bar and a pass


def test_features_keep_the_board_of_player_0(frames) -> None:
    old = OpenSpielFrames(GAME, dataclasses.replace(CONFIG, encoding="features"))
    states, twins = twin_positions(1)
    first = [s if s.current_player() == 0 else t for s, t in zip(states, twins, strict=True)]
    np.testing.assert_array_equal(frames.frames(states), old.frames(first)[:, :209])
    assert [np.flatnonzero(mask).tolist() for mask in old.legal(states)] == [
        state.legal_actions() for state in states
    ]


def test_batched_environment_plays_and_restores_the_same_game_in_both_seats() -> None:
    env, rng = OpenSpielEnv(CONFIG, 2), np.random.default_rng(0)
    env.reset(0)
    saved = env.state()
    saved["actions"], saved["generators"] = [[4], [5]], saved["generators"][:1] * 2
    step = env.restore(saved)
    while not step.terminated.any():
        assert sorted(step.to_play) == [0, 1]
        np.testing.assert_array_equal(*step.frame)
        np.testing.assert_array_equal(*step.legal)
        np.testing.assert_array_equal(env.restore(env.state()).legal, step.legal)
        step = env.step(np.repeat(rng.choice(np.flatnonzero(step.legal[0])), 2))
    assert step.reward.tolist() == [1, 1]


@pytest.mark.parametrize(("game", "encoding"), [("backgammon", "mover_view"), ("2048", "features")])
def test_afterstate_frame_is_the_next_frame_without_the_chance_outcome(game, encoding) -> None:
    config = OpenSpielConfig(name=game, game=game, encoding=encoding)
    loaded, rng = load_game(config), np.random.default_rng(0)
    frames, state = OpenSpielFrames(loaded, config), loaded.new_initial_state()
    sample_chance(state, rng)
    afterstates, following = [], []
    while len(afterstates) < 30:
        state = state.child(int(rng.choice(state.legal_actions())))
        if state.is_chance_node():
            afterstates.append(state.clone())
            sample_chance(state, rng)
            following.append(state)
    expected, chance = frames.frames(following), list(frames.spec.chance_channels)
    assert all(frame[chance].any() for frame in expected)
    if game == "2048":
        spawned = expected[:, chance].any(axis=1)
        expected &= ~spawned[:, None]
        expected[:, 0] |= spawned
    expected[:, chance] = 0
    np.testing.assert_array_equal(frames.frames(afterstates, frames.to_play(following)), expected)
    with pytest.raises(ValueError, match="no player to move"):
        frames.frames(afterstates)


def test_2048_environment_marks_the_same_newest_tile_as_the_history() -> None:
    config = OpenSpielConfig(name="2048", game="2048", encoding="features", max_episode_steps=7)
    env, frames = OpenSpielEnv(config, 2), OpenSpielFrames(load_game(config), config)
    step, saved = env.reset(0), env.state()
    for number in range(20):
        np.testing.assert_array_equal(step.frame, frames.frames(env.states([0, 1])))
        step = env.restore(saved) if number == 12 else env.step(step.legal.argmax(axis=1))


def test_afterstate_frame_from_the_other_side_swaps_and_reverses_the_points(frames) -> None:
    state = twin_positions(0)[0][0]
    after = state.child(state.legal_actions()[0])
    own, other = frames.frames([after, after], np.array([0, 1]))[:, :192].reshape(2, 2, 24, 4)
    assert not np.array_equal(own, other)
    np.testing.assert_array_equal(own, other[::-1, ::-1])


@pytest.mark.parametrize("num_rolls", [36, 1352])  # the latter forces the use of `full_history`
def test_second_half_of_a_double_matches_the_printed_state(num_rolls) -> None:
    states = twin_positions(2)[0]
    expected = ["Extra turn: 1" in str(state) for state in states]
    assert any(expected) and [is_second_half(state, num_rolls) for state in states] == expected


def test_other_games_are_rejected() -> None:
    config = dataclasses.replace(CONFIG, game="tic_tac_toe")
    with pytest.raises(ValueError, match="mover_view is available for backgammon only"):
        OpenSpielFrames(load_game(config), config)
