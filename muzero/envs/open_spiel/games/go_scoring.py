"""Reads and scores the stones of a Go position."""

from collections.abc import Collection

import numpy as np
import pyspiel

BLACK = 0
WHITE = 1

Stones = tuple[frozenset[int], frozenset[int]]
"""The points of the black and of the white stones, numbered like actions."""


def stones_of(state: pyspiel.State) -> Stones:
    """Returns the stones on the board, even if the game is over."""
    planes = np.reshape(state.observation_tensor(BLACK), (4, -1))
    black, white = (frozenset(np.flatnonzero(planes[p]).tolist()) for p in (BLACK, WHITE))
    return black, white


def ends_by_repetition(state: pyspiel.State) -> bool:
    """Whether this is a game of Go that OpenSpiel ended as a draw because a position recurred."""
    game = state.get_game()
    if game.get_type().short_name != "go" or not state.is_terminal() or any(state.returns()):
        return False
    *earlier, last = state.history()
    if last == game.num_distinct_actions() - 1:  # a pass repeats nothing
        return False
    if len(earlier) + 1 < game.max_game_length():
        return True
    replayed = game.new_initial_state()  # at the move limit, a draw may also be a tie
    positions = {stones_of(replayed)}
    for action in earlier:
        replayed.apply_action(action)
        positions.add(stones_of(replayed))
    return stones_of(state) in positions


def area_result(state: pyspiel.State, dead: Collection[int] = ()) -> float:
    """Returns Black's result (1, 0 or -1) by area and komi, after removing `dead`."""
    game = state.get_game()
    area = area_difference(stones_of(state), game.get_parameters()["board_size"], dead)
    return float(np.sign(area - effective_komi(game)))


def effective_komi(game: pyspiel.Game) -> float:
    """Returns the komi plus the point per handicap stone with which OpenSpiel compensates White."""
    return float(game.get_parameters()["komi"] + len(stones_of(game.new_initial_state())[BLACK]))


def area_difference(stones: Stones, size: int, dead: Collection[int] = ()) -> int:
    """Returns Black's area minus White's under Tromp-Taylor rules, after removing `dead`."""
    black, white = areas(stones, size, dead)
    return black - white


def areas(stones: Stones, size: int, dead: Collection[int] = ()) -> tuple[int, int]:
    """Returns Black's area and White's, after removing `dead`.

    A player's area is their stones and the empty regions that touch only their stones.
    """
    black, white = (points.difference(dead) for points in stones)
    black_area, white_area = len(black), len(white)
    empty = set(range(size * size)) - black - white
    while empty:
        region, border = [empty.pop()], set()
        for point in region:  # grows during the loop
            for neighbour in _neighbours(point, size):
                border.add(neighbour)
                if neighbour in empty:
                    empty.remove(neighbour)
                    region.append(neighbour)
        if border & black and not border & white:
            black_area += len(region)
        elif border & white and not border & black:
            white_area += len(region)
    return black_area, white_area


def _neighbours(point: int, size: int) -> list[int]:
    row, column = divmod(point, size)
    near = ((row - 1, column), (row + 1, column), (row, column - 1), (row, column + 1))
    return [r * size + c for r, c in near if 0 <= r < size and 0 <= c < size]
