"""Adjustments that make MinAtar's Gymnasium environments follow the Gymnasium API."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium.vector import SyncVectorEnv

from muzero.envs.gym.simulator import FirstOfBatch


def is_minatar(env: gymnasium.Env[Any, Any]) -> bool:
    """Whether `env` is a MinAtar game, or the first of a batch. Does not import the package."""
    inner = env.unwrapped
    if isinstance(inner, FirstOfBatch) and isinstance(inner.simulator.layers[-1], SyncVectorEnv):
        inner = inner.simulator.layers[-1].envs[0].unwrapped
    return any(kind.__module__ == "minatar.gym" for kind in type(inner).__mro__)


class MinAtarAdapter(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Makes episodes reproducible from their seed, and renders uint8 images."""

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode that does not depend on the previous one."""
        # MinAtar keeps the last action across resets, and a sticky first step would repeat it.
        self.env.get_wrapper_attr("game").last_action = 0
        return self.env.reset(seed=seed, options=options)

    def render(self) -> Any:
        """Renders the game; MinAtar's own `rgb_array` holds floats from 0 to 1."""
        image: Any = self.env.render()
        if self.render_mode == "rgb_array" and image.dtype.kind == "f":
            return np.rint(255 * image).astype(np.uint8)
        return image
