"""`env.staggered`: episodes of equal length end at different times."""

import json
from dataclasses import replace

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.config.environments import AtariConfig, GymConfig, OpenSpielConfig
from muzero.envs.registry import make_env
from muzero.runtime.periodic_evaluation.evaluator import evaluated_env

CONFIGS = [
    pytest.param(
        AtariConfig(game="pong", name="pong", max_episode_steps=20), marks=pytest.mark.atari
    ),
    GymConfig(id="Pendulum-v1", name="pendulum", kwargs={"g": 1.0}, max_episode_steps=20),
    OpenSpielConfig(game="2048", name="2048", max_episode_steps=20),
]


def cuts(env, now, num_steps):
    """Returns the steps at which each environment is truncated."""
    found = [[] for _ in range(env.batch_size)]
    for step in range(1, num_steps + 1):
        now = env.step(env.spec.actions.first_legal(now.legal))
        for row in np.flatnonzero(now.truncated).tolist():
            found[row].append(step)
    return found


@pytest.mark.parametrize("config", CONFIGS)
def test_only_first_episodes_are_truncated_early(config):
    env = make_env(replace(config, staggered=True), 4)
    assert cuts(env, env.reset(0), 40) == [[20, 40], [15, 35], [10, 30], [5, 25]]
    cuts(env, env.reset(0), 7)  # one environment is in its second episode
    saved = json.loads(json.dumps(env.state()))
    expected = [[13, 33], [8, 28], [3, 23], [18, 38]]
    assert cuts(env, env.restore(saved), 40) == expected
    env.close()


def test_staggering_uses_the_environments_own_limit():
    env = make_env(GymConfig(id="Pendulum-v1", name="pendulum", staggered=True), 2)
    assert cuts(env, env.reset(0), 300) == [[200], [100, 300]]
    env.close()


def test_evaluation_episodes_are_not_staggered():
    config = compose(["env=gym", "env.id=Pendulum-v1", "env.staggered=true"])
    assert config.env.staggered
    assert not evaluated_env(config).staggered
