"""`env=envpool`. The slow tests need the extra `envpool`."""

import sys
from contextlib import closing
from ctypes.util import find_library

import numpy as np
import pytest

import muzero
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.envs.check import check_env
from muzero.envs.gym.pool import Pool
from muzero.envs.registry import make_env, make_spec
from muzero.runtime.periodic_evaluation.evaluator import evaluated_env

NEEDS_QT = pytest.mark.skipif(find_library("Qt5Gui") is None, reason="Procgen needs Qt 5")


def env_of(task, *settings):
    return compose(["env=envpool", f"env.id={task}", *settings]).env


def test_missing_package_names_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "envpool", None)
    with pytest.raises(ValueError, match=r"\[envpool\]"):
        make_spec(env_of("CartPole-v1"))


@pytest.fixture
def envpool():
    return pytest.importorskip("envpool")


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*precision lowered")
def test_episodes_equal_those_of_envpool_with_its_own_resets(envpool):
    with closing(make_env(env_of("CartPole-v1", "env.kwargs.max_episode_steps=9"), 3)) as env:
        now, ours = env.reset(0), [[], [], []]
        for _ in range(60):
            before, now = now, env.step(np.ones(3, np.int32))
            for row, moves in enumerate(ours):
                moves.append((before.frame[row].tolist(), bool(now.terminated[row])))
    # The seeds of `SimulatedEnv.reset` and of its simulator.
    seed = np.random.default_rng(np.random.default_rng(0).integers(2**30)).integers(2**30)
    pool = envpool.make_gymnasium("CartPole-v1", num_envs=3, seed=int(seed), max_episode_steps=9)
    (observation, _), ended, theirs = pool.reset(), np.zeros(3, bool), [[], [], []]
    for _ in range(80):
        following, _, terminated, truncated, _ = pool.step(np.ones(3, np.int32))
        for row in np.flatnonzero(~ended):
            theirs[row].append((observation[row].tolist(), bool(terminated[row])))
        observation, ended = following, terminated | truncated
    assert ours == [moves[:60] for moves in theirs]


@pytest.mark.slow
@pytest.mark.parametrize(
    "task", ["LunarLander-v3", "Taxi-v3", "Hopper-v5", "CheetahRun-v1", "Game2048-v1"]
)
def test_suites_pass_the_checker(envpool, task):
    assert check_env(env_of(task), num_steps=120) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "message"),
    [("CartPole-v9", "similar: CartPole-v"), ("TicTacToe-v1", "several players")],
)
def test_unsupported_tasks_are_explained(envpool, task, message):
    with pytest.raises(ValueError, match=message):
        make_spec(env_of(task))


@pytest.mark.slow
@pytest.mark.parametrize(
    "task", ["Pendulum-v1", "MiniGrid-Empty-5x5-v0", pytest.param("CoinrunEasy-v0", marks=NEEDS_QT)]
)
def test_run_uses_the_default_algorithm(envpool, tmp_path, task):
    settings = ("env=envpool", f"env.id={task}", "debug=smoke", "logger.tensorboard=false")
    run = muzero.train(*settings, f"run_dir={tmp_path}/run")
    assert load_config(run.folder).network.has_action_values
    agent = muzero.load_agent(run.folder)
    env = agent.make_env()
    assert agent.choose(*env.reset(seed=0)).action in env.action_space


def test_evaluation_plays_whole_games_with_raw_scores():
    settings = ("env.kwargs.episodic_life=true", "env.kwargs.reward_clip=true")
    config = compose(["env=envpool", "env.id=Breakout-v5", "env.kwargs.noop_max=3", *settings])
    expected = {"episodic_life": False, "reward_clip": False, "noop_max": 3}
    assert evaluated_env(config).kwargs == expected


@pytest.mark.slow
def test_game_continues_after_a_lost_life(envpool, monkeypatch):
    seen, step = [], Pool.step

    def noting(pool, actions):
        results = step(pool, actions)
        seen.append(results[-1]["lives"].copy())
        return results

    monkeypatch.setattr(Pool, "step", noting)
    with closing(make_env(env_of("Breakout-v5", "env.kwargs.episodic_life=true"), 2)) as env:
        env.reset(0)
        for actions in np.random.default_rng(0).integers(4, size=(400, 2)):
            env.step(actions)
    assert [set(lives.tolist()) for lives in np.array(seen).T] == [set(range(6))] * 2


@pytest.mark.slow
def test_own_and_forced_resets_can_coincide(envpool):
    with closing(make_env(env_of("CartPole-v1", "env.max_episode_steps=12"), 8)) as env:
        env.reset(0)
        num_mixed = 0
        for actions in np.random.default_rng(0).integers(2, size=(200, 8)):
            now = env.step(actions)
            num_mixed += now.terminated.any() and now.truncated.any()
            first = now.frame[now.terminated | now.truncated]
            assert (np.abs(first) <= 0.05).all() and len(np.unique(first, axis=0)) == len(first)
    assert num_mixed > 0
