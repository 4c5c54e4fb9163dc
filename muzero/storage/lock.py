"""Ensures that only one process trains in a run directory at a time.

A kernel file lock is released when its process ends, for whatever reason. Some file systems have no
locks, or none across machines, so the holder also writes a heartbeat to the file every few seconds,
and a later process watches for it.
"""

import contextlib
import fcntl
import json
import logging
import os
import socket
import threading
import time
import uuid
from pathlib import Path
from typing import Any, Self

from muzero.host.durable import DISK_FULL

logger = logging.getLogger(__name__)

LOCK_FILE = ".lock"
BEAT_SECONDS = 2.0
_SILENT_BEATS = 4
_TRIES = 10


class RunLock:
    """Locks a run directory for this process: `with RunLock(run_dir): train()`.

    Raises:
        ValueError: Another process is training there, or the directory is read-only.
    """

    def __init__(self, run_dir: Path) -> None:
        self._folder, self._path = run_dir, run_dir / LOCK_FILE
        self._file = -1
        self._holder = {
            "host": socket.gethostname(),
            "boot": _boot(),
            "pid": os.getpid(),
            "token": uuid.uuid4().hex,
        }
        self._released = threading.Event()
        self._thread: threading.Thread | None = None

    def __enter__(self) -> Self:
        try:
            before, is_locked = self._take()
        except OSError as error:
            if error.errno in DISK_FULL:
                raise
            raise ValueError(
                f"Cannot train in {self._folder}: {error.strerror}. A read-only run can be "
                "evaluated, inspected and played; to resume it, copy it first"
            ) from error
        is_ours = before is None
        try:
            if before is not None and not (
                is_locked and before.get("boot") == self._holder["boot"]
            ):
                self._watch(before)
            is_ours = True
            self._write(0)
            if not is_locked:  # another process may have started at the same time
                time.sleep(BEAT_SECONDS / 4)
                self._raise_if_taken()
        except BaseException as error:
            if is_ours and not isinstance(error, ValueError):  # a full disk, or Ctrl-C
                self._path.unlink(missing_ok=True)
            os.close(self._file)
            raise
        self._thread = threading.Thread(target=self._beat, name="run lock", daemon=True)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._released.set()
        if self._thread is not None:
            self._thread.join()
        with contextlib.suppress(OSError):
            self._path.unlink()
        os.close(self._file)

    def _take(self) -> tuple[dict[str, Any] | None, bool]:
        """Opens and locks the file. Returns its previous holder, if any, and whether locks work."""
        for _ in range(_TRIES):
            self._file = os.open(self._path, os.O_RDWR | os.O_CREAT, 0o644)
            try:
                fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                os.close(self._file)
                raise self._in_use_error(self._read()) from None
            except OSError:
                return self._read(), False
            with contextlib.suppress(FileNotFoundError):
                if os.path.samestat(os.fstat(self._file), os.stat(self._path)):
                    return self._read(), True
            os.close(self._file)  # its holder has exited and removed it in the meantime
        raise self._in_use_error(None)

    def _watch(self, before: dict[str, Any]) -> None:
        """Raises ValueError if the previous holder is alive, which the lock cannot show here."""
        seconds = _SILENT_BEATS * BEAT_SECONDS
        logger.info(
            "waiting %.0f s to see whether %s is still training in %s",
            seconds,
            _name(before),
            self._folder,
        )
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            time.sleep(BEAT_SECONDS / 4)
            now = self._read()
            if now is None:  # the holder has exited
                return
            if now != before:
                raise self._in_use_error(now)

    def _raise_if_taken(self) -> None:
        now = self._read()
        if now is not None and now.get("token") != self._holder["token"]:
            raise self._in_use_error(now)

    def _in_use_error(self, holder: dict[str, Any] | None) -> ValueError:
        return ValueError(
            f"{self._folder} is being trained by {_name(holder)}: wait until it ends, or stop it "
            "with Ctrl-C or SIGTERM, which saves the run"
        )

    def _beat(self) -> None:
        count = 0
        while not self._released.wait(BEAT_SECONDS):
            count += 1
            with contextlib.suppress(OSError):  # a full disk does not end the training
                self._write(count)

    def _write(self, count: int) -> None:
        line = json.dumps(self._holder | {"beat": count}).encode().ljust(256) + b"\n"
        os.pwrite(self._file, line, 0)
        os.fsync(self._file)

    def _read(self) -> dict[str, Any] | None:
        # Reopen the file, because only then does a network file system query its server.
        try:
            holder = json.loads(self._path.read_bytes())
        except OSError, ValueError:
            return None
        return holder if isinstance(holder, dict) else None


def _name(holder: dict[str, Any] | None) -> str:
    if holder is None:
        return "another process"
    return f"process {holder.get('pid')} on {holder.get('host')}"


def _boot() -> str:
    """Returns an identifier of this machine and its current boot."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    except OSError:
        return f"{socket.gethostname()}-{uuid.getnode()}"
