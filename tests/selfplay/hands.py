"""Rock, paper, scissors as a two-turn game in which the first move is hidden."""

from typing import Any

import gymnasium
import numpy as np

BEATS = np.array([[0.0, -1.0, 0.5], [1.0, 0.0, -0.5], [-0.5, 0.5, 0.0]])
"""Payoff of the row move against the column move. The equilibrium is (1/4, 1/4, 1/2)."""


class HandsEnv(gymnasium.Env[np.ndarray, int]):
    """Paper beats rock for a reward of 1, and the other two wins give 0.5."""

    observation_space = gymnasium.spaces.Box(0.0, 1.0, (1,), np.float32)
    action_space = gymnasium.spaces.Discrete(3)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        super().reset(seed=seed)
        self._shown: int | None = None
        return np.ones(1, np.float32), {"to_play": 0}

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        first, self._shown = self._shown, int(action)
        won = 0.0 if first is None else float(BEATS[action, first])
        return (
            np.ones(1, np.float32),
            won,
            first is not None,
            False,
            {"to_play": int(first is None)},
        )


gymnasium.register("Hands-v0", HandsEnv)


def exploitability(policies: np.ndarray) -> float:
    """Return the mean best-response payoff against `[2, 3]` policies, one per seat."""
    return float((BEATS @ policies.T).max(axis=0).mean())
