"""A saved `env.interface` preserves the network's inputs and outputs, or reports the change."""

from dataclasses import replace

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces
from omegaconf import OmegaConf

from muzero.config.environments import OpenSpielConfig
from muzero.envs.gym.adapter import make_row
from muzero.envs.gym.batched import GymEnv
from muzero.envs.interface import saved_interface, with_interface
from muzero.envs.registry import describe_env, make_spec
from tests.envs.scripted_envs import Scripted, config, made, register

register()
Box, Discrete = spaces.Box, spaces.Discrete


def ordered(**parts):
    return spaces.Dict(list(parts.items()))


def changed(before, after, **settings):
    """Returns the config of a run started with the arguments `before` that now gets `after`."""
    return replace(describe_env(config(settings=settings, **before)), kwargs=after)


LEVEL, CLOCK = Box(0, 100, (1,)), Box(0, 1, (1,))
READING = {"level": np.float32([50]), "clock": np.float32([0.25]), "noise": np.float32([1])}


@pytest.mark.parametrize("vectorization", ["sync", pytest.param("async", marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("space", "warning"),
    [
        (ordered(level=LEVEL, clock=CLOCK), None),
        (ordered(clock=CLOCK, level=LEVEL), None),
        (ordered(level=Box(0, 100, (1,), np.float64), clock=CLOCK), None),
        (
            ordered(level=Box(0, 250, (1,)), clock=CLOCK),
            "observation['level'] had the bounds 0 to 100 and now has 0 to 250",
        ),
        (ordered(noise=CLOCK, level=LEVEL, clock=CLOCK), "observation['noise'] is new"),
    ],
)
def test_observations_are_read_as_in_training(space, warning, vectorization):
    before = {"space": ordered(level=LEVEL, clock=CLOCK)}
    after = {"space": space, "observation": READING}
    env = GymEnv(changed(before, after, vectorization=vectorization), 1)
    assert env.reset(0).frame.tolist() == [[0.5, 0.25]]
    env.close()
    assert [warning in text for text in env.spec.warnings] == [True] * (warning is not None)


def test_run_without_a_description_follows_the_environment():
    old = config(space=ordered(clock=CLOCK, level=Box(0, 200, (1,))), observation=READING)
    assert GymEnv(old, 1).reset(0).frame.tolist() == [[0.25, 0.25]]


@pytest.mark.parametrize(
    ("name", "before", "after", "message"),
    [
        ("space", ordered(a=LEVEL), ordered(b=LEVEL), "observation['a'] is missing"),
        ("space", Box(0, 1, (2, 3)), Box(0, 1, (3, 2)), "shape [2, 3] and now has [3, 2]"),
        ("space", Box(0, 255, (2,), np.uint8), Box(0, 1, (2,)), "dtype uint8 and now has float32"),
        ("space", Discrete(3), Discrete(3, start=1), "start=0 and now has start=1"),
        ("space", Discrete(3), Box(0, 1, (3,)), "was a Discrete and is now a Box"),
        ("space", spaces.Tuple([LEVEL]), spaces.Tuple([LEVEL] * 2), "had 1 parts and now has 2"),
        ("actions", Discrete(3), Discrete(4), "action had n=3 and now has n=4"),
        ("actions", spaces.MultiDiscrete([3, 4]), spaces.MultiDiscrete([4, 3]), "nvec=[4, 3]"),
        ("actions", Box(-2, 2, (1,)), Box(-1, 1, (1,)), "bounds -2 to 2 and now has -1 to 1"),
    ],
)
def test_incompatible_change_is_named(name, before, after, message):
    with pytest.raises(ValueError, match="the environment has changed") as caught:
        make_spec(changed({name: before}, {name: after}))
    assert message in str(caught.value)


def test_actions_keep_their_saved_bounds_and_key_order():
    before = ordered(push=Box(-2, 2, (1,)), turn=Box(0, 1, (1,)))
    after = ordered(turn=Box(0, 1, (1,)), push=Box(-9, 9, (1,)))
    row = make_row(changed({"actions": before}, {"actions": after}))
    assert row.actions.to_env([1.0, -1.0]) == {"push": [2.0], "turn": [0.0]}
    assert "action['push'] had the bounds -2 to 2" in row.warnings[0]


def test_positional_mask_of_reordered_actions_is_rejected():
    before, after = ordered(a=Discrete(2), b=Discrete(3)), ordered(b=Discrete(3), a=Discrete(2))
    actions = make_row(changed({"actions": before}, {"actions": after})).actions
    legal = actions.legal({"b": [0, 0, 1], "a": [1, 0]}, "mask")
    assert [actions.to_env(action) for action in np.flatnonzero(legal)] == [{"a": 0, "b": 2}]
    with pytest.raises(ValueError, match="another order"):
        actions.legal(np.ones(5), "mask")


def test_saved_channel_layout_wins_over_detection():
    run = describe_env(config(space=Box(0, 1, (5, 5, 7), np.bool_)))
    spec = make_spec(replace(run, compatibility=["few_channels"]))
    assert (spec.frame_shape, spec.frame_dtype) == ((7, 5, 5), np.uint8)


def test_changed_action_meanings_and_time_limit_are_named():
    class Named(Scripted):
        meanings = ("left", "stay", "right")

        def get_action_meanings(self):
            return self.meanings

    run = describe_env(made(Named))
    gymnasium.registry[run.id].max_episode_steps = 9
    assert "time limit was None and is now 9" in make_spec(run).warnings[0]
    Named.meanings = Named.meanings[::-1]
    with pytest.raises(ValueError, match=r"now mean \['right', 'stay', 'left'\]"):
        make_spec(run)


def test_description_is_small_plain_text_without_interpolation():
    space = ordered(**{"${oc.env:HOME}": Box(0, 255, (84, 84, 3), np.uint8)})
    run = describe_env(config(space=space))
    assert len(run.interface) < 1_000
    stored = OmegaConf.create(OmegaConf.to_yaml({"interface": run.interface})).interface
    assert make_spec(replace(run, interface=stored)).warnings == ()


@pytest.mark.parametrize("text", ["{", "[1]", '{"spec": 3}'])
def test_damaged_description_is_named(text):
    with pytest.raises(ValueError, match=r"env\.interface .* is damaged"):
        make_spec(config(settings={"interface": text}))


def test_open_spiel_game_keeps_its_return_bounds_and_names_a_new_board():
    run = describe_env(OpenSpielConfig(name="hex", game="hex", parameters={"board_size": 3}))
    with pytest.raises(ValueError, match="num_actions was 9 and is now 16"):
        make_spec(replace(run, parameters={"board_size": 4}))
    saved = saved_interface(run)["spec"] | {"return_bounds": [-2.0, 2.0]}
    spec = make_spec(with_interface(run, spec=saved))
    assert spec.return_bounds == (-2.0, 2.0) and "return bounds" in spec.warnings[0]


@pytest.mark.parametrize(
    ("space", "index", "entry"),
    [
        (ordered(a=Discrete(3), b=Box(-9, 9, (3,))), 1, "observation['b'][1] is NaN"),
        (Box(-9, 9, (6, 5, 2)), (4, 3, 1), "observation[4, 3, 1] is NaN"),
    ],
)
def test_nan_error_names_entry_step_and_seed(space, index, entry):
    class Sensor(Scripted):
        seed = None

        def reset(self, *, seed=None, options=None):
            Sensor.seed = seed
            return super().reset(seed=seed)

        def observation(self):
            observation = self.observation_space.sample()
            if self.count == 2 and Sensor.fails:
                (observation["b"] if isinstance(observation, dict) else observation)[index] = np.nan
            return observation

    env = GymEnv(made(Sensor, kwargs={"space": space, "length": 3}), 1)
    env.reset(0)
    for step in range(4):
        Sensor.fails = step >= 3  # in the second episode
        env.step(np.array([0]))
    with pytest.raises(ValueError, match="not finite") as caught:
        env.step(np.array([0]))
    assert f"{entry} at step 2 of the episode with seed {Sensor.seed}" in str(caught.value)
