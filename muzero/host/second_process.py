"""Signals and the import path of the child processes of a run.

Ctrl-C and batch schedulers signal every process, but only the parent decides when to stop.
"""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager


def leave_signals_to_parent(*, grace_seconds: int | None = None) -> None:
    """Ignore SIGINT, SIGHUP and SIGTERM in this process.

    This installs handler functions rather than SIG_IGN, which subprocesses would inherit, making
    them impossible to stop with these signals.

    Args:
        grace_seconds: If set, the process exits this many seconds after a SIGTERM, in case its
            parent has no other way to stop it.
    """

    def on_sigterm(*_: object) -> None:
        if grace_seconds is not None:
            signal.alarm(grace_seconds)

    signal.signal(signal.SIGINT, lambda *_: None)
    signal.signal(signal.SIGHUP, lambda *_: None)
    signal.signal(signal.SIGTERM, on_sigterm)


@contextmanager
def blocking_hangups() -> Iterator[None]:
    """Defers SIGHUP. Processes that this thread starts meanwhile never receive it."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def import_path() -> dict[str, str]:
    """Returns the environment variable with which a child imports what this process can."""
    return {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
