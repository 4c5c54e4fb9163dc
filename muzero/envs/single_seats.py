"""One game with seats as a Gymnasium environment, for `Agent.make_env`."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

from muzero.envs.base import BatchedEnv, FloatArray, TimeStep


class SeatEnv(gymnasium.Env[FloatArray, Any]):
    """A game in which `step` plays for every seat in turn, with the trainer's frames and actions.

    The observation, `info["action_mask"]` and `info["to_play"]` belong to the seat to move, and
    are zeros after the end. The reward is the mover's; `info["rewards"]` has those of all seats.

    Args:
        batch: A batch of one game.
    """

    def __init__(self, batch: BatchedEnv) -> None:
        self._batch, self._is_running = batch, False
        self.observation_space = spaces.Box(-np.inf, np.inf, batch.spec.frame_shape, np.float32)
        self.action_space = spaces.Discrete(batch.spec.num_actions)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[FloatArray, dict[str, Any]]:
        """Starts a game whose deal derives from `seed`."""
        super().reset(seed=seed)
        self._is_running = True
        return self._seen(self._batch.reset(int(self.np_random.integers(2**63))))

    def step(self, action: int) -> tuple[FloatArray, float, bool, bool, dict[str, Any]]:
        """Plays `action`. Raises ValueError if it is illegal."""
        if not self._is_running:
            raise ValueError("no game is in progress: call reset() first")
        step = self._batch.step(np.array([action]))
        assert step.seat_rewards is not None
        terminated, truncated = bool(step.terminated[0]), bool(step.truncated[0])
        self._is_running = not (terminated or truncated)
        frame, info = self._seen(step)
        info["rewards"] = step.seat_rewards[0]
        return frame, float(step.reward[0]), terminated, truncated, info

    def close(self) -> None:
        """Closes the game."""
        self._batch.close()

    def _seen(self, step: TimeStep) -> tuple[FloatArray, dict[str, Any]]:
        shown = int(self._is_running)  # after the end, the batch already shows the next game
        mask = step.legal[0].astype(np.int8) * shown
        return step.frame[0] * shown, {"action_mask": mask, "to_play": int(step.to_play[0]) * shown}
