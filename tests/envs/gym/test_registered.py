"""Environments that only the main script or a notebook knows reach the other processes of a run."""

import threading

import gymnasium
import numpy as np
import pytest

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.envs.gym.batched import GymEnv
from muzero.envs.gym.registered import register, registration


@pytest.fixture
def config():
    """An environment whose class cannot be imported, as in a notebook."""
    start = np.arange(3, dtype=np.float32)

    class Local(gymnasium.Env):
        observation_space = gymnasium.spaces.Box(-9, 9, (3,), np.float32)
        action_space = gymnasium.spaces.Discrete(2)

        def reset(self, *, seed=None, options=None):
            return start, {}

        def step(self, action):
            return start + action, 1.0, True, False, {}

    gymnasium.register("Local-v0", Local)
    yield GymConfig(id="Local-v0", name="local")
    gymnasium.registry.pop("Local-v0", None)


def test_registration_reaches_another_process(config):
    known = registration(config)
    del gymnasium.registry["Local-v0"]
    with pytest.raises(ValueError, match="Local"):
        GymEnv(config, 1)
    register(known)
    assert GymEnv(config, 1).reset(0).frame.tolist() == [[0, 1, 2]]


def test_id_without_version_uses_the_newest(config):
    config.id = "Local"
    known = registration(config)
    del gymnasium.registry["Local-v0"]
    register(known)
    with pytest.warns(UserWarning, match="latest versioned environment"):
        GymEnv(config, 1)


def test_unpicklable_class_is_reported_with_advice(config):
    lock = threading.Lock()
    gymnasium.registry["Local-v0"].kwargs["lock"] = lock
    with pytest.raises(ValueError, match=r"cannot pickle.*set env\.id=my_games:Local-v0"):
        registration(config)


def test_async_environments_receive_the_registration(config):
    config.vectorization = "async"
    env = GymEnv(config, 2)
    try:
        env.reset(0)
        assert env.step(np.array([0, 1])).reward.tolist() == [1, 1]
    finally:
        env.close()


def test_importable_environment_is_not_sent():
    for config in (
        GymConfig(id="CartPole-v1", name="cartpole"),
        GymConfig(id="my_games:Walk-v0", name="walk"),
        OpenSpielConfig(name="hex", game="hex"),
    ):
        assert registration(config) is None
    register(None)


def test_variant_of_a_builtin_environment_is_sent():
    gymnasium.register(
        "OwnLake-v0", gymnasium.spec("FrozenLake-v1").entry_point, max_episode_steps=7
    )
    known = registration(GymConfig(id="OwnLake-v0", name="lake"))
    del gymnasium.registry["OwnLake-v0"]
    register(known)
    assert gymnasium.registry.pop("OwnLake-v0").max_episode_steps == 7
