"""Only one process trains in a directory at a time, with or without file system locks."""

import errno
import fcntl
import json
import signal
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from muzero.storage import lock
from muzero.storage.first_start import FirstStart
from muzero.storage.lock import LOCK_FILE, RunLock

HOLD = """
import sys, time
from pathlib import Path
from muzero.storage.lock import RunLock
with RunLock(Path(sys.argv[1])):
    print("held", flush=True)
    time.sleep(60)
"""


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lock, "BEAT_SECONDS", 0.05)


@pytest.fixture
def no_locks(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(file: int, operation: int) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", fail)


def test_ctrl_c_during_acquisition_leaves_no_lock_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(file: int) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(lock.os, "fsync", interrupt)
    with pytest.raises(KeyboardInterrupt), RunLock(tmp_path):
        pass
    assert list(tmp_path.iterdir()) == []


def test_lock_is_released_when_its_process_dies(tmp_path: Path) -> None:
    with subprocess.Popen(
        [sys.executable, "-c", HOLD, str(tmp_path)], stdout=subprocess.PIPE, text=True
    ) as holder:
        assert holder.stdout is not None and holder.stdout.readline() == "held\n"
        with pytest.raises(ValueError, match=f"is being trained by process {holder.pid} on "):
            RunLock(tmp_path).__enter__()
        holder.send_signal(signal.SIGKILL)
    assert (tmp_path / LOCK_FILE).exists()
    with RunLock(tmp_path):
        pass
    assert not list(tmp_path.iterdir())


def test_heartbeat_detects_the_holder_without_locks(tmp_path: Path, no_locks: None) -> None:
    with RunLock(tmp_path), pytest.raises(ValueError, match="is being trained by"):
        RunLock(tmp_path).__enter__()
    with RunLock(tmp_path):
        pass


def test_rejected_start_keeps_the_holders_files(tmp_path: Path) -> None:
    """Without locks, detecting the holder takes a while, during which it may create files."""
    run = tmp_path / "run"
    run.mkdir()
    with RunLock(run):
        rejected = FirstStart(run, is_named=True)
        (run / "config.yaml").touch()
        rejected.roll_back()
        assert (run / "config.yaml").exists()
    rejected.roll_back()
    assert not run.exists()


@pytest.mark.parametrize("lives", [True, False])
def test_holder_on_another_machine_is_detected_by_heartbeat(tmp_path: Path, lives: bool) -> None:
    other = {"host": "elsewhere", "boot": "another", "pid": 7, "token": "t", "beat": 1}
    path, ended = tmp_path / LOCK_FILE, threading.Event()
    path.write_text(json.dumps(other))

    def beat() -> None:
        while not ended.wait(0.02):
            other["beat"] = int(str(other["beat"])) + 1
            aside = path.with_suffix(".new")
            aside.write_text(json.dumps(other))
            aside.replace(path)

    thread = threading.Thread(target=beat)
    if lives:
        thread.start()
        with pytest.raises(ValueError, match="process 7 on elsewhere"):
            RunLock(tmp_path).__enter__()
        ended.set()
        thread.join()
    else:
        with RunLock(tmp_path):
            assert json.loads(path.read_text())["boot"] != "another"


def test_read_only_directory_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> int:
        raise OSError(errno.EROFS, "Read-only file system")

    monkeypatch.setattr(lock.os, "open", fail)
    with pytest.raises(ValueError, match=r"Read-only file system.*can be evaluated"):
        RunLock(tmp_path).__enter__()


def test_full_disk_is_reported_as_such_and_leaves_no_lock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(lock.os, "pwrite", fail)
    with pytest.raises(OSError, match="No space left"):
        RunLock(tmp_path).__enter__()
    assert not list(tmp_path.iterdir())
