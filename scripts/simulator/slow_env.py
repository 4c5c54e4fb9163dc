"""An environment that sleeps, so that many real workers can run on two cores."""

import time
from typing import Any

import gymnasium
import numpy as np

STEP_SECONDS = 0.05
MEAN_LENGTH = 20


class Slow(gymnasium.Env[Any, Any]):
    """Has the episode lengths of `NumberedWork`, and nothing to learn."""

    observation_space = gymnasium.spaces.Box(0.0, 1.0, (2,), np.float32)
    action_space = gymnasium.spaces.Discrete(2)

    def reset(self, *, seed: int | None = None, options: Any = None) -> Any:
        """Samples the length of an episode."""
        super().reset(seed=seed)
        self._left = round(MEAN_LENGTH * self.np_random.uniform(0.75, 1.25))
        return np.zeros(2, np.float32), {}

    def step(self, action: Any) -> Any:
        """Sleeps, and rewards the second action."""
        time.sleep(STEP_SECONDS)
        self._left -= 1
        return np.zeros(2, np.float32), float(action), self._left == 0, False, {}


gymnasium.register("Slow-v0", f"{__name__}:Slow", max_episode_steps=2 * MEAN_LENGTH)
