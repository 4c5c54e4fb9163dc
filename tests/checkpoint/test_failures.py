"""A kill or disk failure at any point of a save leaves a complete checkpoint."""

import errno
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pytest

from muzero.checkpoint import CheckpointError, CheckpointManager
from muzero.checkpoint import manager as checkpoint
from tests.checkpoint.saved import assert_same, make_parts


class Killed(BaseException):
    """Simulates process death: later calls have no effect."""


class Machine:
    """Counts system calls that change the disk and dies at one of them."""

    CALLS = (
        (os, "write"),
        (os, "fsync"),
        (os, "rename"),
        (os, "replace"),
        (Path, "mkdir"),
        (shutil, "rmtree"),
    )

    def __init__(
        self, monkeypatch, dies_at: int | None = None, fails_at: int | None = None, error: int = 0
    ):
        self.calls = 0
        self.dies_at, self.fails_at, self.error = dies_at, fails_at, error
        for owner, name in self.CALLS:
            monkeypatch.setattr(owner, name, self._wrap(name, getattr(owner, name)))

    def _wrap(self, name, original):
        def call(*args, **kwargs):
            self.calls += 1
            if self.dies_at is not None and self.calls >= self.dies_at:
                if name == "write" and self.calls == self.dies_at:
                    original(args[0], args[1][: len(args[1]) // 2])
                raise Killed
            if self.calls == self.fails_at:
                raise OSError(self.error, os.strerror(self.error))
            return original(*args, **kwargs)

        return call


@pytest.mark.parametrize("again", [False, True], ids=["new step", "same step again"])
def test_a_kill_at_any_system_call_leaves_the_old_or_the_new_checkpoint(tmp_path, again):
    seen = set()
    for dies_at in itertools.count(1):
        folder = tmp_path / str(dies_at)
        manager = CheckpointManager(folder, 1)
        manager.save(1, make_parts(1))
        if again:
            manager.save(2, make_parts(1))
        with pytest.MonkeyPatch.context() as patch:
            machine = Machine(patch, dies_at=dies_at)
            try:
                manager.save(2, make_parts(2))
            except Killed:
                killed = True
            else:
                killed = False
        reopened = CheckpointManager(folder, 1)
        found = reopened.newest_valid()
        inserts = int(found.arrays("replay")["limiter/inserts"])
        seen.add(inserts)
        assert_same(found, make_parts(inserts - 7))
        assert not any(entry.suffix in (".tmp", ".replaced") for entry in folder.iterdir())
        reopened.save(3, make_parts(3))
        assert_same(reopened.newest_valid(), make_parts(3))
        if not killed:
            assert inserts == 9 and machine.calls < dies_at
            break
    assert seen == {8, 9} and dies_at > 20


@pytest.mark.parametrize("error", [errno.ENOSPC, errno.EIO])
def test_disk_failure_at_any_system_call_is_reported_and_loses_nothing(tmp_path, error):
    for fails_at in itertools.count(1):
        folder = tmp_path / str(fails_at)
        manager = CheckpointManager(folder, 2)
        manager.save(1, make_parts(1))
        manager.save(2, make_parts(1))
        message = None
        with pytest.MonkeyPatch.context() as patch:
            machine = Machine(patch, fails_at=fails_at, error=error)
            try:
                manager.save(2, make_parts(2))
            except CheckpointError as failure:
                message = str(failure)
        assert manager.load(1) and manager.load(2)
        if message is None and machine.calls < fails_at:
            break
        if message is not None:
            assert str(folder) in message and "step 2" in message
            assert ("bytes, " in message and "free" in message) == (error != errno.EIO)
            assert {entry.name for entry in folder.iterdir()} == {"step_00000001", "step_00000002"}
        manager.save(3, make_parts(3))
        assert manager.newest_valid().step == 3
    assert fails_at > 20


def test_space_is_checked_before_anything_is_written(tmp_path, monkeypatch):
    manager = CheckpointManager(tmp_path, 1)
    manager.save(1, make_parts())
    usage = shutil.disk_usage(tmp_path)._replace(free=1000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    with pytest.raises(
        CheckpointError, match=r"disk full.*1,000 free.*\[1\].*intact.*save_with_checkpoint"
    ):
        manager.save(2, {"replay": {"a": np.zeros(1000)}})
    assert [entry.name for entry in tmp_path.iterdir()] == ["step_00000001"]


@pytest.mark.skipif(os.name != "posix" or os.geteuid() != 0, reason="mounting needs root")
def test_save_to_a_full_disk(tmp_path, monkeypatch):
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", str(tmp_path)], capture_output=True
    )
    if mounted.returncode:
        pytest.skip("no tmpfs here")
    try:
        manager = CheckpointManager(tmp_path, 2)
        manager.save(1, {"replay": {"a": np.arange(50_000)}})
        too_much = {"replay": {"a": np.arange(120_000)}}
        with pytest.raises(CheckpointError, match="disk full"):
            manager.save(2, too_much)
        plenty = shutil.disk_usage(tmp_path)._replace(free=1 << 40)
        monkeypatch.setattr(checkpoint.shutil, "disk_usage", lambda _: plenty)
        with pytest.raises(CheckpointError, match="disk full"):
            manager.save(2, too_much)
        assert manager.newest_valid().step == 1
        assert [entry.name for entry in tmp_path.iterdir()] == ["step_00000001"]
    finally:
        subprocess.run(["umount", str(tmp_path)], check=True)


SAVING_FOR_EVER = """
import sys, itertools, numpy as np
from pathlib import Path
from muzero.checkpoint import CheckpointManager
manager = CheckpointManager(Path(sys.argv[1]), 2)
newest = manager.newest_valid()
for step in itertools.count(0 if newest is None else newest.step + 1):
    arrays = {f"a{i}": np.full(20_000, step) for i in range(5)}
    manager.save(step, {"replay": arrays}, background=step % 2 == 0)
    print(step, flush=True)
"""


@pytest.mark.medium
@pytest.mark.parametrize("num_kills", [1, pytest.param(8, marks=pytest.mark.slow)])
def test_sigkill_while_saving(tmp_path, num_kills):
    rng = random.Random(0)
    newest = -1
    for _ in range(num_kills):
        process = subprocess.Popen(
            [sys.executable, "-c", SAVING_FOR_EVER, str(tmp_path)],
            stdout=subprocess.PIPE,
            cwd=Path(checkpoint.__file__).parents[1],
        )
        with process:
            process.stdout.readline()
            process.stdout.readline()  # a save starts when the previous one is done
            time.sleep(rng.uniform(0, 0.1))
            process.send_signal(signal.SIGKILL)
        found = CheckpointManager(tmp_path, 2, owner=False).newest_valid()
        assert found.step > newest
        newest = found.step
        assert all((array == newest).all() for array in found.arrays("replay").values())
