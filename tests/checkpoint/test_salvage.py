"""Readers use the intact parts of a damaged checkpoint, and links in Hugging Face's cache."""

import os
from pathlib import Path

import numpy as np
import pytest
import torch

from muzero.checkpoint import CheckpointError, CheckpointManager

PARTS = {
    "acting": {"weight": torch.ones(3)},
    "learner": {"weight": torch.zeros(3)},
    "replay": {"reward": np.arange(4)},
    "replay_1": {"reward": np.arange(5)},
    "replay_state": {"size": 4},
}
RESUMABLE = ["acting", "learner", "replay_state"]


@pytest.mark.parametrize(
    ("damaged", "step", "parts"),
    [
        ({2: "replay/*"}, 1, list(PARTS)),
        ({1: "replay/*", 2: "replay_1/*"}, 2, RESUMABLE),
        ({1: "replay/*", 2: "learner.*"}, 1, RESUMABLE),
        ({1: "learner.*", 2: "replay_state.*"}, 2, ["acting"]),
        ({1: "learner.*", 2: "acting.*"}, 1, ["acting"]),
        ({1: "acting.*", 2: "MANIFEST.json"}, None, None),
    ],
)
def test_reader_gets_the_least_damaged_checkpoint(tmp_path, caplog, damaged, step, parts):
    owner = CheckpointManager(tmp_path, 2)
    folders = {each: owner.save(each, PARTS) for each in (1, 2)}
    for each, pattern in damaged.items():
        next(folders[each].glob(pattern)).write_bytes(b"")
    reader = CheckpointManager(tmp_path, owner=False)
    found = reader.newest_valid()
    assert all(caplog.text.count(folders[each].name) == 1 for each in damaged)
    if step is None:
        assert found is None
        return
    assert (found.step, found.parts, reader.load(step).parts) == (step, parts, parts)
    assert found.tensors("acting")["weight"].tolist() == [1, 1, 1]
    assert ("init_from=" in caplog.text) == (parts == ["acting"])


def cached(repository: Path, blobs: Path) -> CheckpointManager:
    """Lays out a checkpoint as `hf download` does, with its files in `blobs`."""
    folder = repository / "snapshots" / "0123" / "checkpoints"
    files = list(CheckpointManager(folder).save(1, {"acting": PARTS["acting"]}).iterdir())
    blobs.mkdir(exist_ok=True)
    for file in files:
        blob = file.rename(blobs / file.stem)
        file.symlink_to(os.path.relpath(blob, file.parent))
    return CheckpointManager(folder, owner=False)


def test_hub_cache_is_read_and_verified(tmp_path):
    blobs = tmp_path / "models--a--b" / "blobs"
    manager = cached(blobs.parent, blobs)
    shared = (blobs / "acting").rename(tmp_path / "shared")
    (blobs / "acting").symlink_to(shared)
    assert manager.load(1).tensors("acting")["weight"].tolist() == [1, 1, 1]
    shared.write_bytes(shared.read_bytes()[:-1] + b"\0")
    with pytest.raises(CheckpointError, match="does not match its checksum"):
        manager.load(1)


@pytest.mark.parametrize(("repository", "blobs"), [("models--a--b", "blobs"), ("a", "a/blobs")])
def test_other_links_are_rejected_with_advice(tmp_path, repository, blobs):
    with pytest.raises(CheckpointError, match=r"is a symbolic link.*cp -rL"):
        cached(tmp_path / repository, tmp_path / blobs).load(1)
