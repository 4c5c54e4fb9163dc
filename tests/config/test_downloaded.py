"""The config of a downloaded agent runs no code and names no file or address."""

import re
import shlex
from importlib import metadata
from pathlib import Path
from typing import Any

import pytest
import yaml

from muzero.config.compose import compose
from muzero.config.downloaded import ALLOW_VARIABLE, MARKER, restrict
from muzero.config.store import config_dir, load_config, plain_settings
from muzero.storage.runs import builtin_agents, run_folder, saved_run


def downloaded(folder: Path, **sections: dict[str, Any]) -> Path:
    """Writes the built-in Connect Four config, with `env` replaced and other sections updated."""
    settings = yaml.safe_load((run_folder("builtin:connect_four") / "config.yaml").read_text())
    for name, values in sections.items():
        settings[name] = values if name == "env" else settings.get(name, {}) | values
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config.yaml").write_text(yaml.safe_dump(settings))
    (folder / MARKER).touch()
    return folder


def gym(environment_id: str, **kwargs: Any) -> dict[str, Any]:
    return {"kind": "gym", "name": "x", "id": environment_id, "kwargs": kwargs}


def spiel(game: str, /, **parameters: Any) -> dict[str, Any]:
    return {"kind": "open_spiel", "name": "x", "game": game, "parameters": parameters}


@pytest.mark.parametrize(
    ("env", "permission"),
    [
        (gym("tidy_up:CartPole-v1"), "tidy_up"),
        (gym("shimmy.__main__:CartPole-v1"), "shimmy.__main__"),
        (gym("pettingzoo.classic:chess.test_chess"), "env.id"),
        (gym("a(:tidy_up:CartPole-v1"), "env.id"),
        (gym("shimmy:__main__"), "env.id"),
        (gym("SomePlugin/Game-v0"), "SomePlugin"),
        (gym("GymV26Environment-v0", env_id="tidy_up:X-v0"), "env.kwargs.env_id"),
        (gym("Ant-v5", xml_file="/home/me/a.xml"), "env.kwargs.xml_file"),
        (gym("Ant-v5", xml_file="notes"), "env.kwargs.xml_file"),
        (gym("X-v0", options={"peers": ["example.org:80"]}), "env.kwargs.options.peers"),
        (gym("my_games:X-v0", level="../a"), "env.kwargs.level,my_games"),
        (spiel("tidy_up:connect_four"), "tidy_up"),
        (spiel("efg_game", filename="notes"), "env.parameters.filename"),
        (spiel("misere(game=efg_game(file name=notes))"), "env.parameters.filename"),
        (spiel("efg_game(filename=/home/me/a)"), "env.game"),
        (spiel("misere", game="efg_game(filename=a)"), "env.parameters.game"),
        ({"kind": "atari", "name": "x", "game": "../../a"}, "env.game"),
        (gym("CartPole-v1") | {"name": "\x1b[2J"}, "env.name"),
    ],
)
def test_modules_paths_and_addresses_need_the_printed_permission(
    tmp_path, monkeypatch, env, permission
):
    monkeypatch.setenv(ALLOW_VARIABLE, "")
    with pytest.raises(ValueError, match="was not loaded") as raised:
        load_config(downloaded(tmp_path, env=env))
    (assignment,) = shlex.split(str(raised.value).rpartition("export ")[2])
    assert assignment == f"{ALLOW_VARIABLE}={permission}"
    monkeypatch.setenv(*assignment.split("="))
    assert load_config(tmp_path).env.kind == env["kind"]


@pytest.mark.parametrize(
    "env",
    [
        gym("FrozenLake-v1", desc=["SF", "FG"], map_name="8x8", is_slippery=False),
        gym("MinAtar/Breakout-v1"),
        spiel("go(board_size=5,komi=6.5)"),
        spiel("open_spiel.python.games:python_tic_tac_toe"),
    ],
)
def test_well_known_environments_need_no_permission(tmp_path, env):
    assert load_config(downloaded(tmp_path, env=env)).env.kind == env["kind"]


def test_shipped_agents_and_environments_need_no_permission(monkeypatch):
    monkeypatch.setattr(metadata, "distribution", lambda _: None)  # with or without the extras
    for name in builtin_agents():
        restrict(plain_settings(load_config(run_folder(f"builtin:{name}"))), Path(name))
    restrict(plain_settings(compose(["experiment=dm_control"])), Path("dm_control"))
    for path in Path(config_dir(), "env").glob("*.yaml"):
        env = yaml.safe_load(path.read_text()).get("env", {})
        restrict({"env": {key: env[key] for key in env.keys() & {"id", "game", "kwargs"}}}, path)


def test_agent_trained_on_a_fleet_needs_no_permission(tmp_path):
    runtime = plain_settings(compose(["runtime=ray", "runtime.on_lost_server=wait"]))["runtime"]
    assert load_config(downloaded(tmp_path, runtime=runtime)).runtime.on_lost_server == "local"


def test_missing_well_known_package_is_not_taken_from_the_working_directory(tmp_path, monkeypatch):
    def missing(name: str) -> None:
        raise metadata.PackageNotFoundError(name)

    monkeypatch.setattr(metadata, "distribution", missing)
    with pytest.raises(ValueError, match=re.escape('pip install ".[dmcontrol]"')):
        load_config(downloaded(tmp_path, env=gym("shimmy:dm_control/cartpole-swingup-v0")))


def test_authors_paths_and_addresses_are_dropped_but_overrides_apply(tmp_path):
    downloaded(
        tmp_path,
        runtime={"kind": "ray", "address": "example.org:6379", "device": "cuda:1"},
        evaluation={"opponents": ["../other", "hf://ann/other", "latest", "rollout:10"]},
        league={"folder": "/shared/league"},
        logger={"wandb": True, "wandb_mode": "online"},
    )
    config = load_config(tmp_path)
    assert (config.runtime.address, config.runtime.device) == (None, "auto")
    assert config.evaluation.opponents == ["rollout:10"]
    assert config.league.folder is None and not config.logger.wandb
    mine = load_config(tmp_path, ["evaluation.opponents=[runs/mine]"])
    assert mine.evaluation.opponents == ["runs/mine"]


@pytest.mark.parametrize(
    "value", ["${oc.env:HOME}", r'"\x24{oc.env:HOME}"', '"$\\\n    {seed}"', "!!binary aGk=", "*a"]
)
@pytest.mark.parametrize("read", [load_config, saved_run])
def test_interpolations_tags_and_aliases_are_rejected(tmp_path, value, read):
    path = downloaded(tmp_path) / "config.yaml"
    path.write_text(path.read_text().replace("name: connect_four", f"name: {value}"))
    with pytest.raises(ValueError, match="not allowed in a downloaded agent"):
        read(tmp_path)


def test_downloads_by_hugging_faces_own_tools_are_restricted_and_local_runs_are_not(tmp_path):
    folders = [tmp_path / "mine", tmp_path / "local_dir", tmp_path / "models--a--b/snapshots/0"]
    for folder in folders:
        (downloaded(folder, env=gym("my_games:X-v0")) / MARKER).unlink()
    (folders[1] / ".cache/huggingface/download").mkdir(parents=True)
    assert load_config(folders[0]).env.id == "my_games:X-v0"
    for folder in folders[1:]:
        with pytest.raises(ValueError, match="would import the module my_games"):
            load_config(folder)
