"""Overrides are translated for Hydra, or rejected with a suggestion."""

from pathlib import Path

import pytest

from muzero.cli.hydra_main import prepare_arguments
from muzero.config.compose import compose
from muzero.config.overrides import atari_setting, options_first, with_recipe


def test_settings_may_surround_an_option() -> None:
    typed = "experiment=tictactoe --cfg job -m seed=1,2 -cd conf"
    assert options_first(typed.split()) == (
        ["--cfg", "job", "-m", "-cd", "conf", "experiment=tictactoe", "seed=1,2"]
    )
    assert options_first(["--info", "seed=1"]) == ["--info", "seed=1"]  # its value may be left out


def test_default_recipe_is_used_without_an_environment() -> None:
    assert with_recipe(["seed=1"]) == ["experiment=tictactoe", "seed=1"]
    for named in ("env=hex", "env.game=hex", "env.id=X-v0", "experiment=hex", "resume=x"):
        assert with_recipe([named]) == [named]


def test_the_adapter_may_be_left_out() -> None:
    game = compose(["env.game=chess", "env.max_episode_steps=9"]).env
    assert (game.kind, game.name, game.max_episode_steps) == ("open_spiel", "chess", 9)
    assert compose(["env.id=Acrobot-v1"]).env.kind == "gym"


@pytest.mark.parametrize(
    ("typed", "message"),
    [
        ("env=breakthrough", "env=open_spiel env.game=breakthrough"),
        ("env=ALE/SpaceInvaders-v5", "env=atari env.game=space_invaders"),
        ("env=my_games:Key-v0", "env=gym env.id=my_games:Key-v0"),
        ("env=tic_tac_toe", r"did you mean env=tictactoe\?"),
        ("experiment=conect_four", r"mean experiment=connect_four or \S+=connect_four_latent\?"),
        (
            "experiment=go",
            "the environment without a recipe is env=go, and there are recipes for 2048, ",
        ),
        (
            "network=big",
            "there are mlp, resnet, resnet_atari, board, counts, grid, table, sprites, custom$",
        ),
        ("hex", "'hex' is neither a choice nor a setting; write experiment=hex"),
        (
            "my_games:Nim-v0",
            "'my_games:Nim-v0' is neither a choice nor a setting; write env=gym "
            "env.id=my_games:Nim-v0",
        ),
        (
            "learner.num_steps",
            "learner.num_steps has no value; write learner.num_steps=..., without",
        ),
        ("learner.num_steps=abc", "learner.num_steps=abc: Value 'abc' .* converted to Integer"),
        ("replay.prioritized=maybe", "replay.prioritized=maybe: Value 'maybe' is not a valid bool"),
        ("env.num_players=two", "env.num_players=two: Value 'two' .* converted to Integer"),
        ("network.num_blocks=few", "network.num_blocks=few: Value 'few' .* converted to Integer"),
        ("env.return_bounds=1", r"env.return_bounds=1: it must be a list, such as \[0,1\]"),
    ],
)
def test_invalid_override_gets_a_suggestion(typed: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        prepare_arguments(["seed=1", typed])


def test_bare_run_directory_suggests_resume(tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "runs" / "a").mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match="write experiment=tictactoe or seed=1"):
        prepare_arguments(["runs/a"])
    (tmp_path / "runs" / "a" / "config.yaml").touch()
    with pytest.raises(ValueError, match="write resume=runs/a"):
        prepare_arguments(["runs/a"])


def test_options_from_custom_directories_are_left_to_hydra() -> None:
    typed = ["-cd", "my_conf", "experiment=mine"]
    assert prepare_arguments(typed) == typed
    assert prepare_arguments(["experiment=null"]) == ["experiment=null"]


def test_atari_ids_are_translated_to_settings() -> None:
    assert atari_setting("ale_py:ALE/Pong-v5") == "env=atari env.game=pong"
    assert atari_setting("CartPole-v1") is None
