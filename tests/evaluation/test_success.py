"""Evaluation reports the fraction of the episodes whose last `info` states success."""

from contextlib import closing
from functools import partial
from types import SimpleNamespace

import gymnasium
import numpy as np
import pytest
from gymnasium.vector import AutoresetMode, SyncVectorEnv

from muzero.config.environments import GymConfig
from muzero.envs.registry import make_env
from muzero.evaluation.episodes import evaluate_episodes
from muzero.runtime.periodic_evaluation.evaluator import as_metrics


class Coin(gymnasium.Env):
    """Scores 1 if it succeeds. The steps before the last one state the opposite."""

    observation_space = gymnasium.spaces.Box(0, 1, (1,), np.float32)
    action_space = gymnasium.spaces.Discrete(2)

    def __init__(self, key="success", only_if_true=False):
        self.key = key
        self.only_if_true = only_if_true

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.succeeds = self.np_random.random() < 0.3
        self.left = self.np_random.integers(2, 5)
        return np.zeros(1, np.float32), {}

    def step(self, action):
        self.left -= 1
        is_last = bool(self.left == 0)
        stated = np.float32(self.succeeds == is_last)
        info = {self.key: stated} if stated or not self.only_if_true else {}
        has_won = is_last and self.succeeds
        return np.zeros(1, np.float32), float(has_won), has_won, is_last and not has_won, info


def coins(num_envs, mode):
    return SyncVectorEnv([Coin] * num_envs, autoreset_mode=mode)


gymnasium.register("SuccessCoin-v0", Coin)
for _mode in AutoresetMode:
    gymnasium.register(f"Success{_mode.name}-v0", vector_entry_point=partial(coins, mode=_mode))


def metrics(name="Coin", **settings):
    agent = SimpleNamespace(act=lambda observation, *_: np.zeros(len(observation), np.int32))
    config = GymConfig(id=f"tests.evaluation.test_success:Success{name}-v0", **settings)
    with closing(make_env(config, 2)) as env:
        return as_metrics([evaluate_episodes(env, agent, episodes=21, seed=0)])


@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"kwargs": {"key": "is_success"}},
        {"kwargs": {"only_if_true": True}},
        {"action_repeat": 2},
        pytest.param({"vectorization": "async"}, marks=pytest.mark.medium),
        *({"name": mode.name} for mode in AutoresetMode),
    ],
)
def test_the_success_rate_is_that_of_the_last_steps(settings):
    found = metrics(**settings)
    assert 0 < found["evaluation/success_rate"] == found["evaluation/score_mean"] < 1


def test_other_tasks_have_no_success_rate():
    assert "evaluation/success_rate" not in metrics(kwargs={"key": "other"})
