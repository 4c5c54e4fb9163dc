"""Ctrl-C handling for commands, including while libraries are being imported."""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

INTERRUPTED = 130
"""Exit status after a Ctrl-C that saved nothing."""

_is_interrupted = False
_deferring = threading.local()


@contextmanager
def recording_interrupts() -> Iterator[None]:
    """Raises KeyboardInterrupt on Ctrl-C and records it for `raise_if_interrupted`."""
    global _is_interrupted
    try:
        with _on_ctrl_c(_interrupt), plain_interrupt():
            yield
    finally:
        _is_interrupted = False


def raise_if_interrupted() -> None:
    """Raises KeyboardInterrupt if an earlier Ctrl-C did not end the command.

    Some libraries swallow every exception that is raised while they import a submodule.
    """
    if _is_interrupted:
        raise KeyboardInterrupt


@contextmanager
def plain_interrupt() -> Iterator[None]:
    """Raises KeyboardInterrupt in place of an exception that Ctrl-C has caused.

    C++ extension modules wrap it in an ImportError while they load. OmegaConf fails while it cleans
    up after it.
    """
    try:
        yield
    except Exception as error:
        cause = error.__cause__
        while isinstance(cause, Exception):
            cause = cause.__cause__
        if isinstance(cause, KeyboardInterrupt):
            raise cause from None
        raise_if_interrupted()
        raise


@contextmanager
def exit_on_interrupt() -> Iterator[None]:
    """Makes Ctrl-C exit immediately. For a command's imports, when there is nothing to save."""
    with _on_ctrl_c(_exit):
        yield


@contextmanager
def deferring_stops() -> Iterator[None]:
    """Marks an exchange with other processes, which `raise_when_safe` lets finish."""
    outer, _deferring.stops = getattr(_deferring, "stops", None), []
    try:
        yield
    finally:
        stops, _deferring.stops = _deferring.stops, outer
        if stops:
            raise_when_safe(stops[0])


def raise_when_safe(stop: BaseException) -> None:
    """Raises `stop` in a signal handler, or at the end of an active `deferring_stops` block."""
    if (stops := getattr(_deferring, "stops", None)) is None:
        raise stop
    stops.append(stop)


def _interrupt(*_: object) -> None:
    global _is_interrupted
    _is_interrupted = True
    raise KeyboardInterrupt


def _exit(*_: object) -> None:
    os.write(2, b"stopped\n")
    os._exit(INTERRUPTED)


@contextmanager
def _on_ctrl_c(handler: Callable[..., None]) -> Iterator[None]:
    """Installs `handler` for SIGINT, unless the signal is ignored or has a foreign handler."""
    before = signal.getsignal(signal.SIGINT)
    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or before not in (signal.default_int_handler, _interrupt):
        yield
        return
    signal.signal(signal.SIGINT, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)
