"""File lock that lets one process compile a function while the others wait for the result."""

import fcntl
import os
import time
from typing import Any

from mcts.compile_time import add_wait

_TIMEOUT_SECONDS = 120.0  # timeout, in case the process that holds the lock is suspended
_POLL_SECONDS = 0.05


class SharedCache:
    """Wraps a function's Numba cache, holding a lock from a cache miss until the code is saved.

    Without the lock, all processes of a run would spend a minute compiling the same kernels on a
    new machine.
    """

    def __init__(self, cache: Any) -> None:
        self._cache = cache
        self._lock: int | None = None  # file descriptor

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cache, name)

    def has_code(self) -> bool:
        """Return whether code for the current sources has been saved, for any argument types."""
        return bool(self._cache._cache_file._load_index())

    def load_overload(self, signature: Any, context: Any) -> Any:
        """Return the cached code, or None if the caller must compile and call `save_overload`."""
        found = self._cache.load_overload(signature, context)
        if found is None and self._acquire():
            found = self._cache.load_overload(signature, context)
            if found is not None:
                self._release()
        return found

    def save_overload(self, signature: Any, code: Any) -> None:
        """Save the compiled code and release the lock."""
        try:
            self._cache.save_overload(signature, code)
        finally:
            self._release()

    def _acquire(self) -> bool:
        """Wait for the lock and return whether it was newly acquired.

        If so, another process may have compiled the function in the meantime.
        """
        if self._lock is not None:  # recursive function, or an earlier compilation failed
            return False
        try:
            os.makedirs(self._cache.cache_path, exist_ok=True)
            path = os.path.join(self._cache.cache_path, f"{self._cache._impl.filename_base}.lock")
            lock = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        except OSError:
            return False
        deadline = time.monotonic() + _TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                time.sleep(_POLL_SECONDS)
                add_wait(_POLL_SECONDS)
            except OSError:  # the file system does not support locks
                break
            else:
                self._lock = lock
                return True
        os.close(lock)
        return False

    def _release(self) -> None:
        if self._lock is not None:
            os.close(self._lock)
            self._lock = None
