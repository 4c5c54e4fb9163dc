"""A warm start keeps all that lies between the environment and the source's network."""

import logging
from dataclasses import fields, replace

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.config.environments import AtariConfig, GymConfig, OpenSpielConfig
from muzero.config.store import load_config, save_config
from muzero.envs.interface import ENV_SETTINGS, saved_interface
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import complete
from tests.train.commands import adapted

OVEN = (
    *("env=gym", "env.id=Oven", f"env.factory={__name__}:Oven", "env.stochastic=false"),
    *("replay.min_size=64", "selfplay.num_games=2", "search.backend=torch", "learner.batch_size=8"),
)
PREPROCESSING = (
    *("env.normalize_observations=true", "env.num_stacked_frames=2", "env.action_repeat=2"),
    "env.previous_action=true",
)
DIFFERS = "may not play as its source does"


class Oven(gymnasium.Env):
    def __init__(self, mean=0.0, top=300.0, pay=1.0, power=2.0, keys=("heat", "load"), size=1):
        self.mean, self.pay, self.size = mean, pay, size
        boxes = {"heat": (100.0, top), "load": (-np.inf, np.inf), "door": (0.0, 1.0)}
        self.observation_space = spaces.Dict([(k, spaces.Box(*boxes[k], (size,))) for k in keys])
        self.action_space = spaces.Box(-power, power, (1,))

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.time = 0
        return self.observe(), {}

    def step(self, action):
        self.time += 1
        return self.observe(), self.pay, self.time == 8, False, {}

    def observe(self):
        noise = self.np_random.random(self.size, np.float32)
        return {"heat": 100 + 99 * noise, "load": self.mean + noise**2, "door": noise}


def start(folder, *settings):
    """Saves a new run as training starts it. Without `init_from`, its weights are perturbed."""
    config = complete(adapted(*settings))
    weights, generator = Builder.of(config).network().state_dict(), torch.Generator()
    for tensor in weights.values():
        if config.init_from is None and tensor.is_floating_point():
            tensor += 0.05 * torch.randn(tensor.shape, generator=generator)
    save_config(config, folder)
    with CheckpointManager(folder / "checkpoints") as manager:
        manager.save(0, {"acting": dict(weights)})
    return config


def play(folder):
    agent, env = muzero.load_agent(folder, num_simulations=0), Oven()
    observations = [env.reset(seed=0)[0], env.observe(), env.observe()]
    return [(move.action.item(), move.value) for move in map(agent.choose, observations)]


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    folder = tmp_path_factory.mktemp("source")
    start(folder, *OVEN, *PREPROCESSING, "algorithm=latent")
    return folder


@pytest.mark.medium
@pytest.mark.parametrize(
    "change",
    [
        "env.kwargs.mean=5.0 env.kwargs.pay=3.0 env.max_episode_steps=3",
        "env.kwargs.top=900.0 env.kwargs.power=4.0 env.kwargs.keys=[load,heat] env.id=Other",
        "replay.max_env_steps=5000 network=mlp_wide",
    ],
)
def test_a_warm_start_plays_as_its_source(source, tmp_path, caplog, change):
    config = start(tmp_path, *OVEN, *change.split(), f"init_from={source}")
    assert play(tmp_path) == play(source) and len(set(play(source))) == 3
    assert config.targets.discount == load_config(source).targets.discount
    assert DIFFERS not in caplog.text and "inherited" not in saved_interface(config.env)


@pytest.mark.medium
def test_action_values_are_warm_started_like_a_latent_model(tmp_path, caplog):
    source, changed = tmp_path / "a", ("env.kwargs.mean=5.0", "env.kwargs.pay=3.0")
    assert start(source, *OVEN, *PREPROCESSING).network.has_action_values
    start(tmp_path / "b", *OVEN, *changed, f"init_from={source}")
    assert play(tmp_path / "b") == play(source) and DIFFERS not in caplog.text
    start(tmp_path / "c", *OVEN, "env.kwargs.size=2", f"init_from={source}")
    assert "critic.values.bias_0" in caplog.text and "critic.values.weight_1" not in caplog.text


def test_explicit_settings_win_and_are_reported(source, tmp_path, caplog):
    given = "env.reward_scale=50.0", "env.normalize_observations=false"
    env = start(tmp_path, *OVEN, *given, f"init_from={source}").env
    assert (env.reward_scale, env.action_repeat) == (50.0, 2)
    assert "normalization" not in saved_interface(env)
    assert "env.reward_scale is 50.0 here and" in caplog.text
    assert "env.normalize_observations is false here and true in the source" in caplog.text
    assert "values are clipped at" in caplog.text


@pytest.mark.parametrize(
    "change", ["env.kwargs.size=2", "env.kwargs.keys=[heat,load,door]", "env.interface=null"]
)
def test_other_observations_get_new_statistics_and_a_warning(source, tmp_path, caplog, change):
    settings = *OVEN, *PREPROCESSING, "env.kwargs.mean=5.0", change
    warm = saved_interface(start(tmp_path, *settings, f"init_from={source}").env)
    cold = saved_interface(complete(compose(settings)).env)
    assert warm["normalization"] == cold["normalization"] and warm["spec"] == cold["spec"]
    assert "its normalization (env.interface) differs" in caplog.text


def test_a_board_game_takes_the_encoding_and_the_supports(tmp_path, caplog):
    game, source = ("env=go", "env.parameters.board_size=5", "network=mlp"), tmp_path / "a"
    start(source, *game, "env.encoding=features", "network.value_support_size=9")
    with caplog.at_level(logging.INFO):
        config = start(tmp_path / "b", *game, f"init_from={source}")
    assert (config.env.encoding, config.network.value_support_size) == ("features", 9)
    assert "not loaded" not in caplog.text and DIFFERS not in caplog.text


def test_a_recipe_keeps_its_own_settings(source, tmp_path, caplog):
    recipe = "experiment=half_cheetah"
    env = start(tmp_path, recipe, *OVEN[1:], "network=mlp_wide", f"init_from={source}").env
    assert (env.reward_scale, env.num_stacked_frames) == (compose([recipe]).env.reward_scale, 2)
    assert f"env.reward_scale is {env.reward_scale} here and" in caplog.text


def test_a_source_without_an_interface_passes_on_its_preprocessing(tmp_path):
    old = start(tmp_path / "a", *OVEN, "env.compatibility=[scales_by_dtype]")
    (tmp_path / "a" / "config.yaml").unlink()
    save_config(replace(old, env=replace(old.env, interface=None)), tmp_path / "a")
    start(tmp_path / "b", *OVEN, "env.kwargs.pay=3.0", f"init_from={tmp_path / 'a'}")
    assert play(tmp_path / "b") == play(tmp_path / "a")


def test_an_edited_reward_scale_is_rejected_on_loading(source, tmp_path):
    config = load_config(source)
    save_config(replace(config, env=replace(config.env, reward_scale=7.0)), tmp_path)
    (tmp_path / "checkpoints").symlink_to(source / "checkpoints")
    with pytest.raises(ValueError, match=r"env.reward_scale was .* and is now 7.0"):
        muzero.load_agent(tmp_path)


def test_every_environment_setting_is_in_the_interface_or_known_not_to_be():
    task = {"kind", "name", "game", "parameters", "id", "factory", "kwargs", "num_players"}
    task |= {"turn_order", "return_bounds", "stochastic", "repeat_action_probability", "noop_max"}
    task |= {"max_episode_steps", "max_frames", "library", "seats"}
    training = {"staggered", "ownership", "afterstates", "info_keys", "episodic_life"}
    training |= {"vectorization", "max_restarts", "interface"}
    kinds = GymConfig, OpenSpielConfig, AtariConfig
    assert {each.name for kind in kinds for each in fields(kind)} == {
        *ENV_SETTINGS,
        *task,
        *training,
    }
