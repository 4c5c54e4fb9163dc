"""Seeds and restores Python's and NumPy's global generators, which a user's code may use."""

import random
from collections.abc import Iterator
from contextlib import contextmanager

import numpy as np


@contextmanager
def global_generators_restored() -> Iterator[None]:
    """Undoes all use of Python's and NumPy's global generators."""
    python_state, numpy_state = random.getstate(), np.random.get_state()
    try:
        yield
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)


@contextmanager
def seeded_globals(key: int) -> Iterator[None]:
    """Seeds Python's and NumPy's global generators for a while, since many games use them."""
    with global_generators_restored():
        random.seed(key)
        np.random.seed(key % 2**32)
        yield
