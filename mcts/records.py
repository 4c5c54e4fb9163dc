"""Named tuples that kernels pass to each other: a tree, the selection rule and an edge update.

Entry kernels (`mcts.jit.kernel`) take plain tuples, which Python passes as quickly as individual
arrays, and build the named tuples first. The compiler optimizes them away.
"""

from typing import NamedTuple

import numpy as np

from mcts.base import BoolArray, FloatArray, IntArray

# Codes for `Rule.normalization` and PUCT's `Rule.option`, in the order of `policies.NORMALIZATIONS`
# and `policies.URGENCIES`.
TREE, SIBLINGS, BOUNDS, NONE = range(4)
MINIMUM, PARENT_VALUE, MEAN = range(3)

# Entries of `Rule.scale`: the offset and inverse range for fixed normalization, the minimum range
# for adaptive normalization, and the constants of Gumbel's sigma.
OFFSET, INVERSE_RANGE, MIN_RANGE, VALUE_SCALE, MAXVISIT_INIT = range(5)


Constants = tuple[bool, bool, int, int, int, FloatArray, FloatArray, IntArray]
"""The fields of `Rule` except `is_gumbel`, which is a constant in each entry kernel."""
Trees = tuple[FloatArray, IntArray, IntArray]
"""`Tree.arrays`: the fields of `Row` except `base`."""
Roots = tuple[FloatArray, FloatArray, BoolArray]
"""Logits `[B, A]`, values `[B]` and legal actions `[B, A]` of the roots."""
Exploration = tuple[FloatArray, float, float, BoolArray]
"""Root exploration parameters.

These are the noise `[B, A]`, the Dirichlet weight or Gumbel scale, the forced-playout coefficient,
and a `[B]` mask of the rows that get noise and forced playouts.
"""
Output = tuple[
    IntArray, FloatArray, FloatArray, FloatArray, IntArray, FloatArray, FloatArray, IntArray
]
"""The arrays of a `SearchOutput`, in field order."""


class Row(NamedTuple):
    """One tree in memory, laid out as described in `mcts.layout`."""

    base: int
    """Offset of the row."""
    floats: FloatArray
    ints: IntArray
    """The same memory as `floats`, viewed as integers of the same width."""
    layout: IntArray


class Rule(NamedTuple):
    """Parameters of the selection rule."""

    is_gumbel: bool
    """Gumbel MuZero or PUCT. Constant per entry kernel, so the other rule is compiled out."""
    has_chance: bool
    expects_chance: bool
    """Whether a chance node's value is the expectation over outcomes, not the mean of visits."""
    max_depth: int
    normalization: int
    """`TREE`, `SIBLINGS`, `BOUNDS` or `NONE`."""
    option: int
    """PUCT: `MINIMUM`, `PARENT_VALUE` or `MEAN`. Gumbel: whether to use the mixed value."""
    scale: FloatArray
    """Normalization constants from `rule.scaling`."""
    exploration: FloatArray
    """PUCT only: exploration factor, indexed by the node's visit count."""
    schedule: IntArray
    """Gumbel only: `[B, N + 1]` visit count of the eligible actions, by row and simulation."""


class Recent(NamedTuple):
    """Pending update of the edge that the last simulation took from a node.

    It is written to the blocks only after selection, because a vector load would stall on the
    pending scalar store. If nothing has changed, any edge with its current statistics will do.
    """

    edge: int
    """Offset of the edge in the node's blocks."""
    q: np.floating
    visits: np.floating
