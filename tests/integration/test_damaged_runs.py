"""Runs whose weights are intact can be used despite other damage."""

import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from muzero.config.store import load_config
from tests.typed import type_command

pytestmark = pytest.mark.medium

SMOKE = ("debug=smoke", "logger.tensorboard=false", "runtime.overlap=false")
COMMANDS = (
    ("muzero-evaluate", "run=run", "games=2", "opponent=random"),
    ("muzero-export", "run=run", "to=agent"),
    ("muzero-train", "resume=run", "learner.num_steps=6"),
)


@pytest.fixture(scope="module")
def intact(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("intact")
    settings = ("experiment=tictactoe", *SMOKE, "learner.num_steps=4", "run_dir=run")
    type_command("muzero-train", *settings, folder=folder)
    return folder / "run"


@pytest.fixture
def run(intact: Path, tmp_path: Path) -> Path:
    return shutil.copytree(intact, tmp_path / "run")


def test_commands_work_if_all_replay_buffers_are_damaged(run):
    for file in run.glob("checkpoints/*/replay/*"):
        file.write_bytes(b"")
    shown = type_command("muzero-inspect", "run=run", "show=checkpoints", folder=run.parent)
    assert "DAMAGED" in shown.out
    for command in COMMANDS:
        printed = type_command(*command, folder=run.parent)
    assert printed.result["learner_step"] == 6
    assert "Only its replay buffer is lost" in (run / "train.log").read_text()


def test_advice_for_a_damaged_config_restores_it(run):
    original = load_config(run)
    for command, content in zip(COMMANDS, (b"env: {kind", b"\0\xff" * 9, b""), strict=True):
        (run / "config.yaml").write_bytes(content)
        error = type_command(*command, folder=run.parent, status=2).err
        subprocess.run(shlex.split(error.partition(" run: ")[2]), cwd=run.parent, check=True)
        assert load_config(run) == original
        type_command(*command, folder=run.parent)


def test_truncated_config_is_an_error(run):
    path = run / "config.yaml"
    path.write_text(path.read_text().partition("\nevaluation:")[0])
    with pytest.raises(ValueError, match=r"lacks evaluation.*\n.*config\.json"):
        load_config(run)
