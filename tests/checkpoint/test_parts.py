"""Checkpoint parts survive a round trip through plain files."""

import os
from pathlib import Path

import numpy as np
import pytest

from muzero.checkpoint import CheckpointError, CheckpointManager, manifest
from tests.checkpoint.saved import assert_same, files_of, make_parts


@pytest.mark.parametrize("large", [False, True])
def test_parts_round_trip(tmp_path, large):
    parts = make_parts(large=large)
    path = CheckpointManager(tmp_path, 1).save(12, parts)
    assert path == tmp_path / "step_00000012"
    found = CheckpointManager(tmp_path, 1, owner=False).newest_valid()
    assert found.step == 12 and found.path == path
    assert found.versions["numpy"] == np.__version__
    assert_same(found, parts)
    assert found.part("learner").keys() == parts["learner"].keys()


def test_only_compressible_arrays_are_compressed(tmp_path):
    path = CheckpointManager(tmp_path, 1).save(1, make_parts(large=True))
    assert (path / "replay/planes.npy.zst").stat().st_size < 1_000_000
    assert (path / "replay/noise.npy").stat().st_size >= 3_200_000


def test_plain_arrays_are_plain_npy_files(tmp_path):
    parts = make_parts()
    path = CheckpointManager(tmp_path, 1).save(1, parts)
    array = np.load(path / "replay/observation.npy", allow_pickle=False)
    np.testing.assert_array_equal(array, parts["replay"]["observation"])


@pytest.mark.skipif(not Path("/proc/self/fd").is_dir(), reason="needs /proc")
@pytest.mark.parametrize("again", [False, True])
def test_everything_is_synced_before_it_is_renamed_into_place(tmp_path, monkeypatch, again):
    manager = CheckpointManager(tmp_path, 1)
    if again:
        manager.save(1, make_parts())
    calls = []
    real = os.rename
    monkeypatch.setattr(
        os, "fsync", lambda descriptor: calls.append(os.readlink(f"/proc/self/fd/{descriptor}"))
    )
    monkeypatch.setattr(
        os, "rename", lambda *paths: (calls.append(tuple(map(str, paths))), real(*paths))
    )
    path = manager.save(1, make_parts())
    aside = Path(f"{path}.tmp")
    files = {str(aside / file.relative_to(path)) for file in files_of(path)}
    folders = {str(aside), str(aside / "replay")}
    moved = calls.index((str(aside), str(path)))
    assert set(calls[:moved]) - {(str(path), f"{path}.replaced")} == files | folders
    position = calls.index(str(aside / manifest.MANIFEST))
    assert files == set(calls[: position + 1])  # the manifest is the last file
    assert str(tmp_path) in calls[moved + 1 :]


def test_empty_directory_has_no_checkpoint(tmp_path):
    assert CheckpointManager(tmp_path / "new", 1).newest_valid() is None
    assert CheckpointManager(tmp_path / "none", 1, owner=False).newest_valid() is None
    with pytest.raises(CheckpointError, match=r"no checkpoint of step 5; it has none"):
        CheckpointManager(tmp_path, 1).load(5)


@pytest.mark.parametrize(
    ("part", "message"),
    [
        ({"a": np.array([object()])}, "Python objects"),
        ({"a": np.zeros(2), "b": 1}, "neither JSON"),
        ({"a": {"b": {3: 1}}}, r"bad\.a\.b: key 3"),
        ({"a": [1, np.float32(2)]}, r"bad\.a\[1\]: float32"),
        ({"../a": np.zeros(2)}, "checkpoint name"),
        ({"/a": np.zeros(2)}, "checkpoint name"),
        ({".a": np.zeros(2)}, "checkpoint name"),
        ({"a/b": np.zeros(2), "A.b": np.ones(2)}, "differ only"),
    ],
)
def test_values_that_cannot_round_trip_are_rejected(tmp_path, part, message):
    manager = CheckpointManager(tmp_path, 1)
    with pytest.raises(ValueError, match=message):
        manager.save(1, {"bad": part})
    with pytest.raises(ValueError, match="checkpoint"):
        manager.save(1, {"../bad": {"a": 1}})
    assert list(tmp_path.iterdir()) == []


def test_reading_the_wrong_part_raises(tmp_path):
    manager = CheckpointManager(tmp_path, 1)
    manager.save(1, make_parts())
    found = manager.load(1)
    with pytest.raises(CheckpointError, match="'learner' holds tensors, not arrays"):
        found.arrays("learner")
    with pytest.raises(CheckpointError, match="no part 'league'; it has learner, replay, state"):
        found.part("league")


def test_equal_parts_give_equal_bytes(tmp_path):
    paths = [CheckpointManager(tmp_path / name, 1).save(1, make_parts(large=True)) for name in "ab"]
    first, second = (
        {file.relative_to(path): file.read_bytes() for file in files_of(path)} for path in paths
    )
    assert first == second
