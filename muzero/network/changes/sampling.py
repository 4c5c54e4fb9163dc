"""Samples the outcome of chance from the predicted changes of a state.

Shapes: `B` batch size, `N` cells or rows, `P` planes or columns.
"""

from torch import Tensor
from torch.nn import functional as F

COPY_LOGIT = 5.0
"""An untrained transition predicts that nothing changes, with this logit."""
NEGLIGIBLE = 0.002
"""Changes with a lower probability are never sampled, since a state has hundreds of them."""
MEDIAN = 0.5
"""The random number that selects the typical outcome of chance."""


def sampling_offset(chance: Tensor) -> Tensor:
    """Converts uniform random numbers to the offsets of `sample_systematically`."""
    # The margin keeps small errors in a plane's sum from adding or removing an object.
    return 0.03 + 0.94 * chance


def sample_systematically(expected: Tensor, offset: Tensor) -> Tensor:
    """Sets the bits `[B, N, P]` where `offset` `[B]` plus a plane's sum passes an integer."""
    counts = (expected.cumsum(1) + offset[:, None, None]).floor()
    return (counts - F.pad(counts[:, :-1], (0, 0, 1, 0))).clamp(0.0, 1.0)
