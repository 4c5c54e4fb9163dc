"""Damaged and forged files are detected, reported and never loaded."""

import random
import shutil
from pathlib import Path

import numpy as np
import pytest

from muzero.checkpoint import CheckpointError, CheckpointManager, manifest
from muzero.checkpoint import manager as checkpoint
from tests.checkpoint.saved import (
    assert_same,
    damage_bit_flip,
    files_of,
    make_parts,
    rewrite_manifest,
)


def damage_truncate(path: Path, rng: random.Random) -> None:
    path.write_bytes(path.read_bytes()[: rng.randrange(path.stat().st_size)])


def damage_remove(path: Path, rng: random.Random) -> None:
    path.unlink()


def damage_extend(path: Path, rng: random.Random) -> None:
    path.write_bytes(path.read_bytes() + b"{")


def damage_swap(path: Path, rng: random.Random) -> None:
    content = path.read_bytes()
    path.write_bytes(bytes(len(content)) if any(content) else b"\1" * len(content))


@pytest.mark.parametrize(
    "damage", [damage_truncate, damage_bit_flip, damage_remove, damage_extend, damage_swap]
)
def test_damaged_file_is_detected_reported_and_skipped(tmp_path, caplog, damage):
    manager = CheckpointManager(tmp_path, 2)
    manager.save(1, make_parts(1))
    newest = manager.save(2, make_parts(2))
    rng = random.Random(0)
    for path in files_of(newest):
        original = path.read_bytes()
        for _ in range(4):
            damage(path, rng)
            caplog.clear()
            found = CheckpointManager(tmp_path, 2).newest_valid()
            assert found is not None and found.step == 1
            assert "step_00000002" in caplog.text and path.name in caplog.text
            with pytest.raises(CheckpointError, match=path.name):
                manager.load(2)
            path.write_bytes(original)
    assert manager.newest_valid().step == 2
    assert_same(manager.newest_valid(), make_parts(2))


def test_damage_after_verification_is_detected_on_read(tmp_path):
    manager = CheckpointManager(tmp_path, 1)
    rng = random.Random(1)
    path = manager.save(1, make_parts(large=True))
    found = manager.load(1)
    readers = {"learner": found.tensors, "replay": found.arrays, "state": found.json}
    for file in files_of(path):
        if file.name == manifest.MANIFEST:
            continue
        part = file.relative_to(path).parts[0].split(".")[0]
        original = file.read_bytes()
        for damage in (damage_truncate, damage_bit_flip, damage_remove, damage_extend):
            damage(file, rng)
            with pytest.raises(CheckpointError, match=file.name):
                readers[part](part)
            file.write_bytes(original)
        readers[part](part)


def test_no_checkpoint_is_found_if_all_are_damaged(tmp_path, caplog):
    manager = CheckpointManager(tmp_path, 2)
    for step in (1, 2):
        (manager.save(step, make_parts()) / manifest.MANIFEST).unlink()
    assert manager.newest_valid() is None
    assert "step_00000001" in caplog.text and "step_00000002" in caplog.text
    assert manager.steps() == [1, 2]


@pytest.mark.parametrize("name", ["../secret", "/etc/passwd", "a/../../b", "a\\b", "", "a\0b", 3])
def test_manifest_cannot_point_outside_the_checkpoint(tmp_path, name):
    manager = CheckpointManager(tmp_path, 1)
    path = manager.save(1, {"state": {"a": 1}})
    rewrite_manifest(path, lambda fields: fields["parts"]["state"]["files"][0].update(path=name))
    with pytest.raises(CheckpointError, match="not a path inside"):
        manager.load(1)


def test_symlink_in_place_of_a_file_is_rejected(tmp_path):
    manager = CheckpointManager(tmp_path / "run", 1)
    path = manager.save(1, {"state": {"a": 1}})
    shutil.move(path / "state.json", tmp_path / "elsewhere.json")
    (path / "state.json").symlink_to(tmp_path / "elsewhere.json")
    with pytest.raises(CheckpointError, match=r"state\.json"):
        manager.load(1)


@pytest.mark.parametrize(
    "change",
    [
        lambda fields: fields.pop("parts"),
        lambda fields: fields.pop("step"),
        lambda fields: fields["parts"]["state"].update(kind="pickle"),
        lambda fields: fields["parts"]["state"].update(files=[]),
        lambda fields: fields["parts"]["state"]["files"][0].update(size=-1),
        lambda fields: fields["parts"]["state"]["files"][0].pop("size"),
        lambda fields: fields.update(parts=[]),
        lambda fields: fields.update(step=7),
        lambda fields: fields.update(step="1"),
    ],
)
def test_invalid_manifest_counts_as_damaged(tmp_path, change):
    manager = CheckpointManager(tmp_path, 1)
    rewrite_manifest(manager.save(1, {"state": {"a": 1}}), change)
    assert manager.newest_valid() is None


def test_oversized_array_is_not_allocated(tmp_path):
    manager = CheckpointManager(tmp_path, 1)
    path = manager.save(1, {"replay": {"a": np.zeros(3)}})
    file = path / "replay/a.npy"
    shape, huge = b"(3,), }" + b" " * 11, b"(300000000000,), }"
    assert len(shape) == len(huge) and shape in file.read_bytes()
    file.write_bytes(file.read_bytes().replace(shape, huge))
    with pytest.raises(CheckpointError, match=r"a\.npy"):
        checkpoint.Checkpoint(path).arrays("replay")


def test_unknown_format_version_raises_instead_of_falling_back(tmp_path):
    manager = CheckpointManager(tmp_path, 2)
    manager.save(1, make_parts())
    rewrite_manifest(manager.save(2, make_parts()), lambda fields: fields.update(format_version=9))
    with pytest.raises(
        CheckpointError, match=r"step_00000002.*format is version 9, .* reads version 1"
    ):
        manager.newest_valid()
