"""Handles a standard output whose reader, such as `head` or `tee`, has exited."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager


def discard_output() -> None:
    """Redirects the standard output to the null device, so that later writes succeed."""
    with open(os.devnull, "wb") as null:
        os.dup2(null.fileno(), sys.stdout.fileno())


def discard_closed_terminal() -> None:
    """Redirects to the null device those standard streams whose terminal has been closed."""
    for descriptor in (1, 2):
        try:
            os.write(descriptor, b"")
        except OSError:
            with open(os.devnull, "wb") as null:
                os.dup2(null.fileno(), descriptor)


@contextmanager
def ignoring_closed_output() -> Iterator[None]:
    """Leaves the block quietly if it prints to a closed pipe."""
    try:
        yield
        print(end="", flush=True)  # otherwise buffered text fails when the interpreter exits
    except BrokenPipeError:
        discard_output()
