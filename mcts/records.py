"""What kernels pass among each other, in records: one tree, the rule that chooses, the model's answers.

An entry kernel (`mcts.jit.kernel`) takes plain tuples, which Python hands over as fast as single arrays, and makes the records first thing; they are
gone from the compiled code.
"""

from typing import NamedTuple

import numpy as np

from mcts.base import BoolArray, FloatArray, IntArray

# `Rule.normalization` and PUCT's `Rule.option`, for the names in `policies.NORMALIZATIONS` and `URGENCIES`.
TREE, SIBLINGS, BOUNDS, NONE = range(4)
MINIMUM, PARENT_VALUE, MEAN = range(3)

# Entries of `Rule.scale`: a fixed offset and inverse range, the smallest range of a moving one, and Gumbel's constants of sigma.
OFFSET, INVERSE_RANGE, MIN_RANGE, VALUE_SCALE, MAXVISIT_INIT = range(5)


Constants = tuple[bool, bool, int, int, int, FloatArray, FloatArray, IntArray]
"""A `Rule` but for `is_gumbel`, which every entry kernel knows."""
Trees = tuple[FloatArray, IntArray, IntArray]
"""`Tree.arrays`: a `Row` but for its base."""
Roots = tuple[FloatArray, FloatArray, BoolArray]
"""Logits `[B, A]`, values `[B]` and legal actions `[B, A]` of the roots."""
Exploration = tuple[FloatArray, float, float, BoolArray]
"""Noise `[B, A]`; the share of Dirichlet noise or the scale of Gumbel noise; the factor of forced playouts; `[B]` rows that get both."""
Output = tuple[
    IntArray, FloatArray, FloatArray, FloatArray, IntArray, FloatArray, FloatArray, IntArray
]
"""The arrays of a `SearchOutput`, in its order."""


class Row(NamedTuple):
    """One tree in memory; `mcts.layout` says what stands where."""

    base: int
    """Where it begins."""
    floats: FloatArray
    ints: IntArray
    """The same memory as `floats`, as integers of their width."""
    layout: IntArray


class Rule(NamedTuple):
    """How a search chooses."""

    is_gumbel: bool
    """Gumbel MuZero, else PUCT: a constant in every entry kernel, so that the other rule's code falls away."""
    has_chance: bool
    expects_chance: bool
    """Whether a chance node is worth the expectation over its outcomes, not the mean of its visits."""
    max_depth: int
    normalization: int
    """`TREE`, `SIBLINGS`, `BOUNDS` or `NONE`."""
    option: int
    """PUCT: `MINIMUM`, `PARENT_VALUE` or `MEAN`. Gumbel: whether unvisited actions have the mixed value."""
    scale: FloatArray
    """See `rule.scaling`."""
    exploration: FloatArray
    """PUCT's factor of the prior by the visits of a node; of no use to Gumbel."""
    schedule: IntArray
    """`[B, N + 1]` Gumbel's considered visits by row and simulation; of no use to PUCT."""


class Recent(NamedTuple):
    """What has just changed at a node: the edge that was taken.

    It is written to the blocks after the choice only: a load of lanes would have to wait for a number of them that is on its way
    to memory. Where nothing has changed, any edge with its own numbers will do.
    """

    edge: int
    """Its place in the blocks."""
    q: np.floating
    visits: np.floating
