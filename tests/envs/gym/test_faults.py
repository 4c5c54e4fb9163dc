"""Values that are not finite, missing masks, tasks that are too large, and sparse metadata."""

import warnings
from dataclasses import replace

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.compose import compose
from muzero.config.environments import OpenSpielConfig
from muzero.envs.gym.adapter import make_row
from muzero.envs.gym.agent_spaces import AgentSpaces
from muzero.envs.gym.batched import GymEnv
from muzero.envs.gym.pettingzoo_rewards import NotZeroSum, is_zero_sum
from muzero.envs.registry import describe_env, make_env
from muzero.envs.task.games import MOST_VALUES, play_games
from muzero.envs.task.probe import Probe
from tests.envs.scripted_envs import Scripted, TwoPlayers, config, made, play
from tests.own_games.games import id_of


def spoiled(what, value, num_players=1, **settings):
    """Returns an environment whose step 3 returns `value` once. Its observation is one array."""
    faults = [value]

    class Spoiled(TwoPlayers):
        def __init__(self):
            super().__init__(pattern=tuple(range(num_players)))
            self.array = np.zeros(3, np.float32)

        def observation(self):
            self.array[:] = self.count
            return self.array

        def step(self, action):
            observation, reward, *ends, info = super().step(action)
            results = {"observation": self.count, "reward": reward, "extra": 0.0}
            if self.count == 3 and faults:
                results[what] = faults.pop()
            observation[0] = results["observation"]
            return observation, results["reward"], *ends, info | {"extra": results["extra"]}

    return made(Spoiled, num_players=num_players, turn_order="repeated", **settings)


@pytest.mark.parametrize("num_players", [1, 2])
@pytest.mark.parametrize("value", [np.nan, np.inf, -np.inf])
@pytest.mark.parametrize("what", ["reward", "observation", "extra"])
def test_value_that_is_not_finite_truncates_the_episode_if_tolerated(what, value, num_players):
    env = GymEnv(spoiled(what, value, num_players, max_restarts=1, info_keys=["extra"]), 1)
    steps = play(env, env.reset(0), 9, 0)
    assert [step.truncated[0] for step in steps] == [False, False, True] + [False] * 6
    assert steps[2].final_frame[0, :3].tolist() == [2, 2, 2] and steps[2].reward[0] == 0
    assert steps[-1].terminated[0]

    env = GymEnv(spoiled(what, value, num_players, info_keys=["extra"]), 1)
    with pytest.raises(ValueError, match="finite"):
        play(env, env.reset(0), 3, 0)


def test_seed_whose_start_is_not_finite_is_replaced():
    class Unlucky(Scripted):
        def reset(self, *, seed=None, options=None):
            return np.full(3, np.nan if seed == 7 else seed, np.float32), {}

    assert make_row(made(Unlucky, max_restarts=2)).reset(seed=7)[0].tolist() == [8, 8, 8]
    with pytest.raises(ValueError, match=r"observation\[0\] is NaN.*env.max_restarts=11"):
        make_row(made(Unlucky, max_restarts=1)).reset(seed=7)


def test_nan_reward_does_not_make_a_pettingzoo_game_general_sum():
    with pytest.raises(ValueError, match="not finite") as raised:
        is_zero_sum((np.nan, 0.0))
    assert not isinstance(raised.value, NotZeroSum)


def test_mask_that_a_seat_loses_is_an_error():
    class Game:
        possible_agents = ("ann", "ben")
        observation_space = action_space = staticmethod(lambda agent: spaces.Discrete(2))

    seats, features, legal = AgentSpaces(config(), Game()), np.zeros(2), np.zeros(2, bool)
    seats.read(0, 0, {"action_mask": [1, 0]}, features, legal)
    seats.read(1, 0, {}, features, legal)
    with pytest.raises(ValueError, match="given earlier, but none now for ann"):
        seats.read(0, 0, {}, features, legal)


def sized(shape, num_actions, num_players):
    class Sized(gymnasium.Env):
        observation_space = spaces.Box(0, 255, shape, np.uint8)
        action_space = spaces.Discrete(num_actions)
        num_moves = 0

        def reset(self, *, seed=None, options=None):
            return np.zeros(shape, np.uint8), {"to_play": 0}

        def step(self, action):
            self.num_moves += 1
            return self.reset()[0], 0.0, False, False, {"to_play": self.num_moves % num_players}

    return made(Sized, turn_order="repeated")


@pytest.mark.parametrize(
    ("shape", "num_actions", "num_players", "message"),
    [
        ((1080, 1920, 3), 2, 1, "6,220,800 values, but the limit is 2,097,152;"),
        ((400, 400), 2, 2, "320,000 values, but the limit is 262,144 for two players"),
        ((200, 200), 40_000, 2, "the limit for their product is 536,870,912"),
    ],
)
def test_task_that_is_too_large_is_rejected(shape, num_actions, num_players, message):
    with pytest.raises(ValueError, match=message):
        describe_env(sized(shape, num_actions, num_players))


def test_open_spiel_board_that_is_too_large_is_rejected():
    with pytest.raises(ValueError, match="but the limit is 262,144"):
        describe_env(OpenSpielConfig(game="hex(board_size=200)", name="hex"))


def test_ordinary_image_is_accepted():
    assert make_env(describe_env(sized((480, 640, 3), 18, 1)), 1).spec.frame_shape == (3, 480, 640)


def test_random_games_of_large_frames_have_bounded_memory():
    games = play_games(make_env(describe_env(sized((210, 160, 3), 6, 2)), 1))
    assert MOST_VALUES / 2 < games.frames.size <= 2 * MOST_VALUES


def test_metadata_without_render_modes_causes_no_warning():
    class Declared(Scripted):
        metadata = {"muzero": {"has_chance": False}}  # noqa: RUF012

    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        GymEnv(made(Declared), 2)
    assert not caught


@pytest.mark.medium
def test_board_with_too_many_squares_is_rejected(monkeypatch):
    monkeypatch.setattr("muzero.layouts.board.detection.MAX_SQUARES", 8)
    run = compose(["env=gym", f"env.id={id_of('Isolation')}", "targets.discount=1.0"])
    run.env = describe_env(run.env)
    with pytest.raises(ValueError, match="squares, but the limit is 8;"):
        Probe().describe(run, "any")


@pytest.mark.medium
def test_picture_of_a_board_is_named_as_the_cause_of_the_fallback(monkeypatch):
    monkeypatch.setattr("muzero.envs.task.games.NUM_MOVES", 200)
    run = compose(["env=gym", f"env.id={sized((40, 40, 3), 25, 2).id}", "replay.min_size=32"])
    run.env = describe_env(replace(run.env, max_episode_steps=10))
    assert "its 40x40 array is an image" in Probe().describe(run, "any").evidence["layout"]


def test_open_spiel_return_that_is_not_finite_is_an_error(monkeypatch):
    monkeypatch.setattr("muzero.envs.open_spiel.batched.returns_of", lambda state: [np.nan] * 2)
    env = make_env(OpenSpielConfig(game="tic_tac_toe", name="own"), 1)
    with pytest.raises(ValueError, match="own: a reward is not finite"):
        play(env, env.reset(0), 9, 0)
