"""The 8-puzzle as a Gymnasium environment, to plan with its own rules (docs/own_problem.md)."""

from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces

SIDE = 3
MOVES = ((-1, 0), (0, 1), (1, 0), (0, -1))
SOLVED = tuple(range(SIDE * SIDE))
Observation = npt.NDArray[np.int64]


class SlidingPuzzle(gymnasium.Env[Observation, int]):
    """An action moves the gap, which is tile 0. Sorting the tiles earns 1 and ends the episode.

    Args:
        max_shuffles: Each puzzle is up to this many random moves away from the solution.
    """

    def __init__(self, max_shuffles: int = 40) -> None:
        self.observation_space = spaces.MultiDiscrete([len(SOLVED)] * len(SOLVED))
        self.action_space = spaces.Discrete(len(MOVES))
        self.max_shuffles, self.tiles = max_shuffles, SOLVED

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Observation, dict[str, Any]]:
        """Shuffles the tiles, never undoing the previous move."""
        super().reset(seed=seed)
        self.tiles, backward = SOLVED, -1
        num_left = self.np_random.integers(1, self.max_shuffles + 1)
        while num_left > 0 or self.tiles == SOLVED:
            moves = [move for move in np.flatnonzero(self.action_masks()) if move != backward]
            move = self.np_random.choice(moves)
            self.step(move)
            num_left, backward = num_left - 1, (move + 2) % len(MOVES)
        return np.array(self.tiles), {}

    def step(self, action: int) -> tuple[Observation, float, bool, bool, dict[str, Any]]:
        """Swaps the gap with its neighbor."""
        tiles, gap = list(self.tiles), self.tiles.index(0)
        neighbor = gap + MOVES[action][0] * SIDE + MOVES[action][1]
        tiles[gap], tiles[neighbor] = tiles[neighbor], 0
        self.tiles = tuple(tiles)
        is_solved = self.tiles == SOLVED
        return np.array(tiles), float(is_solved), is_solved, False, {}

    def action_masks(self) -> list[bool]:
        """Returns the moves that keep the gap on the board."""
        row, column = divmod(self.tiles.index(0), SIDE)
        return [0 <= row + down < SIDE and 0 <= column + right < SIDE for down, right in MOVES]

    def get_state(self) -> tuple[int, ...]:
        """Returns everything that a step depends on."""
        return self.tiles

    def set_state(self, state: tuple[int, ...]) -> None:
        """Restores a result of `get_state`."""
        self.tiles = state


gymnasium.register("SlidingPuzzle-v0", SlidingPuzzle, max_episode_steps=60)
