"""One process trains in a folder at a time, whatever the file system knows of locks."""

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
    def refuse(file: int, operation: int) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", refuse)


def test_ctrl_c_while_it_is_taken_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(file: int) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(lock.os, "fsync", interrupt)
    with pytest.raises(KeyboardInterrupt), RunLock(tmp_path):
        pass
    assert list(tmp_path.iterdir()) == []


def test_the_lock_dies_with_its_process(tmp_path: Path) -> None:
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


def test_without_locks_whoever_lives_is_seen_by_the_file_it_changes(
    tmp_path: Path, no_locks: None
) -> None:
    with RunLock(tmp_path), pytest.raises(ValueError, match="is being trained by"):
        RunLock(tmp_path).__enter__()
    with RunLock(tmp_path):
        pass


def test_a_refused_start_takes_nothing_of_the_others(tmp_path: Path) -> None:
    """Without locks it takes a while to see that somebody trains, whose first files come meanwhile."""
    run = tmp_path / "run"
    run.mkdir()
    with RunLock(run):
        refused = FirstStart(run, is_named=True)
        (run / "config.yaml").touch()
        refused.take_back()
        assert (run / "config.yaml").exists()
    refused.take_back()
    assert not run.exists()


@pytest.mark.parametrize("lives", [True, False])
def test_another_machine_is_watched_though_the_lock_is_free(tmp_path: Path, lives: bool) -> None:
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


def test_a_folder_that_may_only_be_read_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> int:
        raise OSError(errno.EROFS, "Read-only file system")

    monkeypatch.setattr(lock.os, "open", refuse)
    with pytest.raises(ValueError, match=r"Read-only file system.*can be evaluated"):
        RunLock(tmp_path).__enter__()


def test_a_full_disk_is_no_other_process_and_leaves_no_lock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(lock.os, "pwrite", refuse)
    with pytest.raises(OSError, match="No space left"):
        RunLock(tmp_path).__enter__()
    assert not list(tmp_path.iterdir())
