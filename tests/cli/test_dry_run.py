"""`--dry-run` and `--cfg job` show what a run would use, and write nothing."""

import os
import re
from contextlib import redirect_stdout

import pytest
import yaml

from muzero.cli.train_entry import main
from muzero.config.checks.single import settings
from muzero.config.compose import compose_unchecked
from muzero.config.store import load_config, plain_settings, save_config
from muzero.train.resolve.command import as_overrides
from muzero.train.resolve.order import complete
from tests.train.test_algorithm import adapted
from tests.typed import run_as_command, type_command

PENDULUM = "env=gym env.id=Pendulum-v1 replay.max_env_steps=4000"


def printed(command, folder, status=0):
    return type_command("muzero-train", *command.split(), folder=folder, status=status)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("command", "algorithm", "network", "reason", "setting"),
    [
        (PENDULUM, "action_values", "ActionValueNetwork", "4,000 steps", "selfplay.num_games=2"),
        ("env.game=tic_tac_toe", "muzero", "BoardNetwork", "on a board", "network.num_channels=32"),
    ],
)
def test_dry_run_gives_a_reason_for_every_automatic_setting(
    tmp_path, command, algorithm, network, reason, setting
):
    out = printed(f"{command} --dry-run run_dir=run", tmp_path).out
    assert f"algorithm: {algorithm}" in out and f"network:   {network} with" in out
    assert any(reason in part and f"    {setting}" in part for part in out.split("\n\n"))
    assert not list(tmp_path.iterdir())
    command = command if "env=" in command else f"env=open_spiel {command}"
    before = {name: x for name, x, _ in settings(compose_unchecked(command.split()))}
    after = {name: x for name, x, _ in settings(complete(adapted(command)))}
    del after["env.interface"]
    changed = {name: x for name, x in after.items() if before.get(name, x) != x}
    listed = set(re.findall(r"^    (\S+)$", out, re.MULTILINE))
    assert set(as_overrides(changed)) <= listed <= set(as_overrides(after))


@pytest.mark.medium
def test_cfg_job_prints_what_a_run_saves_and_a_resumed_run_keeps_it(tmp_path):
    shown = yaml.safe_load(printed(f"{PENDULUM} --cfg job", tmp_path).out)
    assert not list(tmp_path.iterdir())
    save_config(complete(adapted(PENDULUM)), tmp_path / "run")
    assert shown == plain_settings(load_config(tmp_path / "run"))
    assert shown["network"]["action_values"]
    out = printed("resume=run --dry-run", tmp_path).out
    assert "algorithm: action_values (a resumed run keeps" in out
    assert [path.name for path in (tmp_path / "run").iterdir()] == ["config.yaml"]


def test_previews_report_a_command_that_cannot_start(tmp_path):
    command = "env=gym env.id=Missing-v0"
    out = printed(f"{command} --cfg=job -p env", tmp_path).out
    assert out.startswith("# These are not the settings of a run")
    assert yaml.safe_load(out)["id"] == "Missing-v0"
    assert "Missing" in printed(f"{command} --dry-run", tmp_path, status=2).err
    assert "leave out -m" in printed("-m seed=1,2 --dry-run", tmp_path, status=2).err
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("buffering", [1, 1_000_000], ids=["lines", "blocks"])
def test_preview_ends_quietly_if_its_reader_has_exited(tmp_path, buffering):
    def with_closed_output():
        reader, writer = os.pipe()
        os.close(reader)
        with open(writer, "w", buffering) as pipe, redirect_stdout(pipe):
            main()

    command = "muzero-train", "experiment=tictactoe", "--dry-run"
    assert run_as_command(with_closed_output, *command, folder=tmp_path).err == ""
