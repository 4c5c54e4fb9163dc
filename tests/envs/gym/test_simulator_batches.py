"""All environments of a batched simulator are trained on, scored and counted."""

from collections import Counter
from contextlib import closing
from dataclasses import replace
from functools import partial

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces
from gymnasium.vector import SyncVectorEnv, VectorWrapper
from gymnasium.wrappers import NormalizeReward, TimeLimit

import muzero
from muzero.config.compose import compose
from muzero.config.environments import GymConfig
from muzero.config.store import load_config
from muzero.envs.check import check_env
from muzero.envs.interface import saved_interface
from muzero.envs.registry import describe_env, make_env, make_spec
from muzero.envs.task.probe import Probe
from muzero.envs.task.random_play import play_randomly
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import RunEvaluator
from muzero.train.whole_simulators import with_whole_simulators

NUM_LEVELS = 5
calls = Counter()


class Level(gymnasium.Env):
    """Shows and pays its number, for `number + 2` steps."""

    observation_space, action_space = spaces.Box(0, 9, (1,), np.float32), spaces.Discrete(2)

    def __init__(self, number=0):
        self.number = number

    def reset(self, *, seed=None, options=None):
        self.time = 0
        return np.array([self.number], np.float32), {}

    def step(self, action):
        self.time += 1
        is_over = self.time == self.number + 2
        return np.array([self.number], np.float32), float(self.number), is_over, False, {}


class Counted(VectorWrapper):
    def step(self, actions):
        calls["steps"] += self.num_envs
        return self.env.step(actions)


def levels(wrap=lambda env: env, count=1):
    return SyncVectorEnv([lambda n=n: wrap(Level(n)) for n in range(NUM_LEVELS)] * count)


def counted():
    return Counted(levels())


def multiplied(num_envs):
    return Counted(levels(count=num_envs))


def own_limits():
    return levels(lambda env: TimeLimit(env, env.number + 1))


def first_limited():
    return levels(lambda env: env if env.number else TimeLimit(env, 1))


def last_normalized():
    return levels(lambda env: NormalizeReward(env) if env.number == NUM_LEVELS - 1 else env)


class Turns(Level):
    def step(self, action):
        return *super().step(action)[:4], {"to_play": self.time % 2}


def two_players():
    return SyncVectorEnv([partial(Turns, 3)] * 2)


class Lives(Level):
    """Loses a life at every step, and gets them back only from a seeded reset."""

    def reset(self, *, seed=None, options=None):
        self.lives = 3 if seed is not None else self.lives
        return np.array([self.lives], np.float32), {}

    def step(self, action):
        self.lives -= 1
        return np.array([self.lives], np.float32), 0.0, True, False, {}


def lives(is_wrapped):
    env = SyncVectorEnv([Lives])
    return VectorWrapper(env) if is_wrapped else env


def config_of(name, **kwargs):
    return GymConfig(id=name, name=name, factory=f"{__name__}:{name}", kwargs=kwargs)


def run_config(name, *settings):
    return compose(
        [
            *("env=cartpole", "env.return_bounds=null", "debug=smoke", "env.reward_scale=1"),
            *("env.stochastic=false", "env.previous_action=false", "search.min_value_range=0.01"),
            *(f"env.id={name}", f"env.factory={__name__}:{name}", *settings),
        ]
    )


@pytest.mark.parametrize("limit", ["null", 3])
@pytest.mark.parametrize(("name", "wanted"), [("counted", 2), ("counted", 7), ("multiplied", 7)])
def test_selfplay_stores_every_environment_and_counts_every_step(name, wanted, limit):
    config = run_config(name, f"selfplay.num_games={wanted}", f"env.max_episode_steps={limit}")
    selfplay = Builder.of(with_whole_simulators(config, make_spec(config.env))).selfplay()
    calls.clear()
    segments = [segment for _ in range(14) for segment in selfplay.play(0)]
    assert {int(segment.reward[0]) for segment in segments} == set(range(NUM_LEVELS))
    assert selfplay.totals.env_steps == calls["steps"] == 14 * (5 if wanted == 2 else 10)


def test_each_half_of_a_worker_gets_whole_simulators():
    config = run_config("counted", "runtime=ray", "runtime.inference=central")
    assert with_whole_simulators(config, make_spec(config.env)).selfplay.num_games == 10


@pytest.mark.slow
def test_run_keeps_its_budget_and_saves_the_number_of_games(tmp_path):
    settings = ("debug=smoke", "logger.progress=none", "logger.tensorboard=false")
    settings += ("evaluation.games=0", "evaluation.interval=0", "replay.max_env_steps=200")
    settings += ("env.max_episode_steps=4", "learner.num_steps=50", f"run_dir={tmp_path}/run")
    calls.clear()
    run = muzero.train(*settings, env=counted)
    assert load_config(run.folder).selfplay.num_games == NUM_LEVELS
    assert 200 <= calls["steps"] <= 220  # the probe may add a tenth


@pytest.mark.parametrize("budget", ["null", 1_000])
def test_probe_sees_and_counts_every_environment(budget):
    config = run_config("counted", f"replay.max_env_steps={budget}")
    probe = Probe()
    calls.clear()
    task = probe.describe(config)
    assert task.largest_reward == NUM_LEVELS - 1
    probe.warnings(config, task)
    assert calls["steps"] <= probe.steps(config).num_steps < 1.25 * calls["steps"]


def test_evaluation_scores_every_environment_equally_often():
    builder = Builder.of(run_config("counted", "evaluation.games=2"))
    (report,) = RunEvaluator(builder).evaluate(builder.network().state_dict(), 0)
    assert report["scores"] == [number * (number + 2) for number in range(NUM_LEVELS)]


@pytest.mark.parametrize(("name", "limit"), [("own_limits", NUM_LEVELS), ("first_limited", None)])
def test_time_limit_covers_all_environments(name, limit):
    assert make_spec(config_of(name)).max_episode_steps == limit


def test_unwrapped_vector_env_never_idles():
    with closing(make_env(config_of("levels"), NUM_LEVELS)) as env:
        env.reset(0)
        assert all(env.step(np.zeros(NUM_LEVELS, int)).idle is None for _ in range(10))


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_game_continues_after_a_lost_life(is_wrapped):
    with closing(make_env(config_of("lives", is_wrapped=is_wrapped), 1)) as env:
        now, seen = env.reset(0), []
        while len(seen) < 3:
            seen += now.frame[now.playing, 0].tolist()
            now = env.step(np.zeros(1, int))
    assert seen == [3, 2, 1]


@pytest.mark.parametrize(
    ("name", "message"),
    [("last_normalized", "NormalizeReward keeps running"), ("two_players", "a second player")],
)
def test_faults_of_any_environment_are_rejected(name, message):
    assert message in "\n".join(check_env(config_of(name), num_steps=10))


def test_statistics_survive_a_step_in_which_all_environments_are_idle():
    config = replace(config_of("lives", is_wrapped=True), normalize_observations=True)
    moments = play_randomly(config, 1.0, num_moves=6, num_rows=1).moments
    assert (moments.count, moments.mean.tolist()) == (3, [2.0])


class Named(Level):
    def get_action_meanings(self):
        return ["left", "right"]


def named():
    return SyncVectorEnv([Named] * 2)


def test_meanings_of_actions_are_saved():
    assert saved_interface(describe_env(config_of("named")))["action_meanings"] == ["left", "right"]


def seaquest():
    from minatar.gym import BaseEnv

    return SyncVectorEnv([partial(BaseEnv, "seaquest")] * 2)


@pytest.mark.slow
def test_batch_of_minatar_games_has_its_channels_last():
    pytest.importorskip("minatar")
    assert saved_interface(describe_env(config_of("seaquest")))["channels_last"]
