"""The folder of a Ray that was started for a run: removed at its end, or by the next run if it was killed."""

import fcntl
import os
import shutil
import tempfile
from pathlib import Path

_LONGEST_FOLDER = 40  # Ray appends some 65 characters, and a socket's name has at most 107
_PREFIX, _OWNER = "muzero-", "owner.lock"


class RayFolder:
    """A new folder among the temporary files, with a lock that ends with this process; abandoned ones are removed first."""

    def __init__(self) -> None:
        _remove_abandoned()
        self.path = tempfile.mkdtemp(prefix=_PREFIX)
        if len(self.path) > _LONGEST_FOLDER:
            os.rmdir(self.path)
            self.path = tempfile.mkdtemp(prefix=_PREFIX, dir="/tmp")
        lock = Path(self.path, _OWNER)
        aside = lock.with_suffix(".new")
        self._descriptor = os.open(aside, os.O_RDWR | os.O_CREAT, 0o600)
        fcntl.flock(self._descriptor, fcntl.LOCK_EX)
        aside.rename(lock)  # there, it is locked from its first moment

    def remove(self) -> None:
        """Remove it with all that Ray has left there; once."""
        shutil.rmtree(self.path, ignore_errors=True)
        os.close(self._descriptor)


def _remove_abandoned() -> None:
    """Remove the folders of this user's fleets that were killed: those whose lock nobody holds."""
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
