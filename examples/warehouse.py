"""The puzzle of `make train` and of the tutorial: a robot pushes two crates onto two goals."""

from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt

SIDE = 6
MOVES = [(-1, 0), (0, 1), (1, 0), (0, -1)]
FLOOR = {(row, column) for row in range(SIDE) for column in range(SIDE)}
INNER = sorted(cell for cell in FLOOR if min(cell) > 0 and max(cell) < SIDE - 1)
Observation = npt.NDArray[np.float32]
Info = dict[str, Any]


class Warehouse(gymnasium.Env[Observation, Any]):
    """Each crate on a goal earns 1, and the solution 8 more."""

    observation_space = gymnasium.spaces.Box(0, 1, (3, SIDE, SIDE), np.float32)
    action_space = gymnasium.spaces.Discrete(len(MOVES))

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Observation, Info]:
        """Places everything at random, away from the walls."""
        super().reset(seed=seed)
        cells = [INNER[i] for i in self.np_random.choice(len(INNER), 5, replace=False)]
        self.robot = cells[0]
        self.crates = set(cells[1:3])
        self.goals = set(cells[3:])
        return self._observe(), {}

    def step(self, action: int) -> tuple[Observation, float, bool, bool, Info]:
        """Moves the robot, which pushes a crate if the cell beyond it is free."""
        row, column = self.robot
        down, right = MOVES[action]
        ahead = (row + down, column + right)
        beyond = (row + 2 * down, column + 2 * right)
        placed = len(self.crates & self.goals)
        if ahead in self.crates and beyond in FLOOR - self.crates:
            self.crates = self.crates - {ahead} | {beyond}
        if ahead in FLOOR - self.crates:
            self.robot = ahead

        is_solved = self.crates == self.goals
        reward = len(self.crates & self.goals) - placed + 8.0 * is_solved
        return self._observe(), reward, is_solved, False, {"is_success": is_solved}

    def _observe(self) -> Observation:
        planes = np.zeros((3, SIDE, SIDE), np.float32)
        for plane, cells in zip(planes, ({self.robot}, self.crates, self.goals), strict=True):
            for cell in cells:
                plane[cell] = 1
        return planes


gymnasium.register("Warehouse-v0", f"{__name__}:Warehouse", max_episode_steps=40)
