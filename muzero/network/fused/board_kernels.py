"""The loops of `muzero.network.fused.convolution`.

Boards pass in groups, whose values at the points never leave the cache: written to memory, they would cost all that is saved.
All arrays are float32 and contiguous.

Letters: `n` boards, `H, W` their sides, `P, Q` points along these, `C` and `D` channels before and after, at least `PANEL`.
"""

from typing import NamedTuple

from mcts.jit import compiled, inlined
from muzero.network.fused.fusing import empty
from muzero.network.fused.kernels import Array
from muzero.network.fused.small_products import address_of, multiply
from muzero.network.fused.vectors import prefetch

GROUP = 24
"""Boards that pass together: a multiple of the rows of any processor's tile."""


class Basis(NamedTuple):
    """What leads from the squares of a board, or of a kernel, to points; the transposes lead back."""

    down: Array
    """`[P, H]`."""
    along: Array
    """`[Q, W]`."""


class Room(NamedTuple):
    """Where kernels work; see `room_for`."""

    inputs: Array
    """`[P Q, >= GROUP C]`: a matrix for each point."""
    outputs: Array
    """`[P Q, >= GROUP D]`."""
    kernel: Array
    """`[P Q, >= C D]`."""
    half: Array
    """`[P, >= W max(C, D)]`: a board that is transformed in one direction."""


def room_for(height: int, width: int, num_channels: int) -> Room:
    """For boards of these sides, with at most so many channels before and after."""
    num_points = (height + 2) * (width + 2)
    sizes = (
        (num_points, GROUP),
        (num_points, GROUP),
        (num_points, num_channels),
        (height + 2, width),
    )
    # An odd number of cache lines from row to row, or all rows would want the same places in the cache.
    return Room(*(empty(rows, 16 * (-(-count * num_channels // 16) | 1)) for rows, count in sizes))


@inlined
def _ask_for(x: Array, board: int, part: int, num_parts: int) -> None:
    """Prefetch a part of a board: asked for bit by bit, memory arrives while the one before is worked on."""
    size = x.strides[0] // num_parts
    for offset in range(part * size, (part + 1) * size, 64):
        prefetch(address_of(x, board) + offset)


@compiled()
def _to_points(basis: Basis, x: Array, points: Array, half: Array) -> None:
    """`[n, H, W, C]` -> a matrix `[n, C]` in each row of `points`."""
    down, along = basis
    num_boards, height, width, num_channels = x.shape
    for board in range(num_boards):
        multiply(
            (len(down), height, width * num_channels),
            (address_of(down, 0), 4 * height, 4),
            (address_of(x, board), x.strides[1]),
            (address_of(half, 0), half.strides[0]),
            False,
        )
        for row in range(len(down)):
            _ask_for(x, board + 1, row, len(down))
            multiply(
                (len(along), width, num_channels),
                (address_of(along, 0), 4 * width, 4),
                (address_of(half, row), 4 * num_channels),
                (
                    address_of(points, row * len(along)) + 4 * board * num_channels,
                    points.strides[0],
                ),
                False,
            )


@compiled()
def _to_squares(basis: Basis, points: Array, x: Array, half: Array) -> None:
    """The transpose of `_to_points`."""
    down, along = basis
    num_boards, height, width, num_channels = x.shape
    for board in range(num_boards):
        for row in range(len(down)):
            _ask_for(x, board + 1, row, len(down))
            multiply(
                (width, len(along), num_channels),
                (address_of(along, 0), 4, 4 * width),
                (
                    address_of(points, row * len(along)) + 4 * board * num_channels,
                    points.strides[0],
                ),
                (address_of(half, row), 4 * num_channels),
                False,
            )
        multiply(
            (height, len(down), width * num_channels),
            (address_of(down, 0), 4, 4 * height),
            (address_of(half, 0), half.strides[0]),
            (address_of(x, board), x.strides[1]),
            False,
        )


@compiled()
def convolve_boards(
    bases: tuple[Basis, Basis, Basis], x: Array, kernel: Array, y: Array, room: Room
) -> None:
    """`x` `[n, H, W, C]` and `kernel` `[C, 3, 3, D]` -> `y` `[n, H, W, D]`; `bases` are of these three."""
    before, after = x.shape[3], y.shape[3]
    _to_points(bases[1], kernel, room.kernel, room.half)
    for first in range(0, len(x), GROUP):
        group = x[first : first + GROUP]
        _to_points(bases[0], group, room.inputs, room.half)
        for point in range(len(room.kernel)):
            multiply(
                (len(group), before, after),
                (address_of(room.inputs, point), 4 * before, 4),
                (address_of(room.kernel, point), 4 * after),
                (address_of(room.outputs, point), 4 * after),
                False,
            )
        _to_squares(bases[2], room.outputs, y[first : first + GROUP], room.half)


@compiled()
def kernel_gradient(
    bases: tuple[Basis, Basis, Basis], x: Array, to_kernel: Array, to_y: Array, room: Room
) -> None:
    """`x` of `convolve_boards` and the gradient of its `y` -> that of its kernel; `D` is a multiple of `PANEL`."""
    before, after = x.shape[3], to_y.shape[3]
    for first in range(0, len(x), GROUP):
        group = x[first : first + GROUP]
        _to_points(bases[0], group, room.inputs, room.half)
        _to_points(bases[2], to_y[first : first + GROUP], room.outputs, room.half)
        for point in range(len(room.kernel)):
            multiply(
                (before, len(group), after),
                (address_of(room.inputs, point), 4, 4 * before),
                (address_of(room.outputs, point), 4 * after),
                (address_of(room.kernel, point), 4 * after),
                first > 0,
            )
    _to_squares(bases[1], room.kernel, to_kernel, room.half)
