"""States of NumPy's default generator whose first numbers are spread evenly over several draws.

Six independent draws of a die miss a given face once in three times, and six of these never do.
"""

from functools import lru_cache
from random import Random
from typing import Any, NamedTuple

_WORD = 2**32


class Stratum(NamedTuple):
    """One of `size` draws with the same seed."""

    number: int
    size: int


ONLY_DRAW = Stratum(0, 1)


@lru_cache(maxsize=64)
def stratified_states(seed: int, count: int) -> list[Any]:
    """Returns `count` values for `PCG64.state`.

    Their first three words of 32 bits are a Latin hypercube sample. Those decide the first three
    small integers, or the first float. Each state by itself is still uniformly random, so means
    over the draws are unbiased whatever an environment does with the numbers.
    """
    rng = Random(seed)
    columns = []
    for _ in range(3):
        offset = rng.randrange(_WORD)
        order = rng.sample(range(count), count)
        columns.append([(offset + index * _WORD // count) % _WORD for index in order])

    states = []
    for buffered, low, high in zip(*columns, strict=True):
        # From the state 0, the generator steps to its increment, which must be odd. It returns the
        # XOR of that number's halves, rotated by its six highest bits.
        output = high * _WORD + low
        upper = rng.getrandbits(57) << 1 | (~output & 1)
        words = {"state": 0, "inc": upper << 64 | (upper ^ output)}
        states.append(
            {"bit_generator": "PCG64", "state": words, "has_uint32": 1, "uinteger": buffered}
        )
    return states
