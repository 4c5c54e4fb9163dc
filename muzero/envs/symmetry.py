"""Board symmetries: joint transforms of a board and its actions that leave the game unchanged.

Shapes: `G` symmetries, `C` cells of the board, `D` channels of a frame, `A` actions.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import permutations

import numpy as np
import numpy.typing as npt

IndexArray = npt.NDArray[np.int64]


@dataclass(frozen=True, slots=True, eq=False)
class Symmetries:
    """Matching permutations of cells, actions and channels. Symmetry 0 is the identity."""

    cells: IndexArray
    """`[G, C]`: transformed cell `i` is original cell `cells[g, i]`, in row-major order."""
    actions: IndexArray
    """`[G, A]`: action `a` becomes `actions[g, a]` on the transformed board."""
    channels: IndexArray | None = None
    """`[G, D]`: transformed channel `d` is original channel `channels[g, d]`; None if unchanged."""

    def __len__(self) -> int:
        return len(self.cells)

    def subset(self, numbers: Sequence[int]) -> "Symmetries":
        """Returns the symmetries at the indices `numbers`, the first of which must be 0."""
        which = list(numbers)
        channels = None if self.channels is None else self.channels[which]
        return Symmetries(self.cells[which], self.actions[which], channels)

    def turn(self, frames: npt.NDArray[np.generic], number: int) -> npt.NDArray[np.generic]:
        """Applies symmetry `number` to frames of shape `[..., D, H, W]`."""
        board = frames if self.channels is None else frames[..., self.channels[number], :, :]
        return board.reshape(*board.shape[:-2], -1)[..., self.cells[number]].reshape(board.shape)


def dihedral(height: int, width: int, num_actions: int) -> Symmetries:
    """Returns the rotations and reflections of a board: eight if square, otherwise four.

    The first actions are the cells in row-major order. Any further actions (pass) are unchanged.
    """
    cells = _turned_rectangle(height, width)
    return Symmetries(cells, _actions_of_cells(cells, num_actions))


def half_turn(height: int, width: int, num_actions: int) -> Symmetries:
    """Returns the identity and the 180-degree rotation, with actions as in `dihedral`."""
    board = np.arange(height * width)
    cells = np.stack([board, board[::-1]])
    return Symmetries(cells, _actions_of_cells(cells, num_actions))


def mirror_columns(height: int, width: int) -> Symmetries:
    """Returns the identity and left-right reflection of a board whose actions are columns."""
    board = np.arange(height * width).reshape(height, width)
    columns = np.arange(width)
    return Symmetries(
        np.stack([board.reshape(-1), board[:, ::-1].reshape(-1)]),
        np.stack([columns, columns[::-1]]),
    )


def triangle(side: int, num_actions: int) -> Symmetries:
    """Returns the six symmetries of a triangular board of hexagons.

    The board is the half `row + column < side` of a `side` x `side` square. Actions are cells, as
    in `dihedral`. Cells outside the triangle are unchanged.
    """
    row, column = np.divmod(np.arange(side * side), side)
    axes = np.stack([row, column, side - 1 - row - column])
    cells = _turned_axes(axes, axes.min(axis=0) >= 0, signs=(1,))
    return Symmetries(cells, _actions_of_cells(cells, num_actions))


def hexagon(radius: int, num_actions: int) -> Symmetries:
    """Returns the twelve symmetries of a hexagonal board with `radius` cells along each edge.

    The board is the band `|row - column| < radius` of a square with `2 radius - 1` rows. Actions
    are cells, as in `dihedral`. Cells outside the hexagon are unchanged.
    """
    side = 2 * radius - 1
    row, column = np.divmod(np.arange(side * side), side)
    row, column = row - (radius - 1), column - (radius - 1)
    axes = np.stack([row, -column, column - row])
    cells = _turned_axes(axes, np.abs(axes).max(axis=0) < radius, signs=(1, -1))
    return Symmetries(cells, _actions_of_cells(cells, num_actions))


def edges_of_boxes(rows: int, columns: int) -> Symmetries:
    """Returns the rotations and reflections of `rows` x `columns` boxes whose actions are edges.

    The actions are the horizontal edges in row-major order, then the vertical ones. Each dot, in
    row-major order, has three cells: the edge to its right, the edge below it and the box between
    them. Cells without an edge or box (at the last dots) are unchanged.
    """
    height, width = 2 * rows + 1, 2 * columns + 1  # dots, edges and boxes interleaved
    lattice = np.arange(height * width).reshape(height, width)
    # Each dot has four lattice points: dot, right edge, lower edge, box; -1 beyond the board.
    padded = np.pad(lattice, ((0, 1), (0, 1)), constant_values=-1)
    right, below, box = padded[0::2, 1::2], padded[1::2, 0::2], padded[1::2, 1::2]
    place_of_cell = np.stack([right, below, box], axis=-1).reshape(-1)
    place_of_action = np.concatenate([right[:, :columns].reshape(-1), below[:rows].reshape(-1)])
    turned = _turned_rectangle(height, width)
    cell_at = np.zeros(lattice.size, np.int64)
    exists = place_of_cell >= 0
    cell_at[place_of_cell[exists]] = np.flatnonzero(exists)
    cells = np.tile(np.arange(place_of_cell.size), (len(turned), 1))
    cells[:, exists] = cell_at[turned[:, place_of_cell[exists]]]
    action_at = np.zeros(lattice.size, np.int64)
    action_at[place_of_action] = np.arange(place_of_action.size)
    # Actions need the destination of each lattice point: the inverse of the source permutation.
    return Symmetries(cells, action_at[np.argsort(turned, axis=1)[:, place_of_action]])


def mirrored_steps(height: int, width: int, directions: Sequence[int], kinds: int) -> Symmetries:
    """Returns the identity and left-right reflection of a board whose actions are steps.

    An action is (row, column, direction, kind), with the last varying fastest. `directions[d]` is
    the mirror image of direction `d`. Kinds are unchanged.
    """
    board = np.arange(height * width).reshape(height, width)
    actions = np.arange(board.size * len(directions) * kinds)
    by_part = actions.reshape(height, width, len(directions), kinds)
    # The reflection is its own inverse, so source and destination permutations are equal.
    mirrored = by_part[:, ::-1][:, :, list(directions)]
    return Symmetries(
        np.stack([board.reshape(-1), board[:, ::-1].reshape(-1)]),
        np.stack([actions, mirrored.reshape(-1)]),
    )


def slides(height: int, width: int, steps: Sequence[tuple[int, int]]) -> Symmetries:
    """Returns the rotations and reflections of a board whose actions are directions.

    Action `a` moves by `steps[a]`, given as (rows, columns). There are eight symmetries for a
    square and four for a rectangle.
    """
    cells = _turned_rectangle(height, width)
    actions = np.zeros((len(cells), len(steps)), np.int64)
    for number, place in enumerate(np.argsort(cells, axis=1)):
        for action, (down, right) in enumerate(steps):
            # Any two cells with this offset; a backward step cannot start in row or column 0.
            start = (max(-down, 0), max(-right, 0))
            ends = (start, (start[0] + down, start[1] + right))
            (top, left), (bottom, end) = (divmod(int(place[r * width + c]), width) for r, c in ends)
            actions[number, action] = list(steps).index((bottom - top, end - left))
    return Symmetries(cells, actions)


def _turned_rectangle(height: int, width: int) -> IndexArray:
    """Returns the `[8 or 4, height * width]` rotations and reflections, as `Symmetries.cells`."""
    board = np.arange(height * width).reshape(height, width)
    turns = range(4) if height == width else (0, 2)
    turned = [np.rot90(side, turn) for side in (board, board[:, ::-1]) for turn in turns]
    return np.stack([each.reshape(-1) for each in turned])


def _turned_axes(
    axes: IndexArray, inside: npt.NDArray[np.bool_], signs: tuple[int, ...]
) -> IndexArray:
    """Returns `[G, C]` cell permutations for every order and sign of `axes[3, C]`.

    Cells that are not `inside` are unchanged.
    """
    number = {tuple(axes[:, cell]): cell for cell in np.flatnonzero(inside).tolist()}
    turned = []
    for sign in signs:
        for order in permutations(range(3)):
            cells = np.arange(axes.shape[1])
            cells[inside] = [number[tuple(place)] for place in (sign * axes[list(order)]).T[inside]]
            turned.append(cells)
    return np.stack(turned)


def _actions_of_cells(cells: IndexArray, num_actions: int) -> IndexArray:
    """Returns `[G, num_actions]` permutations; actions beyond the cells are unchanged."""
    actions = np.tile(np.arange(num_actions), (len(cells), 1))
    actions[:, : cells.shape[1]] = np.argsort(cells, axis=1)
    return actions
