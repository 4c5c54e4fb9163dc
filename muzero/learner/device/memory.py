"""Tunes glibc's allocator for the learner's allocation pattern."""

import ctypes
from functools import cache

M_TRIM_THRESHOLD = -1
M_MMAP_THRESHOLD = -3
MMAP_THRESHOLD_BYTES = 32 * 2**20  # glibc's maximum
TRIM_THRESHOLD_BYTES = 2**30


@cache
def keep_freed_memory() -> bool:
    """Lets this process keep up to 1 GiB of freed memory. Returns False without glibc.

    Each CPU learner step frees its activations and then allocates as much again. By default, glibc
    returns that memory to the kernel, which has to zero thousands of pages per step. With supports
    of 601 atoms, this took a third of the step's time.
    """
    try:
        mallopt = ctypes.CDLL(None).mallopt
    except AttributeError:
        return False
    return bool(
        mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES)
        and mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD_BYTES)
    )
