"""Kernels for the Toom-Cook convolution in `muzero.accel.training.convolution`.

Boards are processed in groups small enough that their transformed values stay in the CPU cache.
Writing those values to main memory would cancel the saving. All arrays are contiguous float32.

Shapes: `n` boards, `H, W` board size, `P, Q` evaluation points per axis, `C` input channels and `D`
output channels (both at least `LANES`).
"""

from typing import NamedTuple

from mcts.jit import compiled, inlined
from muzero.accel.training.fusing import empty
from muzero.accel.training.kernels import Array
from muzero.accel.training.small_products import address_of, multiply
from muzero.accel.training.vectors import prefetch

GROUP = 24
"""Boards per group. A multiple of the tile height on every supported CPU."""


class Basis(NamedTuple):
    """Matrices that evaluate a board or a kernel at the points. Their transposes map back."""

    down: Array
    """`[P, H]` transform along the height."""
    along: Array
    """`[Q, W]` transform along the width."""


class Room(NamedTuple):
    """Scratch buffers for the kernels, allocated by `room_for`."""

    inputs: Array
    """`[P Q, >= GROUP C]` transformed inputs, one matrix per point."""
    outputs: Array
    """`[P Q, >= GROUP D]` transformed outputs."""
    kernel: Array
    """`[P Q, >= C D]` transformed convolution kernel."""
    half: Array
    """`[P, >= W max(C, D)]` one board, transformed along one axis."""


def room_for(height: int, width: int, num_channels: int) -> Room:
    """Allocate scratch buffers for this board size and up to `num_channels` channels."""
    num_points = (height + 2) * (width + 2)
    sizes = (
        (num_points, GROUP),
        (num_points, GROUP),
        (num_points, num_channels),
        (height + 2, width),
    )
    # Make the row stride an odd number of cache lines, so that rows map to different cache sets.
    return Room(*(empty(rows, 16 * (-(-count * num_channels // 16) | 1)) for rows, count in sizes))


@inlined
def _prefetch_part(x: Array, board: int, part: int, num_parts: int) -> None:
    """Prefetch one part of a board, so that loading it overlaps with work on the previous one."""
    size = x.strides[0] // num_parts
    for offset in range(part * size, (part + 1) * size, 64):
        prefetch(address_of(x, board) + offset)


@compiled()
def to_points(basis: Basis, x: Array, points: Array, half: Array) -> None:
    """Transform boards `[n, H, W, C]` into one `[n, C]` matrix per row of `points`."""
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
            _prefetch_part(x, board + 1, row, len(down))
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
def from_points(basis: Basis, points: Array, x: Array, half: Array) -> None:
    """Apply the transpose of `to_points`."""
    down, along = basis
    num_boards, height, width, num_channels = x.shape
    for board in range(num_boards):
        for row in range(len(down)):
            _prefetch_part(x, board + 1, row, len(down))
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
    """Convolve `x` `[n, H, W, C]` with `kernel` `[C, 3, 3, D]` into `y` `[n, H, W, D]`.

    `bases` holds the transforms of `x`, `kernel` and `y`, in that order.
    """
    to_points(bases[1], kernel, room.kernel, room.half)
    for first in range(0, len(x), GROUP):
        convolve_group(bases, x[first : first + GROUP], room.kernel, y[first : first + GROUP], room)


@compiled()
def convolve_group(
    bases: tuple[Basis, Basis, Basis], x: Array, kernel: Array, y: Array, room: Room
) -> None:
    """Convolve at most `GROUP` boards with a transformed kernel. `y` may be `x`."""
    before = x.shape[3]
    after = y.shape[3]
    to_points(bases[0], x, room.inputs, room.half)
    for point in range(len(kernel)):
        multiply(
            (len(x), before, after),
            (address_of(room.inputs, point), 4 * before, 4),
            (address_of(kernel, point), 4 * after),
            (address_of(room.outputs, point), 4 * after),
            False,
        )
    from_points(bases[2], room.outputs, y, room.half)


@compiled()
def kernel_gradient(
    bases: tuple[Basis, Basis, Basis], x: Array, to_kernel: Array, to_y: Array, room: Room
) -> None:
    """Compute the kernel gradient of `convolve_boards` from `x` and the output gradient `to_y`.

    `D` must be a multiple of `LANES`.
    """
    before, after = x.shape[3], to_y.shape[3]
    for first in range(0, len(x), GROUP):
        group = x[first : first + GROUP]
        to_points(bases[0], group, room.inputs, room.half)
        to_points(bases[2], to_y[first : first + GROUP], room.outputs, room.half)
        for point in range(len(room.kernel)):
            multiply(
                (before, len(group), after),
                (address_of(room.inputs, point), 4, 4 * before),
                (address_of(room.outputs, point), 4 * after),
                (address_of(room.kernel, point), 4 * after),
                first > 0,
            )
    from_points(bases[1], room.kernel, to_kernel, room.half)
