"""Hydra merges a command's files at most twice, and automatic settings are assigned as values."""

import sys

import numpy as np
import pytest
from hydra._internal.config_loader_impl import ConfigLoaderImpl

from muzero.cli.train import main
from muzero.config.compose import Composer, _compose_choices, compose_unchecked
from tests.train.commands import adapted

BOARD = "env=open_spiel env.game=tic_tac_toe"
CARTPOLE = "env=gym env.id=CartPole-v1"


@pytest.fixture
def compositions(monkeypatch):
    """Lists the overrides of each composition."""
    seen, load = [], ConfigLoaderImpl.load_configuration

    def counted(self, config_name, overrides, *arguments, **options):
        seen.append(overrides)
        return load(self, config_name, overrides, *arguments, **options)

    monkeypatch.setattr(ConfigLoaderImpl, "load_configuration", counted)
    _compose_choices.cache_clear()
    return seen


@pytest.mark.medium
@pytest.mark.parametrize(
    "command",
    [
        f"{BOARD} runtime.minutes=60 runtime.cores=16 search.num_simulations=32",
        f"{CARTPOLE} network.size=small",
        f"{CARTPOLE} algorithm=latent replay.max_env_steps=4000",
        "env=gym env.id=tests.grids.games:GridWalk-v0",
        f"{BOARD} learner.latent_loss_weight=1",
        "env=open_spiel env.game=kuhn_poker",
    ],
)
def test_command_is_composed_at_most_twice(compositions, monkeypatch, capsys, command):
    adapted(*command.split())
    assert 1 <= len(compositions) <= 2

    compositions.clear()
    monkeypatch.setattr(sys, "argv", ["muzero-train", "--dry-run", *command.split()])
    main()
    assert "Nothing was trained" in capsys.readouterr().out
    assert 1 <= len(compositions) <= 2


def test_automatic_settings_lie_between_the_files_and_the_command():
    composer = Composer(["experiment=cartpole", "learner.batch_size=7", "search=puct"])
    automatic = {"learner.batch_size": 9, "learner.num_steps": 11, "search": "gumbel"}
    config = composer.config(automatic)
    assert (config.learner.batch_size, config.learner.num_steps) == (7, 11)
    assert config.search.kind == "puct"
    assert composer.usual_config(automatic).learner.batch_size == 9


def test_interpolations_follow_automatic_settings():
    composer = Composer(["experiment=cartpole", "evaluation.interval=${learner.num_steps}"])
    assert composer.config({"learner.num_steps": 11}).evaluation.interval == 11


def test_automatic_values_are_not_parsed():
    automatic = {"env.name": "a b,(c)", "learner.learning_rate": np.float64(0.25)}
    config = Composer(["experiment=cartpole"]).config(automatic)
    assert (config.env.name, config.learner.learning_rate) == ("a b,(c)", 0.25)


def test_automatic_runtime_equals_the_named_one():
    command = ["experiment=tictactoe", "runtime.minutes=5"]
    config = Composer(command).config({"runtime": "ray", "runtime.num_replay_shards": 2})
    named = compose_unchecked([*command, "runtime=ray", "runtime.num_replay_shards=2"])
    assert config.runtime == named.runtime
