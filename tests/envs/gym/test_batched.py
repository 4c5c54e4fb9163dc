import json
import signal
from contextlib import closing

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces
from gymnasium.vector import AsyncVectorEnv

from muzero.envs.check import check_env
from muzero.envs.gym import batched as gym
from muzero.envs.gym.batched import GymEnv, make_spec
from muzero.runtime import signals
from tests.envs.scripted_envs import Scripted, assert_same, config, play, register

register()


@pytest.mark.parametrize("settings", [{}, {"max_episode_steps": 7}])
def test_cartpole_equals_gymnasium_step_by_step(settings):
    env = GymEnv(config("CartPole-v1", settings=settings), 2)
    plain = [gymnasium.make("CartPole-v1") for _ in range(2)]
    step, rng = env.reset(11), np.random.default_rng(0)
    episodes, lengths = [0, 0], [0, 0]

    def seed(row):
        sequence = np.random.SeedSequence(11, spawn_key=(row, episodes[row]))
        return int(sequence.generate_state(1)[0])

    for row in range(2):
        np.testing.assert_array_equal(step.frame[row], plain[row].reset(seed=seed(row))[0])
    ends = []
    for _ in range(120):
        actions = rng.integers(2, size=2)
        step = env.step(actions)
        for row in range(2):
            observation, reward, terminated, truncated, _ = plain[row].step(int(actions[row]))
            lengths[row] += 1
            truncated = (
                truncated or lengths[row] == settings.get("max_episode_steps")
            ) and not terminated
            assert (step.reward[row], step.terminated[row], step.truncated[row]) == (
                reward,
                terminated,
                truncated,
            )
            if truncated:
                np.testing.assert_array_equal(step.final_frame[row], observation)
            if terminated or truncated:
                ends.append("truncated" if truncated else "terminated")
                episodes[row] += 1
                lengths[row] = 0
                observation, _ = plain[row].reset(seed=seed(row))
            np.testing.assert_array_equal(step.frame[row], observation)
    assert set(ends) == ({"truncated"} if settings else {"terminated"})
    assert env.spec.max_episode_steps == settings.get("max_episode_steps", 500)
    env.close()


@pytest.mark.parametrize("settings", [{}, {"max_episode_steps": 9}])
def test_cartpole_restores_bit_for_bit(settings):
    env = GymEnv(config("CartPole-v1", settings=settings), 3)
    steps = play(env, env.reset(1), 50, 0)
    saved = json.loads(json.dumps(env.state()))
    expected = play(env, steps[-1], 50, 1)
    other = GymEnv(config("CartPole-v1", settings=settings), 3)
    restored = other.restore(saved)
    np.testing.assert_array_equal(restored.frame, steps[-1].frame)
    assert_same(expected, play(other, restored, 50, 1))
    with pytest.raises(ValueError, match="3 games, this environment has 1"):
        GymEnv(config("CartPole-v1"), 1).restore(saved)


def test_async_and_sync_give_the_same_games():
    sync = GymEnv(config("CartPole-v1", settings={"max_episode_steps": 15}), 2)
    several = GymEnv(
        config("CartPole-v1", settings={"max_episode_steps": 15, "vectorization": "async"}), 2
    )
    try:
        expected, found = play(sync, sync.reset(4), 40, 0), play(several, several.reset(4), 40, 0)
        assert_same(expected, found)
        saved = several.state()
        assert saved == sync.state()
        onwards = play(several, found[-1], 10, 1)
        assert_same(onwards, play(several, several.restore(saved), 10, 1))
    finally:
        several.close()


@pytest.mark.parametrize("method", ["_check_spaces", "step_wait", "close_extras"])
def test_stop_request_lets_async_environments_finish_a_call_and_close(monkeypatch, method):
    original, finished = getattr(AsyncVectorEnv, method), []

    def signalled(envs, **options):
        signal.raise_signal(signal.SIGTERM)
        result = original(envs, **options)
        finished.append(envs)
        return result

    monkeypatch.setattr(AsyncVectorEnv, method, signalled)
    monkeypatch.setattr(signals, "_was_asked", False)
    settings = config("CartPole-v1", settings={"vectorization": "async"})
    with (
        signals.GracefulStop(print),
        pytest.raises(signals.StopRequested),
        signals.interruptible(),
        closing(GymEnv(settings, 1)) as env,
    ):
        env.reset(0)
        env.step(np.array([0]))
    assert [process.exitcode for process in finished[0].processes] == [0]


def test_async_environment_that_dies_at_the_start_ends_the_others(monkeypatch):
    original, processes = AsyncVectorEnv._check_spaces, []

    def with_a_death(envs):
        processes.extend(envs.processes)
        processes[1].kill()
        original(envs)

    monkeypatch.setattr(AsyncVectorEnv, "_check_spaces", with_a_death)
    with pytest.raises((EOFError, OSError)):
        GymEnv(config("CartPole-v1", settings={"vectorization": "async"}), 2)
    assert processes[0].exitcode == -signal.SIGKILL


def test_each_environment_and_episode_has_its_own_seed():
    env = GymEnv(config(length=6), 3)
    first = env.reset(0)
    starts = np.array([step.frame[:, 0] for step in [first, *play(env, first, 24, 0)]])
    assert len(np.unique(starts)) == 3 * 5
    assert not np.isin(env.reset(1).frame[:, 0], starts).any()


def test_nondeterministic_environment_is_reported():
    class Drifting(Scripted):
        total = 0.0

        def observation(self):
            Drifting.total += 1
            return np.array([Drifting.total, 0, 0], np.float32)

    gymnasium.register("Drifting-v0", Drifting)
    env = GymEnv(config("Drifting-v0"), 2)
    play(env, env.reset(0), 4, 0)
    with pytest.raises(
        ValueError,
        match=r"Drifting-v0: a replayed episode reached a different observation.*np_random",
    ):
        env.restore(env.state())
    assert any(
        "same seed and actions gave different games" in line
        for line in check_env(config("Drifting-v0"))
    )


def test_rewards_are_scaled_and_scores_are_not():
    env = GymEnv(config(settings={"reward_scale": 0.1, "return_bounds": [-120, 0]}, reward=-20), 2)
    step = play(env, env.reset(0), 1, 0)[0]
    assert step.reward.tolist() == [-2, -2] and step.score.tolist() == [-20, -20]
    assert env.spec.return_bounds == (-12, 0)


@pytest.mark.parametrize("reward", [1, np.float64(1), np.array([1.0]), np.array(1), True])
def test_rewards_of_any_numeric_type_are_converted(reward):
    env = GymEnv(config(reward=reward), 1)
    assert play(env, env.reset(0), 1, 0)[0].reward.tolist() == [1.0]


@pytest.mark.parametrize("reward", [np.array([1.0, 2.0]), "one", None])
def test_non_numeric_rewards_are_rejected(reward):
    env = GymEnv(config(reward=reward), 1)
    with pytest.raises(ValueError, match=r"Scripted-v0: a reward is .*, it must be one number"):
        play(env, env.reset(0), 1, 0)


def test_non_finite_observations_are_rejected():
    with pytest.raises(ValueError, match="Scripted-v0: an observation holds a value that is not"):
        GymEnv(config(observation=np.full(3, np.nan, np.float32)), 1).reset(0)


@pytest.mark.parametrize(
    ("kwargs", "message"),
    [
        (
            {"space": spaces.Dict(x=spaces.Discrete(2), text=spaces.Text(9))},
            r"observations with \['text'\] of Text\(.*FilterObservation",
        ),
        ({"space": spaces.Discrete(10**9)}, "1000000000 features, more than 100000"),
        ({"space": spaces.Box(0, 1, (2, 2, 2, 2))}, "flat or"),
    ],
)
def test_unsupported_spaces_are_rejected_with_the_reason(kwargs, message):
    with pytest.raises(ValueError, match=message):
        make_spec(config(**kwargs))


@pytest.mark.parametrize(
    ("id", "kwargs", "message"),
    [
        ("CartPol-v1", {}, "Did you mean: `CartPole`"),
        ("no_such_module:Game-v0", {}, "No module named 'no_such_module'"),
        ("CartPole-v1", {"gravitas": 3}, "unexpected keyword argument 'gravitas'"),
    ],
)
def test_unknown_ids_and_arguments_are_reported(id, kwargs, message):
    with pytest.raises(ValueError, match=message):
        make_spec(config(id, **kwargs))


def test_invalid_return_bounds_are_rejected():
    with pytest.raises(ValueError, match=r"env.return_bounds=\[1, 0\] must be \[lowest, highest\]"):
        make_spec(config(settings={"return_bounds": [1, 0]}))


def test_non_finite_rewards_are_rejected():
    env = GymEnv(config(reward=float("nan")), 1)
    env.reset(0)
    with pytest.raises(ValueError, match="Scripted-v0: a reward is not finite"):
        env.step(np.array([0]))


def test_endless_episodes_use_bounded_memory_and_are_not_replayed(monkeypatch):
    monkeypatch.setattr(gym, "_LONGEST_REPLAY", 20)
    env = GymEnv(config(length=10**9), 2)
    play(env, env.reset(0), 20, 0)
    play(env, env.restore(env.state()), 50, 0)
    saved = env.state()
    assert [len(actions) for actions in saved["actions"]] == [21, 21]
    with pytest.raises(ValueError, match="an episode of more than 20 moves would have to be"):
        env.restore(saved)
