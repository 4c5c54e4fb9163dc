"""A task gets the same algorithm through its preset as through its adapter."""

from importlib.util import find_spec

import pytest

from muzero.config.algorithms import algorithm_of
from muzero.config.compose import compose_unchecked
from muzero.config.environments import GymConfig
from muzero.config.store import config_groups
from tests.train.commands import adapted

ADAPTERS = ("atari", "envpool", "gym", "open_spiel", "minatar", "pettingzoo")
EXTRAS = {
    "dm_control": "dm_control",
    "half_cheetah": "mujoco",
    **dict.fromkeys(("bipedalwalker", "lunarlander", "lunarlander_continuous"), "Box2D"),
}


def with_adapter(preset):
    env = compose_unchecked([f"env={preset}"]).env
    if isinstance(env, GymConfig):
        return (
            "env=gym",
            f"env.id={env.id}",
            *(f"env.kwargs.{k}={x}" for k, x in env.kwargs.items()),
        )
    parameters = (f"env.parameters.{name}={x}" for name, x in env.parameters.items())
    return "env=open_spiel", f"env.game='{env.game}'", *parameters


@pytest.mark.slow
@pytest.mark.parametrize("preset", [x for x in config_groups()["env"] if x not in ADAPTERS])
def test_every_preset_gets_the_algorithm_and_the_search_of_its_task(preset):
    if preset in EXTRAS and find_spec(EXTRAS[preset]) is None:
        pytest.skip(f"needs {EXTRAS[preset]}")
    ours = adapted(f"env={preset}")
    theirs = adapted(*with_adapter(preset))
    assert algorithm_of(ours) is algorithm_of(theirs)
    assert (ours.search, ours.selfplay) == (theirs.search, theirs.selfplay)


def test_connect_four_gets_the_same_settings_under_both_names():
    config = adapted("env=connect_four")
    assert algorithm_of(config).name == "muzero"
    assert config == adapted(*with_adapter("connect_four"))


@pytest.mark.parametrize("preset", ["connect_four", "cartpole"])
def test_latent_model_keeps_the_settings_of_the_preset(preset):
    config = adapted(f"env={preset}", "algorithm=latent")
    assert config == compose_unchecked([f"env={preset}"])
