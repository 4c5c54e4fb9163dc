"""The temporary directory of a local Ray instance, which the next run removes after a kill."""

import fcntl
import os
import shutil
import tempfile
from pathlib import Path

_MAX_PATH_LENGTH = 40  # Ray appends about 65 characters; socket paths are limited to 107
_PREFIX, _OWNER = "muzero-", "owner.lock"


class RayDirectory:
    """A temporary directory, locked while this process lives. Abandoned ones are removed first."""

    def __init__(self) -> None:
        _remove_abandoned()
        self.path = tempfile.mkdtemp(prefix=_PREFIX)
        if len(self.path) > _MAX_PATH_LENGTH:
            os.rmdir(self.path)
            self.path = tempfile.mkdtemp(prefix=_PREFIX, dir="/tmp")
        lock = Path(self.path, _OWNER)
        aside = lock.with_suffix(".new")
        self._descriptor = os.open(aside, os.O_RDWR | os.O_CREAT, 0o600)
        fcntl.flock(self._descriptor, fcntl.LOCK_EX)
        aside.rename(lock)  # so that the file never appears unlocked

    def remove(self) -> None:
        """Removes the directory and its contents. Call it only once."""
        shutil.rmtree(self.path, ignore_errors=True)
        os.close(self._descriptor)


def _remove_abandoned() -> None:
    """Removes the directories of this user's killed fleets, which are no longer locked."""
    for place in {tempfile.gettempdir(), "/tmp"}:
        for path in Path(place).glob(f"{_PREFIX}*/{_OWNER}"):
            try:
                if path.lstat().st_uid != os.getuid():
                    continue
                descriptor = os.open(path, os.O_RDWR | os.O_NOFOLLOW)
            except OSError:  # another user's, or gone meanwhile
                continue
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(path.parent, ignore_errors=True)
            except BlockingIOError:  # its fleet is running
                pass
            finally:
                os.close(descriptor)
