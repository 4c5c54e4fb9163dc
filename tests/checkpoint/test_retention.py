"""Checkpoint retention, ownership and background saves."""

import errno
import logging
import os
import random
import shutil
import threading

import pytest

from muzero.checkpoint import CheckpointError, CheckpointManager
from muzero.checkpoint import manager as checkpoint
from muzero.host import durable
from tests.checkpoint.saved import assert_same, damage_bit_flip, make_parts


def test_retention_keeps_the_newest_the_milestones_and_the_best(tmp_path):
    manager = CheckpointManager(tmp_path, 2, keep_interval=40)
    for step in range(10, 60, 10):
        manager.save(step, make_parts(step))
        if step == 20:
            manager.mark_best(20)
    assert manager.steps() == [20, 40, 50]
    assert manager.best_step == 20
    for step in range(60, 100, 10):
        manager.save(step, make_parts(step))
    assert manager.steps() == [20, 40, 80, 90]
    manager.mark_best(90)
    manager.save(100, make_parts(100))
    assert manager.steps() == [40, 80, 90, 100]
    assert CheckpointManager(tmp_path, 2).best_step == 90


def test_a_milestone_is_the_first_of_its_interval(tmp_path):
    """With a second process, learner steps arrive in groups and saves are slightly late."""
    manager = CheckpointManager(tmp_path, 1, keep_interval=40)
    for step in (10, 21, 31, 42, 51, 60, 70, 81, 90, 119, 130, 161):
        manager.save(step, make_parts(step))
    assert manager.steps() == [42, 81, 130, 161]
    manager.save(170, make_parts(170))
    assert manager.steps() == [42, 81, 130, 161, 170]


@pytest.mark.parametrize("background", [False, True])
def test_a_checkpoint_is_saved_as_the_best(tmp_path, background):
    with CheckpointManager(tmp_path, 1) as manager:
        for step, best in ((1, True), (2, False), (3, True), (4, False)):
            manager.save(step, make_parts(step), background=background, best=best)
            manager.wait()
            assert manager.best_step == (1 if step < 3 else 3)
    assert manager.steps() == [3, 4]


def test_damaged_checkpoints_never_count_as_kept(tmp_path, caplog):
    manager = CheckpointManager(tmp_path, 2)
    for step in (1, 2, 3):
        manager.save(step, make_parts(step))
    assert manager.steps() == [2, 3]
    damage_bit_flip(tmp_path / "step_00000003/replay/legal.npy", random.Random(0))
    reopened = CheckpointManager(tmp_path, 2)
    assert reopened.newest_valid().step == 2
    reopened.save(4, make_parts(4))
    assert reopened.steps() == [2, 3, 4]
    reopened.save(5, make_parts(5))
    assert reopened.steps() == [4, 5]
    assert "step_00000003" in caplog.text


def test_a_good_checkpoint_replaces_a_damaged_one_of_the_same_step(tmp_path):
    manager = CheckpointManager(tmp_path, 2)
    manager.save(1, make_parts(1))
    (manager.save(2, make_parts(2)) / "state.json").unlink()
    reopened = CheckpointManager(tmp_path, 2)
    assert reopened.newest_valid().step == 1
    reopened.save(2, make_parts(5))
    assert_same(CheckpointManager(tmp_path, 2).newest_valid(), make_parts(5))


def test_resume_from_an_older_checkpoint(tmp_path):
    manager = CheckpointManager(tmp_path, 3)
    for step in (1, 2, 3):
        manager.save(step, make_parts(step))
    manager.discard_after(1)
    assert manager.steps() == [1]
    manager.save(2, make_parts(7))
    assert manager.newest_valid().step == 2


def test_an_older_step_is_kept_when_it_is_saved_last(tmp_path):
    manager = CheckpointManager(tmp_path, 1)
    manager.save(9, make_parts(9))
    manager.save(2, make_parts(2))
    assert manager.steps() == [2, 9]


def test_best_must_exist_and_may_be_damaged(tmp_path, caplog):
    manager = CheckpointManager(tmp_path, 1)
    assert manager.best_step is None
    with pytest.raises(ValueError, match="no checkpoint of step 3"):
        manager.mark_best(3)
    (tmp_path / "BEST.json").write_text('{"step"')
    assert manager.best_step is None
    assert "BEST.json" in caplog.text
    manager.save(3, make_parts())
    manager.mark_best(3)
    assert manager.best_step == 3
    shutil.rmtree(tmp_path / "step_00000003")
    assert manager.best_step is None


def test_readers_change_nothing(tmp_path):
    CheckpointManager(tmp_path, 1).save(1, make_parts())
    (tmp_path / "step_00000002.tmp").mkdir()
    reader = CheckpointManager(tmp_path, 1, owner=False)
    assert reader.newest_valid().step == 1
    with pytest.raises(CheckpointError, match="reading only"):
        reader.save(2, make_parts())
    assert (tmp_path / "step_00000002.tmp").exists()


def test_reader_finds_a_checkpoint_saved_while_it_reads(tmp_path, monkeypatch, caplog):
    """If only one checkpoint is kept, it may be deleted while it is being read."""
    writer = CheckpointManager(tmp_path, 1)
    writer.save(1, make_parts())
    verify = checkpoint.Checkpoint.verify

    def verify_during_training(found):
        if found.step == 1:
            writer.save(2, make_parts())
        verify(found)

    monkeypatch.setattr(checkpoint.Checkpoint, "verify", verify_during_training)
    assert CheckpointManager(tmp_path, owner=False).newest_valid().step == 2
    assert caplog.text == ""


def test_unrelated_files_are_not_touched(tmp_path):
    (tmp_path / "notes.tmp").write_text("mine")
    (tmp_path / "step_7").mkdir()
    (tmp_path / "step_00000009").write_text("a file")
    manager = CheckpointManager(tmp_path, 1)
    manager.save(1, make_parts())
    manager.save(2, make_parts())
    assert manager.steps() == [2]
    assert {"notes.tmp", "step_7", "step_00000009"} < {entry.name for entry in tmp_path.iterdir()}


def test_background_saves_do_not_wait_and_finish_in_order(tmp_path, monkeypatch):
    gate = threading.Event()
    original = durable.write_synced

    def slow(path, chunks):
        assert gate.wait(10)
        return original(path, chunks)

    monkeypatch.setattr(checkpoint, "write_synced", slow)
    with CheckpointManager(tmp_path, 2) as manager:
        path = manager.save(1, make_parts(1), background=True)
        assert not path.exists()
        gate.set()
        manager.save(2, make_parts(2), background=True)
        assert path.exists()
        manager.save(3, make_parts(3))
        assert manager.newest_valid().step == 3
        manager.save(4, make_parts(4), background=True)
    assert manager.steps() == [3, 4]


def test_a_failed_background_save_is_raised_once(tmp_path, monkeypatch):
    def full(path, chunks):
        raise OSError(errno.EDQUOT, "Disk quota exceeded")

    manager = CheckpointManager(tmp_path, 2)
    manager.save(1, make_parts())
    with monkeypatch.context() as patch:
        patch.setattr(checkpoint, "write_synced", full)
        manager.save(2, make_parts(), background=True)
        with pytest.raises(CheckpointError, match="disk full"):
            manager.wait()
        manager.save(3, make_parts(), background=True)
        with pytest.raises(CheckpointError, match="disk full"):
            manager.save(4, make_parts())
    manager.save(5, make_parts(), background=True)
    manager.close()
    assert manager.steps() == [1, 5]


def test_a_failed_removal_is_a_warning(tmp_path, monkeypatch, caplog):
    manager = CheckpointManager(tmp_path, 1)
    manager.save(1, make_parts())
    real = os.rename

    def failing_rename(source, target):
        if ".removed" in str(target):
            raise OSError(errno.EACCES, "no")
        real(source, target)

    monkeypatch.setattr(os, "rename", failing_rename)
    with caplog.at_level(logging.WARNING):
        manager.save(2, make_parts())
    assert manager.steps() == [1, 2] and "cannot be removed" in caplog.text


@pytest.mark.parametrize(("kept", "interval"), [(0, 0), (1, -1)])
def test_settings_are_checked(tmp_path, kept, interval):
    with pytest.raises(ValueError, match=r"runtime\.checkpoint"):
        CheckpointManager(tmp_path, kept, interval)


def test_best_checkpoint_outlasts_damage_to_its_mark(tmp_path):
    manager = CheckpointManager(tmp_path, 1)
    manager.save(1, make_parts(), best=True)
    (tmp_path / "BEST.json").write_text('{"step"')
    for step in (2, 3, 4):
        manager.save(step, make_parts())
    assert manager.steps() == [1, 2, 4]
    manager.save(5, make_parts(), best=True)
    assert manager.steps() == [5]
