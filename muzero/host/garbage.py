"""Garbage collector tuning for the trainer's processes. Importing `muzero` does not apply it."""

import atexit
import gc
import sys
from functools import cache

_MIDDLE_PER_FULL = 100  # generation-1 collections per full collection; Python's default is 10


@cache
def spare_collections() -> None:
    """Make full garbage collections rare, and skip them at exit.

    PyTorch and Numba create about a million long-lived objects. Scanning them repeatedly during
    import and again at exit would take a third of a short run. Young generations are collected as
    often as before.
    """
    young, middle, _ = gc.get_threshold()
    gc.set_threshold(young, middle, _MIDDLE_PER_FULL)
    atexit.register(_skip_last_collection)


def _skip_last_collection() -> None:
    # Triton, which comes with CUDA builds of PyTorch, would print its uncollected objects as leaks.
    if "triton" not in sys.modules:
        gc.freeze()
