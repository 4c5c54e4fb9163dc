"""Kernels for the input planes of Go. Shapes: `B` positions, `N` points, `P` planes."""

from functools import cache

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled, inlined

BoolArray = npt.NDArray[np.bool_]
IntArray = npt.NDArray[np.int64]

PLANES = (
    *("own", "opponent", "empty", "one_liberty", "two_liberties", "three_liberties"),
    *("illegal", "captures", "self_atari", "last_move", "last_pass"),
    *("own_area", "opponent_area", "leads"),
)
"""The planes in order; docs/formats.md defines them."""
OWN, OPPONENT, EMPTY, ONE_LIBERTY = range(4)
ILLEGAL, CAPTURES, SELF_ATARI, LAST_MOVE, LAST_PASS, OWN_AREA, OPPONENT_AREA, LEADS = range(6, 14)


@cache
def neighbors_of(size: int) -> IntArray:
    """Returns the `[N, 4]` neighbors of each point. A point is its own neighbor at an edge."""
    points = np.pad(np.arange(size * size).reshape(size, size), 1, mode="edge")
    sides = points[:-2, 1:-1], points[2:, 1:-1], points[1:-1, :-2], points[1:-1, 2:]
    return np.stack(sides, -1).reshape(-1, 4).astype(np.int64)


@inlined
def _flood(
    color: IntArray, neighbors: IntArray, start: int, members: IntArray, seen: IntArray, mark: int
) -> tuple[int, int, int]:
    """Lists the region of one color around `start` in `members`, marking visits in `seen`.

    Returns:
        Its size, its liberties if it is a chain, and a bit for each color that borders on it.
    """
    members[0], seen[start] = start, mark
    size, done, liberties, borders = 1, 0, 0, 0
    while done < size:
        for side in range(4):
            point = neighbors[members[done], side]
            if seen[point] == mark:
                continue
            seen[point] = mark
            if color[point] == color[start]:
                members[size] = point
                size += 1
            else:
                liberties += color[point] == EMPTY
                borders |= 1 << color[point]
        done += 1
    return size, liberties, borders


@compiled()
def fill_planes(planes: BoolArray, neighbors: IntArray, komi: npt.NDArray[np.float64]) -> None:
    """Derives the liberty, capture and area planes of `planes` `[B, P, N]`, in place.

    Args:
        planes: Has the stones and the illegal points set, and the derived planes cleared.
        komi: `[B]` points added to the area of the player to move; negative for Black.
    """
    num_points = planes.shape[2]
    color, members = np.empty(num_points, np.int64), np.empty(num_points, np.int64)
    seen, is_done = np.zeros(num_points, np.int64), np.empty(num_points, np.bool_)
    mark = 0
    for index in range(len(planes)):
        board, lead = planes[index], komi[index]
        for point in range(num_points):
            color[point] = board[OPPONENT, point] * OPPONENT + board[EMPTY, point] * EMPTY
            is_done[point] = False
        for start in range(num_points):
            if is_done[start]:
                continue
            mark += 1
            size, liberties, borders = _flood(color, neighbors, start, members, seen, mark)
            owner = color[start]
            if owner == EMPTY and (borders == 1 << OWN or borders == 1 << OPPONENT):
                owner = borders >> 1
            for member in range(size):
                point = members[member]
                is_done[point] = True
                if 1 <= liberties <= 3:
                    board[ONE_LIBERTY + liberties - 1, point] = True
                if owner != EMPTY:
                    board[OWN_AREA + owner, point] = True
                    lead += 1 if owner == OWN else -1
        for point in range(num_points):
            board[LEADS, point] = lead > 0
            if color[point] != EMPTY or board[ILLEGAL, point]:
                continue
            for side in range(4):
                other = neighbors[point, side]
                if color[other] == OPPONENT and board[ONE_LIBERTY, other]:
                    board[CAPTURES, point] = True
            if not board[CAPTURES, point]:
                mark += 1
                color[point] = OWN
                liberties = _flood(color, neighbors, point, members, seen, mark)[1]
                color[point] = EMPTY
                board[SELF_ATARI, point] = liberties == 1
