"""The checker detects each kind of fault injected into a correct environment."""

import dataclasses
import logging
import re

import gymnasium
import numpy as np
import pytest

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.envs import check, check_rewards
from muzero.envs.check import check_env
from muzero.envs.open_spiel.batched import OpenSpielEnv
from tests.envs.scripted_envs import Scripted, made

RNG = np.random.default_rng(0)


class Faulty:
    """An OpenSpiel environment whose time steps pass through `spoil`."""

    def __init__(self, config, batch_size, spoil, state=None, restores=True):
        self.env, self.spoil = OpenSpielEnv(config, batch_size), spoil
        self.saved, self.restores = state, restores
        self.spec, self.batch_size = self.env.spec, batch_size

    def reset(self, seed):
        self.now = self.env.reset(seed)
        return self.spoil(self, self.now, None)

    def step(self, actions):
        mover, self.now = self.now.to_play, self.env.step(actions)
        return self.spoil(self, self.now, mover)

    def state(self):
        return self.env.state() if self.saved is None else self.saved

    def restore(self, state):
        self.now = self.env.restore(state if self.restores else self.env.state())
        return self.now

    def close(self):
        pass


def problems(monkeypatch, spoil, game="connect_four", **kwargs):
    for module in (check, check_rewards):
        monkeypatch.setattr(
            module, "make_env", lambda config, size: Faulty(config, size, spoil, **kwargs)
        )
    return check_env(OpenSpielConfig(game=game, name=game), num_steps=150)


def change(**changes):
    """Returns a `spoil` that sets fields, optionally by step and mover (None at reset)."""

    def spoil(env, step, mover):
        return dataclasses.replace(
            step, **{name: value(step, mover) for name, value in changes.items()}
        )

    return spoil


def unchanged(env, step, mover):
    return step


@pytest.mark.parametrize(
    "game",
    [
        "tic_tac_toe",
        "connect_four",
        "chess",
        "amazons",
        "2048",
        "backgammon",
        "cliff_walking",
        "catch",
    ],
)
def test_openspiel_has_no_problem(game):
    assert (
        check_env(OpenSpielConfig(game=game, name=game, max_episode_steps=60), num_steps=150) == []
    )


def test_just_truncated_games_are_restored():
    """Every game is truncated by the step at which the checker saves it."""
    config = OpenSpielConfig(game="connect_four", name="short", max_episode_steps=5)
    assert check_env(config, num_steps=50) == []


def test_wrapper_without_an_injected_fault_passes(monkeypatch):
    assert problems(monkeypatch, unchanged) == []


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"frame": lambda step, _: step.frame.astype(np.float32)}, "frame is float32"),
        (
            {"frame": lambda step, _: step.frame[:, :3]},
            r"frame is bool \(4, 3, 6, 7\), it must be bool \(4, 4, 6, 7\)",
        ),
        ({"reward": lambda step, _: step.reward.astype(np.float64)}, "reward is float64"),
        (
            {"reward": lambda step, _: step.reward + np.float32(np.nan)},
            "reward holds a value that is not finite",
        ),
        (
            {"to_play": lambda step, _: step.to_play + np.int32(1)},
            "to_play is not below the number of players, 2",
        ),
        ({"truncated": lambda step, _: step.terminated}, "both terminated and truncated"),
        ({"truncated": lambda step, _: ~step.terminated}, "truncated without its final frame"),
        ({"score": lambda step, _: np.zeros(4, np.float64)}, "score is float64"),
        (
            {"reward": lambda step, _: 3 * step.reward},
            r"returned -?3, outside of its bounds \[-1, 1\]",
        ),
        ({"reward": lambda step, _: step.reward + 1}, "a reset reports a reward or an end"),
        (
            {
                "reward": lambda step, mover: (
                    step.reward
                    if mover is None
                    else np.where(mover == 0, step.reward, -step.reward)
                )
            },
            "the reward is not the mover's own",
        ),
        (
            {"legal": lambda step, _: step.legal & (np.arange(len(step.legal)) != 1)[:, None]},
            "a position has no legal action",
        ),
        (
            {"score": lambda step, _: RNG.random(len(step.score), np.float32)},
            "same seed and actions gave different games",
        ),
    ],
)
def test_time_step_faults_are_reported(monkeypatch, changes, problem):
    found = problems(monkeypatch, change(**changes))
    assert [line for line in found if re.search(problem, line)], found


@pytest.mark.parametrize(
    ("spoil", "problem"),
    [
        (
            lambda frame: np.repeat(frame[:1], len(frame), axis=0),
            "all environments of a batch play the same game, although different seeds give "
            "different games",
        ),
        (
            lambda frame: np.ascontiguousarray(frame[::-1]),
            "environment 0 depends on the other environments of its batch",
        ),
    ],
)
def test_dependent_batch_elements_are_reported(monkeypatch, spoil, problem):
    found = problems(monkeypatch, change(frame=lambda step, _: spoil(step.frame)), game="2048")
    assert f"2048: {problem}" in found


def test_writing_to_returned_arrays_is_reported(monkeypatch):
    shared = np.zeros((4, 4, 6, 7), np.bool_)

    def spoil(env, step, mover):
        if len(step.frame) == 1:
            return step
        shared[:] = step.frame
        return dataclasses.replace(step, frame=shared)

    assert any(
        "wrote to arrays that an earlier step had returned" in line
        for line in problems(monkeypatch, spoil)
    )


def test_overlong_episodes_are_reported(monkeypatch):
    env = OpenSpielEnv(OpenSpielConfig(game="connect_four", name="x"), 4)
    env.spec = dataclasses.replace(env.spec, max_episode_steps=5)
    monkeypatch.setattr(check, "make_env", lambda config, size: env)
    assert "x: an episode is longer than its 5 steps at most" in check_env(
        OpenSpielConfig(game="x", name="x")
    )


def test_non_json_state_is_reported(monkeypatch):
    assert any(
        "cannot be written as JSON" in line
        for line in problems(monkeypatch, unchanged, state={"x": np.zeros(2)})
    )


def test_restoring_different_positions_is_reported(monkeypatch):
    found = problems(monkeypatch, unchanged, restores=False)
    assert found == ["connect_four: a restored state shows different positions than were saved"]


def test_state_without_generators_is_reported(monkeypatch):
    def spoil(env, step, mover):
        env.env._rngs = (
            [np.random.default_rng() for _ in range(env.batch_size)]
            if mover is not None
            else env.env._rngs
        )
        return step

    found = problems(monkeypatch, spoil, game="2048")
    assert (
        "2048: games that continue from a restored state differ from those that were saved" in found
    )


def test_creation_failure_is_the_only_reported_problem():
    (problem,) = check_env(OpenSpielConfig(game="connect4", name="x"))
    assert "did you mean connect_four" in problem
    (problem,) = check_env(GymConfig(id="Pendulums-v1", name="x"))
    assert "cannot make env.id=Pendulums-v1" in problem


@pytest.mark.medium
@pytest.mark.parametrize("vectorization", ["sync", "async"])
def test_continuous_actions_are_played_reproducibly(vectorization):
    config = GymConfig(id="Pendulum-v1", name="x", vectorization=vectorization)
    assert check_env(config, num_steps=220, batch_size=2) == []


def test_inconsistent_spec_is_rejected():
    spec = OpenSpielEnv(OpenSpielConfig(game="connect_four", name="own"), 1).spec
    assert dataclasses.replace(spec, action_factors=(7,)).action_factors == (7,)
    with pytest.raises(ValueError, match=r"own: action_factors=\(2, 3\) make 6 actions, and num_"):
        dataclasses.replace(spec, action_factors=(2, 3))
    for channels in ((0, 0), (-1,), (99,)):
        with pytest.raises(ValueError, match=r"chance_channels=\(.*\) must be distinct indices"):
            dataclasses.replace(spec, chance_channels=channels)
    stacked = dataclasses.replace(spec, num_stacked_frames=3, chance_channels=(0, 2))
    assert stacked.newest_chance_channels == (2 * 4, 2 * 4 + 2)


def test_allowed_restarts_are_logged_but_not_a_problem(capsys, monkeypatch):
    class Simulator(gymnasium.Env):
        observation_space = gymnasium.spaces.Box(0, 9, (1,), np.float32)
        action_space = gymnasium.spaces.Discrete(2)
        faults = 1

        def reset(self, *, seed=None, options=None):
            self.count = 0
            return np.zeros(1, np.float32), {}

        def step(self, action):
            self.count += 1
            if self.count == 3 and Simulator.faults:
                Simulator.faults -= 1
                raise ConnectionError("gone")
            return np.full(1, self.count, np.float32), 1.0, self.count == 9, False, {}

    monkeypatch.setitem(
        gymnasium.registry, "Gone-v0", gymnasium.envs.registration.EnvSpec("Gone-v0", Simulator)
    )
    monkeypatch.setattr(logging.getLogger(), "handlers", [])  # as in a command
    config = GymConfig(id="Gone-v0", name="x", max_restarts=1)
    assert check_env(config, num_steps=30, batch_size=2) == []
    assert "a new episode begins (1 of env.max_restarts=1)" in capsys.readouterr().err


@pytest.mark.parametrize(("high", "is_told"), [(1.0, True), (4.0, False), (np.inf, False)])
def test_observations_far_out_of_bounds_are_reported(high, is_told):
    space = gymnasium.spaces.Box(0, high, (3,), np.float32)  # observations count steps, up to 5
    found = check_env(made(Scripted, kwargs={"space": space}), num_steps=40, batch_size=2)
    assert ["by 4 times their range" in problem for problem in found] == [True] * is_told


class Late(gymnasium.Env):
    """Has episodes of 400 steps, and a `fault` in the last ten."""

    observation_space = gymnasium.spaces.Box(0, 1, (1,), np.float32)
    action_space = gymnasium.spaces.Discrete(2)

    def __init__(self, fault):
        self.fault, self.num_episodes = fault, 0

    def reset(self, *, seed=None, options=None):
        self.time = 0
        return np.zeros(1, np.float32), {}

    def step(self, action):
        self.time += 1
        self.num_episodes += self.time == 400
        faults = {"bounds": 9.0, "nan": np.nan, "unseeded": RNG.random()}
        value = faults.get(self.fault, self.num_episodes / 100)
        return np.full(1, value if self.time > 390 else 0, "f"), 0.0, self.time == 400, False, {}


@pytest.mark.parametrize(
    ("fault", "problem"),
    [
        ("bounds", "outside of its space's bounds"),
        ("nan", "not finite"),
        ("unseeded", "take all randomness from self.np_random"),
        ("carried", "keeps state across reset()"),
    ],
)
def test_faults_at_the_end_of_a_long_episode_are_reported(fault, problem):
    assert problem in "".join(check_env(made(Late, kwargs={"fault": fault}), batch_size=2))
