"""Signal handling for the child processes of a run.

Ctrl-C and batch schedulers signal every process, but only the parent decides when to stop.
"""

import signal


def leave_signals_to_parent(*, grace_seconds: int | None = None) -> None:
    """Ignore SIGINT and SIGTERM in this process.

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
    signal.signal(signal.SIGTERM, on_sigterm)
