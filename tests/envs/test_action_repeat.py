"""`env.action_repeat`: one agent step is several environment steps."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero
from muzero.config.environments import GymConfig
from muzero.envs.gym.batched import GymEnv, make_spec
from muzero.envs.rendering import make_stage


class Counter(gymnasium.Env):
    """Rewards each step with its number and ends at step 10. Action 1 is illegal from step 5."""

    observation_space = spaces.Box(0, 10, (1,), np.float32)
    action_space = spaces.Discrete(2, start=3)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.steps = 0
        return self._seen(), {}

    def step(self, action):
        assert action == 3 or self.steps < 5, "an illegal action"
        self.steps += 1
        return self._seen(), float(self.steps), self.steps == 10, False, {}

    def action_masks(self):
        return np.array([True, self.steps < 5])

    def _seen(self):
        return np.array([self.steps], np.float32)


@pytest.fixture(autouse=True)
def registered():
    gymnasium.register("Counter-v0", Counter, max_episode_steps=50)
    gymnasium.register("TwoChoices-v0", TwoChoices, max_episode_steps=8)
    yield
    del gymnasium.registry["Counter-v0"], gymnasium.registry["TwoChoices-v0"]


def config(**settings):
    return GymConfig(name="counter", id="Counter-v0", **settings)


def test_rewards_are_summed_until_the_episode_ends():
    env = GymEnv(config(action_repeat=4), 1)
    env.reset(0)
    steps = [env.step(np.array([0])) for _ in range(3)]
    assert [float(step.score[0]) for step in steps] == [1 + 2 + 3 + 4, 5 + 6 + 7 + 8, 9 + 10]
    assert [bool(step.terminated[0]) for step in steps] == [False, False, True]


def test_an_action_is_not_repeated_once_it_is_illegal():
    env = GymEnv(config(action_repeat=4), 1)
    env.reset(0)
    env.step(np.array([1]))
    step = env.step(np.array([1]))
    assert float(step.score[0]) == 5
    assert step.legal.tolist() == [[True, False]]


def test_time_limit_counts_agent_steps():
    assert make_spec(config()).max_episode_steps == 50
    assert make_spec(config(action_repeat=4)).max_episode_steps == 13


def test_time_limit_of_make_env_counts_agent_steps():
    env = muzero.make_env("Counter-v0", "env.action_repeat=4", "env.max_episode_steps=2")
    env.reset(seed=0)
    steps = [env.step(3) for _ in range(2)]
    assert [(step[1], step[3]) for step in steps] == [(1 + 2 + 3 + 4, False), (5 + 6 + 7 + 8, True)]


def test_higher_time_limit_does_not_extend_episodes():
    env = muzero.make_env("TwoChoices-v0", "env.max_episode_steps=100")  # its own limit is 8
    env.reset(seed=0)
    assert [env.step([0, 0])[3] for _ in range(8)] == [False] * 7 + [True]


def test_an_action_is_not_repeated_for_the_other_player():
    with pytest.raises(ValueError, match=r"env\.action_repeat=4 with env\.num_players=2"):
        make_spec(config(action_repeat=4, num_players=2))


class TwoChoices(Counter):
    """Has a mask for each choice, of different lengths."""

    action_space = spaces.MultiDiscrete([3, 2])

    def step(self, action):
        return super().step(3)

    def action_masks(self):
        return [True, False, True], [True, False]


def test_per_choice_masks_work_with_action_repeat():
    settings = GymConfig(name="two", id="TwoChoices-v0", action_repeat=4)
    legal = GymEnv(settings, 1).reset(0).legal
    assert legal.tolist() == [[True, False, False, False, True, False]]


def test_rendered_episode_continues_when_masks_prevent_repeats():
    settings = GymConfig(name="two", id="TwoChoices-v0", action_repeat=4)
    stage = make_stage(settings, make_spec(settings))
    stage.reset(0)
    assert [stage.step(0).is_over for _ in range(8)] == [False] * 7 + [True]
