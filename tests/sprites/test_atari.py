"""The adapter of full Atari screens."""

import json
from contextlib import closing

import numpy as np
import pytest

from muzero.config.environments import AtariConfig
from muzero.envs.registry import make_env, make_screens

pytestmark = pytest.mark.atari
FIRE = np.array([1])


def breakout(**settings):
    return AtariConfig(game="breakout", name="breakout", num_stacked_frames=1, **settings)


def test_screens_are_the_last_two_of_the_emulator():
    from ale_py.env import AtariEnv

    reference = AtariEnv("breakout", frameskip=1, repeat_action_probability=0.0)
    reference.reset(seed=0)
    with closing(make_screens(breakout(noop_max=0), 1)) as env:
        env.reset(0)
        for action in np.random.default_rng(0).integers(4, size=30):
            screens = [reference.step(action)[0] for _ in range(4)]
            np.testing.assert_array_equal(env.step(action[None]).frame[0], screens[2:])


@pytest.mark.parametrize("settings", [{"episodic_life": True}, {"max_frames": 90}, {}])
def test_episodes_and_scores_are_those_of_the_adapter_of_pixels(settings):
    results = []
    for sprites in (False, True):
        with closing(make_env(breakout(noop_max=0, sprites=sprites, **settings), 1)) as env:
            env.reset(0)
            steps = [env.step(FIRE) for _ in range(130)]
        results.append(np.array([(x.score, x.terminated, x.truncated) for x in steps]))
    np.testing.assert_array_equal(*results)
    assert results[0][:, 1:].any()


def test_a_restored_game_with_sticky_actions_continues_exactly():
    config = breakout(sprites=True, repeat_action_probability=0.6, max_episode_steps=50)
    actions = np.random.default_rng(0).integers(4, size=(110, 2))
    with closing(make_env(config, 2)) as env, closing(make_env(config, 2)) as other:
        env.reset(3)
        last = [env.step(action) for action in actions[:30]][-1]
        restored = other.restore(json.loads(json.dumps(env.state())))
        np.testing.assert_array_equal(restored.frame, last.frame)
        for action in actions[30:]:
            np.testing.assert_array_equal(other.step(action).frame, env.step(action).frame)


def test_sticky_actions_repeat_at_their_rate():
    with closing(make_screens(breakout(repeat_action_probability=0.25, frame_skip=1), 1)) as env:
        env.reset(0)
        (emulator,) = env.emulators
        repeats = 0
        for _ in range(1_000):
            before = emulator.held_action
            emulator.play(3 if before == 2 else 2)
            repeats += emulator.held_action == before
    assert 210 < repeats < 290
