"""The random-policy probe plays whole episodes, keeps to its budget and reports its findings."""

import re

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.cli.check_env import main as check_command
from muzero.config.compose import compose
from muzero.train.resolve.order import complete
from tests.train.commands import adapted


class Harvest(gymnasium.Env):
    """Pays `reward` on its last day, and counts the steps of all its instances."""

    observation_space, action_space = spaces.Box(0, 1, (1,)), spaces.Discrete(2)
    num_steps = 0

    def __init__(self, days, reward):
        self.days, self.reward = days, reward

    def reset(self, *, seed=None, options=None):
        self.day = 0
        return np.zeros(1, np.float32), {}

    def step(self, action):
        Harvest.num_steps += 1
        self.day += 1
        over = self.day == self.days
        return np.array([self.day / self.days], np.float32), self.reward * over, over, False, {}


def completed(days, limit, *settings, reward=2_000.0):
    gymnasium.registry.pop("Harvest-v0", None)
    kwargs = {"days": days, "reward": reward}
    gymnasium.register("Harvest-v0", Harvest, max_episode_steps=limit, kwargs=kwargs)
    Harvest.num_steps = 0
    return complete(compose(["env=gym", "env.id=Harvest-v0", "replay.min_size=32", *settings]))


@pytest.mark.parametrize(("days", "limit"), [(365, 365), (365, None), (3_000, 3_000), (90, 10**6)])
def test_final_reward_of_a_long_episode_sets_the_scale(days, limit):
    env = completed(days, limit).env
    assert (env.action_repeat, env.reward_scale) == (1, 1 / 2_000)


@pytest.mark.parametrize(("days", "limit"), [(365, 365), (60, None), (63, None)])
def test_fixed_horizon_is_no_reason_to_repeat_actions(days, limit, monkeypatch):
    """Even if the first probe sees no episode end, the control sees as many as any repeat."""
    monkeypatch.setattr("muzero.envs.task.random_play.RandomPlay.found_nothing", True)
    assert completed(days, limit, reward=0.0).env.action_repeat == 1


@pytest.mark.parametrize(
    ("days", "limit", "budget"), [(365, 365, 5_000), (10**6, 100, 20_000), (10**6, None, 20_000)]
)
def test_probe_uses_a_tenth_of_the_budget_at_most_and_logs_it(days, limit, budget, caplog):
    caplog.set_level("INFO")
    env = completed(days, limit, f"replay.max_env_steps={budget}").env
    logged = int(re.search(r"probe used up to ([\d,]+)", caplog.text)[1].replace(",", ""))
    assert Harvest.num_steps <= logged <= budget // 10
    assert env.reward_scale == (1 / 2_000 if days == 365 else 1.0)


def test_episode_that_the_budget_cannot_cover_is_reported(caplog):
    completed(365, 365, "replay.max_env_steps=2000")
    assert Harvest.num_steps <= 200
    assert "no episode ended within" in caplog.text and "env.return_bounds" in caplog.text


class HiddenParity(Harvest):
    """The legal action alternates; the observation shows that only if `shows` is set."""

    def __init__(self, shows):
        super().__init__(6, 1.0)
        self.shows = shows

    def step(self, action):
        observation, *rest = super().step(action)
        return observation * self.shows, *rest

    def action_masks(self):
        return np.arange(2) == self.day % 2


@pytest.mark.parametrize("shows", [False, True])
def test_equal_observations_with_different_legal_actions_are_reported(shows, caplog):
    gymnasium.registry.pop("HiddenParity-v0", None)
    gymnasium.register("HiddenParity-v0", HiddenParity, kwargs={"shows": shows})
    complete(compose(["env=gym", "env.id=HiddenParity-v0", "replay.min_size=32"]))
    assert ("observations omit part of the state" in caplog.text) != shows


@pytest.mark.medium
@pytest.mark.parametrize(("game", "omits"), [("quoridor", True), ("tic_tac_toe", False)])
def test_quoridor_is_reported_by_training_and_by_the_checker(game, omits, caplog, capsys):
    settings = ["env=open_spiel", f"env.game={game}"]
    if omits:
        settings.append("env.parameters.board_size=4")
    complete(compose([*settings, "replay.min_size=128"]))
    assert ("observations omit part of the state" in caplog.text) == omits
    check_command(settings)
    printed = capsys.readouterr().out
    assert ("had different legal actions" in printed) == omits
    assert ("no problem found" in printed) != omits


@pytest.mark.medium
@pytest.mark.parametrize(
    ("settings", "depth"),
    [([], 1), (["search.dynamics=rules"], None), (["search.max_depth=3"], 3)],
)
def test_a_model_of_a_game_that_omits_state_is_searched_one_move_deep(settings, depth):
    game = "env=open_spiel", "env.game=quoridor", "+env.parameters.board_size=4"
    assert adapted(*game, *settings).search.max_depth == depth
