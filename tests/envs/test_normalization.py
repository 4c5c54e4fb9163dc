"""Observation normalization with saved statistics, and wrappers that keep running ones."""

import random
from dataclasses import replace

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces, wrappers

from muzero.config.compose import compose
from muzero.envs.check import check_env, state_across_resets
from muzero.envs.gym.batched import GymEnv
from muzero.envs.normalization import Moments, Normalizer, statistics
from muzero.envs.registry import describe_env, make_spec
from muzero.train.resolve.order import complete
from tests.envs.scripted_envs import Scripted, made, play


def test_moments_equal_those_of_all_frames_together():
    frames = np.random.default_rng(0).normal(1e6, 2.0, (50, 3))
    moments = Moments((3,))
    for batch in np.split(frames, [1, 20]):
        moments.add(batch)
    np.testing.assert_allclose([moments.mean, moments.variance], [frames.mean(0), frames.var(0)])


def test_large_images_have_statistics_per_channel():
    frames = np.random.default_rng(0).normal(size=(4, 2, 50, 50)) + np.arange(50)
    moments = Moments(frames.shape[1:])
    moments.add(frames)
    saved = statistics(moments, np.ones(frames.shape[1:], np.bool_))
    np.testing.assert_allclose(np.ravel(saved["std"]), frames.std(axis=(0, 2, 3)))


def test_values_far_outside_the_probe_stay_small_and_ordered():
    values = Normalizer({"mean": 1.0, "std": 2.0}, (5,))(np.array([-1e6, 3.0, 11.0, 1e3, 1e6]))
    assert values[1:3].tolist() == [1.0, 5.0]
    assert (np.diff(values) > 0).all() and np.abs(values).max() < 20


class Gauge(Scripted):
    def __init__(self):
        parts = {"mode": spaces.Discrete(2), "values": spaces.Box(-np.inf, np.inf, (3,))}
        super().__init__(space=spaces.Dict(parts))

    def observation(self):
        values = self.np_random.normal([5_000, 0, 7], [100, 1e-3, 0]).astype(np.float32)
        return {"mode": self.count % 2, "values": values}


def new_run(env, *settings):
    return complete(compose(["env=gym", f"env.id={env.id}", "replay.min_size=128", *settings]))


def test_all_environments_of_a_run_standardize_alike_and_never_drift():
    run = new_run(made(Gauge), "env.normalize_observations=true").env
    used, fresh = GymEnv(run, 4), GymEnv(run, 1)
    frames = np.concatenate([step.frame for step in play(used, used.reset(5), 100, 0)])
    np.testing.assert_allclose(frames.mean(0), [0.5, 0.5, 0, 0, 0], atol=0.2)
    np.testing.assert_allclose(frames.std(0), [0.5, 0.5, 1, 1, 0], atol=0.2)
    np.testing.assert_array_equal(used.reset(1).frame[0], fresh.reset(1).frame[0])


@pytest.mark.parametrize(
    ("wrapper", "fix"),
    [
        (wrappers.NormalizeObservation, "env.normalize_observations=true"),
        (wrappers.NormalizeReward, "env.reward_scale"),
    ],
)
def test_running_statistics_wrapper_is_named_with_the_fix(wrapper, fix):
    def wrapped():
        return wrappers.RecordEpisodeStatistics(wrapper(Scripted()))

    env = made(wrapped)
    with pytest.raises(ValueError, match=f"{wrapper.__name__} keeps running .*{fix}"):
        new_run(env)
    (problem,) = check_env(env)
    assert wrapper.__name__ in problem and fix in problem
    # An older run still loads; a newer one was not trained through the wrapper.
    assert fix in make_spec(env).warnings[0]
    with pytest.raises(ValueError, match="the environment has changed"):
        make_spec(replace(describe_env(made(Scripted)), id=env.id))


def test_wrapper_with_frozen_statistics_is_accepted():
    def frozen():
        env = wrappers.NormalizeObservation(Scripted())
        env.update_running_mean = False
        return env

    assert check_env(made(frozen), num_steps=20) == []


class RunningCenter(gymnasium.ObservationWrapper):
    mean = 0.0

    def observation(self, observation):
        self.mean = 0.9 * self.mean + 0.1 * observation
        return observation - self.mean


def test_custom_running_statistics_are_not_blamed_on_randomness(caplog):
    def centered():
        return RunningCenter(Scripted())

    env = made(centered)
    (problem,) = check_env(env, num_steps=20)
    assert "keeps state across reset()" in problem and "np_random" not in problem
    new_run(env)
    assert "env.normalize_observations=true" in caplog.text


def test_unseeded_randomness_is_not_blamed_on_running_statistics():
    def noisy():
        return wrappers.TransformReward(Scripted(), lambda reward: random.random())

    assert state_across_resets(made(noisy), 5) is None
