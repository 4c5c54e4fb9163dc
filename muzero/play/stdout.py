"""Keeps the standard output free of anything but the protocol."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from typing import TextIO


@contextmanager
def reserved_stdout() -> Iterator[TextIO]:
    """Yields the standard output, and sends everything else that is printed to standard error.

    The file descriptor is redirected too, because C++ libraries write to it directly.
    """
    sys.stdout.flush()
    with open(os.dup(1), "w", encoding="utf-8", newline="\n") as protocol:
        os.dup2(2, 1)
        try:
            with redirect_stdout(sys.stderr):
                yield protocol
        finally:
            sys.stdout.flush()
            os.dup2(protocol.fileno(), 1)
