"""Kills the processes that this one has started, and their descendants, however this one ends."""

import os
import subprocess
import sys
import uuid
from contextlib import suppress

import psutil

_VARIABLE = "MUZERO_REAPER"


class Reaper:
    """A small process that waits for this one to end, and then kills all marked processes.

    The mark is an environment variable, which orphans and new process groups keep too.
    """

    def __init__(self) -> None:
        mark = uuid.uuid4().hex
        # Without SPT_NOENV, a process that changes its title overwrites its environment.
        self.variables = {_VARIABLE: mark, "SPT_NOENV": "1"}
        """The environment variables that mark a process."""
        self._process = subprocess.Popen(
            [sys.executable, "-P", __file__, mark],
            stdin=subprocess.PIPE,
            start_new_session=True,  # signals to this process's group must not reach it
        )

    def close(self) -> None:
        """Kills the marked processes that are left, and waits until that is done."""
        self._process.communicate(b"\n")  # a forked child may hold the pipe open


def _reap(mark: str) -> None:
    """Kills marked processes until there is none, since one may be starting another."""
    killed: set[psutil.Process] = set()
    while marked := {each for each in psutil.process_iter() if _has_mark(each, mark)} - killed:
        for process in marked:
            with suppress(psutil.Error):
                process.kill()
        killed |= marked


def _has_mark(process: psutil.Process, mark: str) -> bool:
    try:
        return process.uids().real == os.getuid() and process.environ().get(_VARIABLE) == mark
    except psutil.Error, OSError:
        return False


if __name__ == "__main__":
    sys.stdin.readline()  # returns when the parent sends a line or dies
    _reap(sys.argv[1])
