"""Counter-based random numbers that do not depend on batching, call order or threads.

Each search root has a 64-bit key. A node's numbers are the SplitMix64 stream (Steele, Lea and
Flood, 2014) seeded with a hash of the key and the node index. Element `i` of a stream can be
computed without the preceding ones.
"""

import numpy as np
import numpy.typing as npt

from mcts.jit import inlined

Keys = npt.NDArray[np.uint64]

_GOLDEN = np.uint64(0x9E3779B97F4A7C15)
_FIRST_FACTOR = np.uint64(0xBF58476D1CE4E5B9)
_SECOND_FACTOR = np.uint64(0x94D049BB133111EB)
_ONE = np.uint64(1)
_TO_UNIT = 2.0**-53


def draw_keys(rng: np.random.Generator, num_rows: int) -> Keys:
    """Draw one key per row. The keys determine all actions sampled during a search."""
    return rng.integers(0, 2**64, size=num_rows, dtype=np.uint64)


@inlined
def _mix(state: np.uint64) -> np.uint64:
    state = (state ^ (state >> np.uint64(30))) * _FIRST_FACTOR
    state = (state ^ (state >> np.uint64(27))) * _SECOND_FACTOR
    return state ^ (state >> np.uint64(31))


@inlined
def stream_of(key: np.uint64, node: int) -> np.uint64:
    """Return the initial state of a node's stream."""
    return _mix(_mix(key) + (np.uint64(node) + _ONE) * _GOLDEN)


@inlined
def bits(stream: np.uint64, index: int) -> np.uint64:
    """Return element `index` of a stream as 64 random bits."""
    return _mix(stream + (np.uint64(index) + _ONE) * _GOLDEN)


@inlined
def uniform(stream: np.uint64, index: int) -> float:
    """Return element `index` of a stream as a multiple of 2^-53 in [0, 1)."""
    return float(bits(stream, index) >> np.uint64(11)) * _TO_UNIT
