"""`network.size`, and recipes with other environments than their own."""

import pytest

from muzero.cli.hydra_main import hydra_main
from muzero.config.compose import compose, compose_unchecked
from muzero.config.store import config_groups
from muzero.train.resolve.command import given_settings
from muzero.train.resolve.recipe_scales import inherited_scales

GYM = ("env=gym", "env.id=Mine-v0")


def shown(capsys, *arguments):
    """Returns what `muzero-train --cfg job` prints."""
    hydra_main(lambda config: None, [*arguments, "--cfg", "job"])
    return capsys.readouterr().out


def test_size_replaces_the_widths_of_a_recipe_but_not_explicit_ones():
    pong = compose(["experiment=pong", "network.latent_size=7", "network.size=large"]).network
    assert (pong.size, pong.latent_size, pong.hidden_sizes) == ("large", 7, [256])
    assert pong.num_channels == 32
    board = compose(["experiment=hex", "network.size=medium"]).network
    assert (board.num_channels, board.num_blocks) == (48, 3)


def test_unknown_size_is_rejected():
    with pytest.raises(ValueError, match="did you mean large"):
        compose(["network.size=larg"])


def test_custom_recipe_has_a_size_and_moves_to_another_adapter(tmp_path, capsys):
    (tmp_path / "experiment").mkdir()
    (tmp_path / "experiment" / "mine.yaml").write_text(
        "defaults: [pong]\nenv: {noop_max: 3}\nnetwork: {size: large, latent_size: 9}\n"
    )
    mine = ("-cd", str(tmp_path), "experiment=mine")
    own = shown(capsys, *mine)
    assert "noop_max: 3\n" in own and "latent_size: 9\n" in own and "  - 256\n" in own
    other = shown(capsys, *mine, *GYM, "network.size=small")
    assert "noop_max" not in other and "latent_size: 64\n" in other


@pytest.mark.medium
@pytest.mark.parametrize("recipe", config_groups()["experiment"])
def test_recipe_keeps_its_method_with_another_adapter(recipe):
    own = compose_unchecked([f"experiment={recipe}"])
    other = ("env=open_spiel", "env.game=hex") if own.env.kind == "gym" else GYM
    config = compose([f"experiment={recipe}", *other])
    assert config.env.name in ("hex", "Mine-v0")
    assert config.network.value_support_max is None
    assert config.env.num_stacked_frames in (own.env.num_stacked_frames, 1)
    assert config.learner.num_steps == own.learner.num_steps
    assert config.targets.td_lambda == own.targets.td_lambda


def test_preset_of_another_game_replaces_the_recipes_game():
    assert compose(["experiment=gomoku", "env=hex"]).env.parameters == {"board_size": 5}
    assert compose(["experiment=repeat_previous", "env=cartpole"]).env.id == "CartPole-v1"
    assert compose(["experiment=go_7x7", "env=go"]).env.parameters["board_size"] == 7


def test_id_selects_the_gym_adapter_in_a_recipe_of_another():
    config = compose(["experiment=pong", "env.id=Mine-v0"])
    assert (config.env.kind, config.env.num_stacked_frames) == ("gym", 2)


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("experiment=cartpole env.game=hex", "select env=open_spiel"),
        ("experiment=go_7x7_rules env.kwargs.size=3", "select env=gym"),
        ("env=atari env.id=Mine-v0", "select env=gym"),
    ],
)
def test_setting_of_another_adapter_names_that_adapter(command, advice):
    with pytest.raises(ValueError, match=advice):
        compose(command.split())


@pytest.mark.parametrize(
    "command",
    [
        "experiment=pendulum env.id=Mine-v0",
        "env=pendulum env.id=Mine-v0",
        "experiment=half_cheetah env=gym env.id=Mine-v0",
        "experiment=repeat_previous env.id=Mine-v0",
    ],
)
def test_inherited_scales_are_reported_with_settings_that_remove_them(command):
    overrides = command.split()
    warning = inherited_scales(compose(overrides), given_settings(overrides))
    assert "env.reward_scale=" in warning and "Mine-v0" in warning
    overrides += warning.partition("add: ")[2].split()
    config = compose(overrides)
    assert config.env.reward_scale is config.network.value_support_max is None
    assert inherited_scales(config, given_settings(overrides)) is None


@pytest.mark.parametrize(
    "command",
    [
        "experiment=pendulum",
        "experiment=pendulum env=lunarlander",
        "experiment=half_cheetah env.id=HalfCheetah-v4",
        "experiment=minatar env.id=MinAtar/Seaquest-v1",
        "experiment=pong env.game=breakout",
        "env=gym env.id=Mine-v0",
    ],
)
def test_scales_that_suit_the_task_are_not_reported(command):
    assert inherited_scales(compose(command.split()), given_settings(command.split())) is None
