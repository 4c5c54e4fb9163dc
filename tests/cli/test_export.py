"""Failures of `muzero-export`; tests/integration/test_commands.py checks its output."""

import shutil
from pathlib import Path

import pytest
import torch

from muzero.checkpoint import CheckpointManager
from muzero.cli.export import ExportArguments, export
from muzero.config.compose import compose
from muzero.config.store import save_config
from tests.checkpoint.saved import rewrite_manifest


@pytest.fixture
def run(tmp_path: Path) -> Path:
    """A run with one checkpoint."""
    folder = tmp_path / "run"
    save_config(compose(["experiment=tictactoe"]), folder)
    with CheckpointManager(folder / "checkpoints") as manager:
        manager.save(7, {"acting": {"weight": torch.ones(3)}})
    return folder


def test_export_can_be_retried_after_a_full_disk(
    run: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    arguments = ExportArguments(run=str(run), to=str(tmp_path / "agent"))
    with monkeypatch.context() as full:
        usage = shutil.disk_usage(tmp_path)._replace(free=1)
        full.setattr(shutil, "disk_usage", lambda _: usage)
        with pytest.raises(ValueError, match="disk full"):
            export(arguments, [])
    export(arguments, [])
    assert (tmp_path / "agent" / "config.yaml").is_file()


def test_unknown_checkpoint_format_is_reported(run: Path, tmp_path: Path) -> None:
    (path,) = run.glob("checkpoints/step_*")
    rewrite_manifest(path, lambda fields: fields.update(format_version=9))
    with pytest.raises(ValueError, match="its format is version 9, this muzero reads version 1"):
        export(ExportArguments(run=str(run), to=str(tmp_path / "agent")), [])
