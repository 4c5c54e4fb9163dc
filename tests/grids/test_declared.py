"""A grid distinguishes the values that its space declares, although random play shows few."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.envs.gym.adapter import make_row
from muzero.envs.interface import saved_layout
from muzero.envs.registry import make_spec
from tests.grids.games import SIDE, Walk
from tests.train.layouts import resolved

CASES = {
    "bytes": (np.uint8, range(13), (0, 1, 2, 3)),
    "scaled": (np.int64, range(41), (0, 1, 2, 3)),
    "negative": (np.int8, range(-6, 4), (0, 1, 2, 3)),
    "gaps": (np.int32, range(2, 21), (2, 8, 14, 20)),
    "floats": (np.float32, range(10), (0, 1, 2, 3)),
    "tenths": (np.float32, np.arange(11) / 10, (0.0, 0.1, 0.2, 0.3)),
    "powers": (np.int32, [0, *2 ** np.arange(1, 15)], (0, 2, 4, 8)),
}
"""The dtype, the possible values, and those of an empty cell, the player, the goal and both."""
MOST_KEYS = 30


class Coded(Walk):
    def __init__(self, case, has_keys):
        super().__init__("codes")
        dtype, values, shown = CASES[case]
        self._shown = np.array(shown, dtype)
        self._has_keys = has_keys
        space = spaces.Box(dtype(min(values)), dtype(max(values)), (SIDE, SIDE, 2), dtype)
        keys = spaces.Box(0, MOST_KEYS, (1,), np.int64)
        self.observation_space = spaces.Dict(grid=space, keys=keys) if has_keys else space

    def shown(self, cells, num_keys=0):
        grid = np.stack([cells, np.full_like(cells, self._shown[0])], -1)
        return {"grid": grid, "keys": np.array([num_keys])} if self._has_keys else grid

    def _observe(self):
        codes, info = super()._observe()
        cells = self._shown[codes]
        cells[0, 0] = self._shown[3] if codes[0, 0] == 0 else cells[0, 0]
        return self.shown(cells), info


gymnasium.register("Coded-v0", Coded)


def count_states(case, has_keys, inputs):
    task = f"env=gym env.id={__name__}:Coded-v0 env.kwargs.case={case}"
    task += f" env.kwargs.has_keys={has_keys} replay.max_env_steps=5000 algorithm=muzero"
    env = resolved(task).env
    shown = Coded(case, has_keys).shown
    with make_row(env) as row:
        frames = np.stack([row.frames.frame(shown(*each)) for each in inputs])
    return len(np.unique(saved_layout(env).states(frames, make_spec(env).layout), axis=0))


@pytest.mark.parametrize("case", CASES)
def test_each_declared_code_has_its_own_bits(case):
    dtype, values, _ = CASES[case]
    inputs = [(np.full((SIDE, SIDE), value, dtype),) for value in values]
    assert count_states(case, False, inputs) == len(values)


def test_each_declared_count_next_to_the_grid_has_its_own_bits():
    inputs = [(np.zeros((SIDE, SIDE), np.uint8), count) for count in range(MOST_KEYS + 1)]
    assert count_states("bytes", True, inputs) == MOST_KEYS + 1
