"""Matrix products of any shape on one core, by the tiles of `small_products.py`.

The right factor is taken a panel at a time, which stays in the nearest cache while all rows of the left one pass it.

Letters: `M` rows, `K` terms of a sum, `N` columns.
"""

import numpy as np

from mcts.jit import compiled, inlined
from muzero.network.kernels import Array
from muzero.network.small_products import multiply
from muzero.network.vectors import PANEL

_DEPTH = 128
"""Rows of a panel: half of a first cache of 32 kB."""
_LINE = 16
"""Numbers in a line of the cache."""


def multiply_with_tiles(a: Array, b: Array, out: Array) -> None:
    """`out[M, N] = a[M, K] @ b[K, N]` in float32, for `K` above 0; `out` is contiguous."""
    a_is_turned, b_is_turned = not a.flags.c_contiguous, not b.flags.c_contiguous
    _multiply(
        np.ascontiguousarray(a.T) if a_is_turned else a,
        np.ascontiguousarray(b.T) if b_is_turned else b,
        out,
        a_is_turned,
        b_is_turned,
    )


@compiled()
def _multiply(a: Array, b: Array, out: Array, a_is_turned: bool, b_is_turned: bool) -> None:
    """A factor that is turned is given as its transpose, so that one compiled form serves all."""
    left, right = (a.T if a_is_turned else a), (b.T if b_is_turned else b)
    (num_rows, depth), width = left.shape, right.shape[1]
    if len(right) != depth or out.shape != (num_rows, width):
        raise ValueError("the shapes of a matrix product do not fit")
    row_step, term_step = left.strides
    room = np.empty(_LINE + (_DEPTH + num_rows) * PANEL, np.float32)
    skip = -(_address(room) // 4) % _LINE
    lines = room[skip : len(room) - _LINE + skip].reshape(-1, PANEL)
    # Tiles write whole panels: the columns behind the last whole one are summed beside `out`.
    panel, rest = lines[:_DEPTH], lines[_DEPTH:]
    whole = width - width % PANEL
    for term in range(0, depth, _DEPTH):
        num_terms = min(_DEPTH, depth - term)
        for column in range(0, width, PANEL):
            _pack(b, b_is_turned, (term, column), (num_terms, min(PANEL, width - column)), panel)
            multiply(
                (num_rows, num_terms, PANEL),
                (_address(a) + term * term_step, row_step, term_step),
                (_address(panel), 4 * PANEL),
                (_address(out) + 4 * column, 4 * width)
                if column < whole
                else (_address(rest), 4 * PANEL),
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


@inlined
def _address(array: Array) -> int:
    """Signed, as the steps are that get added to it."""
    return np.int64(array.ctypes.data)  # type: ignore[return-value]
