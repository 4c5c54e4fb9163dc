"""Single-core matrix multiplication of any shape, using the tiles in `small_products.py`.

The right operand is processed one panel at a time. The panel stays in the L1 cache while all rows
of the left operand are multiplied with it.

Shapes: `M` rows, `K` inner dimension, `N` columns.
"""

import numpy as np

from mcts.jit import compiled, inlined
from muzero.accel.training.fusing import empty
from muzero.accel.training.kernels import Array
from muzero.accel.training.small_products import address_of, multiply
from muzero.accel.training.vectors import PANEL

_DEPTH = 128
"""Rows per panel, chosen to fill half of a 32 kB L1 cache."""


def multiply_with_tiles(a: Array, b: Array, out: Array) -> None:
    """Compute `out[M, N] = a[M, K] @ b[K, N]` in float32, for `K > 0` and contiguous `out`."""
    transpose_a, transpose_b = not a.flags.c_contiguous, not b.flags.c_contiguous
    multiply_panels(
        np.ascontiguousarray(a.T) if transpose_a else a,
        np.ascontiguousarray(b.T) if transpose_b else b,
        out,
        panel_scratch(len(a)),
        transpose_a,
        transpose_b,
    )


def panel_scratch(num_rows: int) -> Array:
    """Return the scratch memory of `multiply_panels`, for results of up to `num_rows` rows."""
    return empty(_DEPTH + num_rows, PANEL)


@compiled()
def multiply_panels(
    a: Array, b: Array, out: Array, scratch: Array, transpose_a: bool, transpose_b: bool
) -> None:
    """Multiply, taking column-major operands as transposes so that one signature covers all."""
    left, right = (a.T if transpose_a else a), (b.T if transpose_b else b)
    (num_rows, depth), width = left.shape, right.shape[1]
    if len(right) != depth or out.shape != (num_rows, width):
        raise ValueError("the shapes of a matrix multiplication do not fit")
    row_step, term_step = left.strides
    # Tiles write whole panels, so the columns after the last whole panel accumulate in scratch
    # memory.
    panel, rest = scratch[:_DEPTH], scratch[_DEPTH:]
    whole = width - width % PANEL
    for term in range(0, depth, _DEPTH):
        num_terms = min(_DEPTH, depth - term)
        for column in range(0, width, PANEL):
            _pack(b, transpose_b, (term, column), (num_terms, min(PANEL, width - column)), panel)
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
    b: Array, transposed: bool, first: tuple[int, int], shape: tuple[int, int], panel: Array
) -> None:
    """Copy a block of the right operand, zero-padded: stale values might be slow denormals."""
    (term, column), (num_terms, num_columns) = first, shape
    # Unsigned indices stop numba from checking every access for a negative index.
    for k in range(num_terms):
        row = np.uint64(term + k)
        if transposed:
            for n in range(num_columns):
                panel[k, n] = b[np.uint64(column + n), row]
        else:
            for n in range(num_columns):
                panel[k, n] = b[row, np.uint64(column + n)]
        for n in range(num_columns, PANEL):
            panel[k, np.uint64(n)] = 0.0
