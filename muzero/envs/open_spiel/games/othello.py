"""Kernels for the input planes of Othello. Shapes: `B` positions, `P` planes.

A set of squares is an int64 whose bit `8 * row + column` stands for that square.
"""

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled, inlined

PLANES = (
    *("own", "opponent", "empty", "own_moves", "opponent_moves", "flippable", "stable"),
    *("frontier", "odd_region", "edge", "more_moves", "more_discs"),
)
"""The planes in order; docs/formats.md defines them."""

_FIRST_COLUMN = 0x0101010101010101
_INNER = 0x007E7E7E7E7E7E00


@inlined
def _shift(squares: int, direction: int) -> int:
    """Moves squares one step, dropping those that leave the board. `d ^ 4` is opposite to `d`."""
    axis = direction & 3
    step = 1 if axis == 0 else 6 + axis
    # A right shift extends the sign, so the top bits are cleared.
    moved = squares << step if direction < 4 else (squares >> step) & ~(-1 << (64 - step))
    if axis == 2:
        return moved
    goes_right = (axis != 1) == (direction < 4)
    return moved & ~(_FIRST_COLUMN if goes_right else _FIRST_COLUMN << 7)


@inlined
def _run(start: int, through: int, direction: int) -> int:
    """Returns the squares of `through` that follow a square of `start` without a gap."""
    run = 0
    for _ in range(7):
        run |= _shift(start | run, direction) & through
    return run


@inlined
def _moves(own: int, other: int) -> tuple[int, int]:
    """Returns the legal moves of `own`, and the discs that any of them would flip."""
    moves, flipped, empty = 0, 0, ~(own | other)
    for direction in range(8):
        run = _run(own, other, direction)
        ends = _shift(run, direction) & empty
        moves |= ends
        flipped |= _run(ends, run, direction ^ 4)
    return moves, flipped


@inlined
def _stable(own: int, other: int) -> int:
    """Returns the discs that, on each axis, are in a full line or next to an edge or stable disc.

    The stable neighbor must have the same color. Such discs can never be flipped.
    """
    discs = own | other
    full_0 = ~(_run(~discs, discs, 0) | _run(~discs, discs, 4))
    full_1 = ~(_run(~discs, discs, 1) | _run(~discs, discs, 5))
    full_2 = ~(_run(~discs, discs, 2) | _run(~discs, discs, 6))
    full_3 = ~(_run(~discs, discs, 3) | _run(~discs, discs, 7))
    result = 0
    for color in (own, other):
        stable, before = 0, -1
        while stable != before:
            before, stable = stable, color
            for axis, full in enumerate((full_0, full_1, full_2, full_3)):
                stable &= full | ~(_shift(~before, axis) & _shift(~before, axis + 4))
        result |= stable
    return result


@inlined
def _around(squares: int) -> int:
    """Returns the squares and their neighbors."""
    grown = squares
    for direction in range(8):
        grown |= _shift(squares, direction)
    return grown


@inlined
def _count(squares: int) -> int:
    count = 0
    for square in range(64):
        count += (squares >> square) & 1
    return count


@inlined
def _odd_regions(empty: int) -> int:
    """Returns the squares of the connected empty regions that have an odd size."""
    odd = 0
    for square in range(64):
        region, before = empty & (1 << square), 0
        if region == 0:
            continue
        while region != before:
            before, region = region, _around(region) & empty
        if _count(region) & 1:
            odd |= region
        empty &= ~region
    return odd


@compiled()
def square_sets(discs: npt.NDArray[np.int64]) -> npt.NDArray[np.int64]:
    """Returns the planes `[B, P]` as sets, given the mover's and the opponent's discs `[B, 2]`."""
    sets = np.empty((len(discs), len(PLANES)), np.int64)
    for index in range(len(discs)):
        own, other = discs[index, 0], discs[index, 1]
        empty = ~(own | other)
        moves, flipped = _moves(own, other)
        replies, threatened = _moves(other, own)
        planes = (
            own,
            other,
            empty,
            moves,
            replies,
            flipped | threatened,
            _stable(own, other),
            _around(empty) & ~empty,
            _odd_regions(empty),
            ~_INNER,
            -1 if _count(moves) > _count(replies) else 0,
            -1 if _count(own) > _count(other) else 0,
        )
        for plane in range(len(planes)):
            sets[index, plane] = planes[plane]
    return sets
