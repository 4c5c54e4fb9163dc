"""The model that a new run chooses, and recipes with other environments than their own."""

import gymnasium as gym
import numpy as np
import pytest

import muzero
from muzero.config.compose import Composer, compose
from muzero.config.store import choices, load_config
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import adapt, complete

SMOKE = ("debug=smoke", "runtime.overlap=false", "learner.num_steps=2", "evaluation.games=0")


class Coin(gym.Env):
    """Shows a random one of two images."""

    observation_space = gym.spaces.Box(0, 255, (20, 20, 3), np.uint8)
    action_space = gym.spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.steps = 0
        return np.zeros((20, 20, 3), np.uint8), {}

    def step(self, action):
        self.steps += 1
        side = int(self.np_random.integers(2))
        image = np.full((20, 20, 3), 255 * side, np.uint8)
        return image, float(side == action), self.steps == 5, False, {}


COIN = ("env.id=Coin", f"env.factory={__name__}:Coin")


def test_detected_chance_does_not_cost_an_image_its_convolutions(caplog):
    with caplog.at_level("INFO"):
        config = complete(compose(COIN))
    assert (config.network.encoder, config.network.num_chance_codes) == ("conv", 0)
    assert "chance outcomes are not learned" in caplog.text


def test_requested_chance_codes_flatten_an_image_with_a_warning(caplog):
    config = complete(compose([*COIN, "env.stochastic=true"]))
    assert (config.network.encoder, config.network.num_chance_codes) == ("flat", 32)
    assert "are flattened" in caplog.text


def test_explicit_transition_wins_over_detected_chance_and_a_presets_codes():
    config = complete(compose([*COIN, "network.encoder=flat", "network.transition=latent"]))
    assert (config.env.stochastic, config.network.num_chance_codes) == (False, 0)
    assert Builder.of(compose(["env=2048", "network.transition=latent"])).num_chance_outcomes == 0


def test_new_run_warns_about_inherited_scales(caplog):
    overrides = ["experiment=pendulum", "env.id=MountainCarContinuous-v0"]
    adapt(Composer(overrides))
    assert "env.reward_scale=0.02" in caplog.text


def test_help_lists_only_the_main_network_presets():
    assert " mlp, resnet, resnet_atari, board, counts, grid, table, sprites, custom\n" in choices()


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings", [("experiment=pong",), ("experiment=2048", "network.transition=codes")]
)
def test_recipe_trains_a_gymnasium_environment(settings, tmp_path):
    muzero.train(*settings, *SMOKE, f"run_dir={tmp_path}/run", env=Coin)
    assert load_config(tmp_path / "run").env.reward_scale is not None


def test_choices_are_logged_in_order_with_their_reasons(caplog):
    settings = ["env.id=CartPole-v1", "network.memory=gru", "env.num_stacked_frames=2"]
    with caplog.at_level("INFO"):
        complete(compose([*settings, "replay.min_size=100"]))
    logged = [
        "env.previous_action=true: only a memory reads actions",
        "targets.discount=0.99: episodes last up to 500 moves",
        "random moves gave rewards of up to 1 ",
    ]
    assert sorted(logged, key=caplog.text.index) == logged
