"""Matrix products of any shape on one core, by the tiles of `small_products.py`.

The right factor is taken a panel at a time, which stays in the nearest cache while all rows of the left one pass it.

Letters: `M` rows, `K` terms of a sum, `N` columns.
"""

import numpy as np

from mcts.jit import compiled, inlined
from muzero.network.fused.fusing import empty
from muzero.network.fused.kernels import Array
from muzero.network.fused.small_products import address_of, multiply
from muzero.network.fused.vectors import PANEL

_DEPTH = 128
"""Rows of a panel: half of a first cache of 32 kB."""


def multiply_with_tiles(a: Array, b: Array, out: Array) -> None:
    """`out[M, N] = a[M, K] @ b[K, N]` in float32, for `K` above 0; `out` is contiguous."""
    a_is_turned, b_is_turned = not a.flags.c_contiguous, not b.flags.c_contiguous
    _multiply(
        np.ascontiguousarray(a.T) if a_is_turned else a,
        np.ascontiguousarray(b.T) if b_is_turned else b,
        out,
        empty(_DEPTH + len(a), PANEL),
        a_is_turned,
        b_is_turned,
    )


@compiled()
def _multiply(
    a: Array, b: Array, out: Array, room: Array, a_is_turned: bool, b_is_turned: bool
) -> None:
    """A factor that is turned is given as its transpose, so that one compiled form serves all."""
    left, right = (a.T if a_is_turned else a), (b.T if b_is_turned else b)
    (num_rows, depth), width = left.shape, right.shape[1]
    if len(right) != depth or out.shape != (num_rows, width):
        raise ValueError("the shapes of a matrix product do not fit")
    row_step, term_step = left.strides
    # Tiles write whole panels: the columns behind the last whole one are summed beside `out`.
    panel, rest = room[:_DEPTH], room[_DEPTH:]
    whole = width - width % PANEL
    for term in range(0, depth, _DEPTH):
        num_terms = min(_DEPTH, depth - term)
        for column in range(0, width, PANEL):
            _pack(b, b_is_turned, (term, column), (num_terms, min(PANEL, width - column)), panel)
            multiply(
                (num_rows, num_terms, PANEL),
                (address_of(a, 0) + term * term_step, row_step, term_step),
                (address_of(panel, 0), 4 * PANEL),
                (address_of(out, 0) + 4 * column, 4 * width)
                if column < whole
                else (address_of(rest, 0), 4 * PANEL),
                term > 0,
            )
    for row in range(num_rows):
        for column in range(width - whole):
            out[row, np.uint64(whole + column)] = rest[row, column]


@inlined
def _pack(
    b: Array, is_turned: bool, first: tuple[int, int], shape: tuple[int, int], panel: Array
) -> None:
    """Copy a block of the right factor, with zeros behind it: leftovers might be denormal, which is slow."""
    (term, column), (num_terms, num_columns) = first, shape
    # Unsigned places: numba would look for negative ones, number by number.
    for k in range(num_terms):
        row = np.uint64(term + k)
        if is_turned:
            for n in range(num_columns):
                panel[k, n] = b[np.uint64(column + n), row]
        else:
            for n in range(num_columns):
                panel[k, n] = b[row, np.uint64(column + n)]
        for n in range(num_columns, PANEL):
            panel[k, np.uint64(n)] = 0.0
