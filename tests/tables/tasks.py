"""One problem, picking every row once, in each form of observation and action."""

import gymnasium
import numpy as np
from gymnasium import spaces

from muzero.envs.problems import Knapsack, Tour

TOUR = ("env=gym", "env.id=muzero.envs.problems:muzero/Tour-v0")
PICK = ("env=gym", "env.id=tests.tables.tasks:Pick-v0")


class Pick(gymnasium.Env):
    """The bounds of `worth` grow with the size. `others` actions without a row come first."""

    def __init__(
        self, form="box", size=5, options=1, others=0, row_major=True, declared=None, fixed=False
    ):
        self.fixed = fixed
        self.form, self.size, self.others = form, size, others
        self.metadata = {} if declared is None else {"muzero": {"table": declared}}
        index = np.arange(size * options)
        self.rows = index // options if row_major else index % size
        self.action_space = spaces.Discrete(others + size * options)
        box = lambda *shape: spaces.Box(0, 4 * size, shape, np.float32)  # noqa: E731
        self.observation_space = {
            "box": box(size, 2),
            "hidden": box(size, 2),
            "transposed": box(2, size),
            "global": spaces.Dict(table=box(size, 2), clock=box(2)),
            "columns": spaces.Dict(worth=box(size), taken=spaces.MultiBinary(size)),
            "matrix": spaces.Dict(edges=box(size, size), taken=spaces.MultiBinary(size)),
        }[form]

    def reset(self, *, seed=None, options=None):
        super().reset(seed=0 if self.fixed else seed)
        self.worth = self.np_random.uniform(1, 9, self.size).astype(np.float32)
        self.taken, self.clock = np.zeros(self.size, np.int8), 0
        return self._observe()

    def step(self, action):
        self.clock, reward = self.clock + 1, 0.0
        if action >= self.others:
            row = self.rows[action - self.others]
            self.taken[row], reward = 1, float(self.worth[row]) / self.clock
        observation, info = self._observe()
        return observation, reward, bool(self.taken.all()) or self.clock == 19, False, info

    def _observe(self):
        table = np.column_stack([self.worth, self.taken]).astype(np.float32)
        observation = {
            "box": table,
            "hidden": table * np.float32([1, 0]),
            "transposed": table.T.copy(),
            "global": {"table": table, "clock": np.float32([self.clock, 1])},
            "columns": {"worth": self.worth, "taken": self.taken.copy()},
            "matrix": {"edges": abs(self.worth[:, None] - self.worth), "taken": self.taken.copy()},
        }[self.form]
        is_free = (self.taken == 0) | self.taken.all()
        return observation, {"action_mask": np.append([True] * self.others, is_free[self.rows]) > 0}


class PaddedKnapsack(Knapsack):
    """Has 6 to 12 items. The other rows are zeros, and a last column marks the real ones."""

    def __init__(self):
        super().__init__(12, 2.0)
        self.observation_space = gymnasium.spaces.Box(0, 2, (12, 5), np.float32)

    def reset(self, *, seed=None, options=None):
        self.is_real = np.ones(12, bool)
        super().reset(seed=seed)
        self.is_real = np.arange(12) < self.np_random.integers(6, 13)
        self.taken = ~self.is_real
        return self._observe()

    def _observe(self):
        rows, info = super()._observe()
        return np.column_stack([rows, self.is_real]) * self.is_real[:, None], info


class LateTour(Tour):
    """Charges the whole length in the last step."""

    def reset(self, *, seed=None, options=None):
        self.total = 0.0
        return super().reset(seed=seed, options=options)

    def step(self, action):
        observation, reward, is_over, _, info = super().step(action)
        self.total += reward
        return observation, self.total * is_over, is_over, False, info


gymnasium.register("LateTour-v0", LateTour)
gymnasium.register("PaddedKnapsack-v0", PaddedKnapsack)
gymnasium.register("Pick-v0", Pick)
