"""Python's collector of garbage in the trainer's own processes; a program that imports `muzero` keeps its own."""

import atexit
import gc
from functools import cache

_MIDDLE_PER_FULL = 100  # collections; Python's own number is 10


@cache
def spare_collections() -> None:
    """Look through all objects seldom, and not at all when the process ends.

    Torch and numba bring a million objects that stay. Searching them for garbage again and again while they load, and once more
    at the end, would be a third of a short run. Young garbage is collected as often as ever.
    """
    young, middle, _ = gc.get_threshold()
    gc.set_threshold(young, middle, _MIDDLE_PER_FULL)
    atexit.register(gc.freeze)
