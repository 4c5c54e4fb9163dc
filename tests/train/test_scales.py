"""The discount, reward scale and supports that a new run derives from random play."""

import re

import gymnasium
import pytest
import torch
from gymnasium import spaces

from muzero.config.compose import compose
from muzero.config.discount import fit_discount
from muzero.config.environments import GymConfig
from muzero.envs.registry import make_env
from muzero.envs.task import allowance
from muzero.envs.task.probe import Probe
from muzero.envs.task.random_play import play_randomly
from muzero.network import Support
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve import scales
from muzero.train.resolve.command import with_values
from muzero.train.resolve.order import complete
from tests.config.messages import problems
from tests.envs.scripted_envs import config, register

register()


def fit_scales(config):
    """Returns the config after the rules for chance and scales, and their choices as text."""
    task = Probe().describe(config)
    text = ""
    for rule in (scales.choose_chance, scales.choose_scales):
        settings, reason, *_ = rule(config, task)
        config = with_values(config, settings)
        text = " ".join(
            [
                reason,
                *(f"{k}={x if type(x) is str else format(x, 'g')}" for k, x in settings.items()),
                text,
            ]
        )
    return config, text


def fitted(reward, *overrides, length=6):
    composed = compose(["env=gym", "env.id=Scripted-v0", "targets.discount=0.5", *overrides])
    assert isinstance(composed.env, GymConfig)
    composed.env.kwargs = {"reward": reward, "length": length}
    return fit_scales(composed)


def test_random_play_measures_rewards_and_discounted_returns():
    played = play_randomly(config(reward=-3.0, length=4), discount=0.5)
    assert (played.largest_reward, played.mean_reward, played.longest) == (3.0, 3.0, 4)
    assert played.largest_return == pytest.approx(3.0 * (1 + 0.5 + 0.25 + 0.125))


def test_return_changes_sign_with_the_player_to_move():
    # The last move, three moves after the start, earns 1 for the starting player's opponent.
    played = play_randomly(config("TwoPlayers-v0", settings={"num_players": 2}, length=2), 1.0)
    assert played.largest_return == 1.0
    again = config("TwoPlayers-v0", settings={"num_players": 2}, pattern=(0, 0), length=3)
    assert play_randomly(again, 1.0).largest_return == 1.0


@pytest.mark.parametrize("reward", [1e-6, 0.001, 1.0, 4_000.0])
def test_returns_are_about_one_whatever_the_rewards(reward):
    run, reason = fitted(reward)
    largest_return = reward * 2  # at most
    assert 0.9 <= run.env.reward_scale * largest_return <= 1.15
    assert reason is not None and f"env.reward_scale={run.env.reward_scale:g}" in reason
    network = run.network
    support = Support(
        network.value_support_max, network.value_support_size, network.support_transform
    )
    # The support covers ten times the random return, and resolves a fifth of it.
    assert support.largest >= 10 * run.env.reward_scale * reward
    assert support.from_atoms(torch.tensor(1.0)) <= 0.2


def test_known_bounds_keep_the_support_small():
    wide, _ = fitted(1.0)
    narrow, _ = fitted(1.0, "env.return_bounds=[0,2]")
    assert narrow.network.value_support_size < wide.network.value_support_size
    assert narrow.network.support_transform is False


def test_explicit_settings_are_kept():
    run, reason = fitted(5.0, "env.reward_scale=0.2", "search.min_value_range=0.05")
    assert run.env.reward_scale == 0.2
    assert re.findall(r"\S+=", reason) == ["env.stochastic="]
    run, _ = fitted(5.0, "network.value_support_max=3", "network.value_support_size=7")
    assert (run.network.value_support_max, run.network.value_support_size) == (3, 7)


def test_rewards_stay_unscaled_if_random_play_finds_none():
    run, reason = fitted(0.0)
    assert run.env.reward_scale == 1.0
    assert "rewards of up to 0 " in reason


def test_probe_creates_no_more_environments_than_the_run(monkeypatch):
    made = []
    monkeypatch.setattr(
        "muzero.envs.task.random_play.make_env",
        lambda env, rows: made.append(rows) or make_env(env, rows),
    )
    _, reason = fitted(1.0, "selfplay.num_games=3", "replay.min_size=30", "learner.batch_size=8")
    assert made == [3]
    assert reason is not None and reason.startswith("120 random moves")


@pytest.mark.parametrize(
    ("longest", "discount"), [(1, 0.9), (50, 0.96), (100, 0.98), (500, 0.99), (None, 0.99)]
)
def test_effective_horizon_is_half_the_longest_episode(longest, discount):
    open_config = compose(["env=gym", "env.id=Scripted-v0"])
    assert fit_discount(open_config, longest).targets.discount == discount
    set_config = compose(["env=gym", "env.id=Scripted-v0", "targets.discount=0.5"])
    assert fit_discount(set_config, longest).targets.discount == 0.5


def test_builder_chooses_a_missing_discount():
    open_config = compose(["env=gym", "env.id=CartPole-v1"])
    assert open_config.targets.discount is None
    assert Builder.of(open_config).config.targets.gamma == 0.99
    with pytest.raises(ValueError, match=r"targets\.discount=null"):
        _ = open_config.targets.gamma


@pytest.mark.parametrize("reward", [0.001, 1.0, 300.0])
def test_known_bounds_always_fit(reward):
    """`check` rejects supports that do not cover the bounds, whatever random play earns."""
    run, _ = fitted(reward, f"env.return_bounds=[0,{500 * reward}]")
    network = run.network
    support = Support(
        network.value_support_max, network.value_support_size, network.support_transform
    )
    assert support.largest >= 500 * reward * run.env.reward_scale


@pytest.mark.parametrize(
    ("reward", "length", "smallest"), [(1.0, 2, 0.13), (1.0, 100, 0.02), (1.0, 1, 0.2)]
)
def test_min_value_range_follows_the_reward_size(reward, length, smallest):
    run, reason = fitted(reward, "targets.discount=1", length=length)
    assert run.search.min_value_range == pytest.approx(smallest, rel=0.1)
    assert reason is not None and f"search.min_value_range={run.search.min_value_range:g}" in reason
    run, _ = fitted(reward, "search.min_value_range=0.05", length=length)
    assert run.search.min_value_range == 0.05


@pytest.mark.slow
def test_actions_are_repeated_if_single_actions_find_nothing():
    """Acrobot needs sustained pushes and MountainCar longer ones; CartPole ends without them."""
    for name, expected in (("Acrobot-v1", 4), ("MountainCar-v0", 32), ("CartPole-v1", 1)):
        times, reason = Probe().action_repeat(compose(["env=gym", f"env.id={name}"]))
        assert times == expected
        assert ("not needed" in reason) == (expected == 1)
    set_config = compose(["env=gym", "env.id=Acrobot-v1", "env.action_repeat=3"])
    assert complete(set_config).env.action_repeat == 3


def test_repeat_search_is_announced_and_has_a_control_of_equal_length(caplog, monkeypatch):
    """With a slow simulator, a silent search would look like a hung run."""
    caplog.set_level("INFO")
    played = []

    def play(env, discount, **options):
        result = play_randomly(env, discount, **options)
        if caplog.messages:
            played.append((env.action_repeat, result.num_steps * env.action_repeat))
        return result

    monkeypatch.setattr(allowance, "play_randomly", play)
    composed = compose(["env=gym", "env.id=Scripted-v0", "replay.min_size=32"])
    composed.env.kwargs = {"reward": 0.0, "length": 1_000_000}
    assert Probe().action_repeat(composed)[0] == 1
    assert played == [(repeat, 1_024) for repeat in (1, 2, 4, 8, 16, 32)]
    assert "6,144 steps (env.action_repeat=1 skips this)" in caplog.messages[0]


@pytest.mark.parametrize(
    ("is_slippery", "settings", "number"),
    [
        (True, [], 32),
        (False, [], 0),
        (True, ["env.stochastic=false"], 0),
        (False, ["env.stochastic=true"], 32),
        (True, ["network.transition=codes", "network.num_chance_codes=8"], 8),
        (True, ["selfplay.reuse_subtree=true"], 0),  # incompatible with chance codes
        (True, ["env.reward_scale=1", "search.min_value_range=0.1"], 32),
    ],
)
def test_chance_codes_are_enabled_for_stochastic_transitions(is_slippery, settings, number):
    config = compose(["env=gym", "env.id=FrozenLake-v1", *settings])
    config.env.kwargs = {"is_slippery": is_slippery}
    run, reason = fit_scales(fit_discount(config, 100))
    assert run.network.num_chance_codes == number
    assert run.env.stochastic is (number > 0)
    assert (run.network.transition == "codes") == (number > 0)
    obstacle = "not learned, since network.transition is 'codes', and selfplay.reuse"
    assert (obstacle in reason) == ("selfplay.reuse_subtree=true" in settings)
    assert problems(run) == []
    # Expectations over chance outcomes are learned without the transform.
    assert run.network.support_transform is not True or number == 0


class Lamp(gymnasium.Env):
    """One-step episodes: press the button of the lamp that is lit."""

    observation_space, action_space = spaces.Discrete(4), spaces.Discrete(4)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.lit = int(self.np_random.integers(4))
        return self.lit, {}

    def step(self, action):
        return self.lit, float(action == self.lit), True, False, {}


def test_random_start_state_is_not_counted_as_chance():
    gymnasium.register("RandomLamp-v0", Lamp)
    run, _ = fit_scales(compose(["env=gym", "env.id=RandomLamp-v0", "targets.discount=0.9"]))
    assert run.env.stochastic is False
