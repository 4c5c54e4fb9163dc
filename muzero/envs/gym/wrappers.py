"""Gymnasium wrappers that are applied both in training and in the Python API."""

from collections.abc import Mapping
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

from muzero.envs.gym.frames import MASK

AnyEnv = gymnasium.Env[Any, Any]
Info = dict[str, Any]


def layers(env: AnyEnv) -> list[AnyEnv]:
    """Returns the wrappers of `env` from the outside in, followed by the environment itself."""
    found = [env]
    while isinstance(found[-1], gymnasium.Wrapper):
        found.append(found[-1].env)
    return found


def with_masks(env: AnyEnv) -> AnyEnv:
    """Wraps `env` so that `info` has the action mask, if it has an `action_masks()` method."""
    is_needed = env.has_wrapper_attr("action_masks") and not isinstance(env, RepeatedActions)
    return MaskInInfo(env) if is_needed else env


def repeated(env: AnyEnv, times: int | None) -> AnyEnv:
    """Wraps `env` to repeat each action `times` times; None (not chosen yet) means once."""
    return env if times in (None, 1) else RepeatedActions(with_masks(env), times)


class MaskInInfo(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Writes what `action_masks()` returns to `info["action_mask"]`."""

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, Info]:
        """Resets the environment and adds the mask to `info`."""
        observation, info = self.env.reset(seed=seed, options=options)
        return observation, self._with_mask(info)

    def step(self, action: Any) -> tuple[Any, Any, bool, bool, Info]:
        """Steps the environment and adds the mask to `info`, unless the episode ended."""
        observation, reward, terminated, truncated, info = self.env.step(action)
        if terminated or truncated:
            return observation, reward, terminated, truncated, info
        return observation, reward, terminated, truncated, self._with_mask(info)

    def _with_mask(self, info: Info) -> Info:
        if MASK in info:
            return info
        mask = self.env.get_wrapper_attr("action_masks")()
        # Per-choice masks stay nested, because their lengths may differ.
        is_nested = isinstance(mask, tuple | list) and not all(map(np.isscalar, mask))
        if not (is_nested or isinstance(mask, Mapping)):
            mask = np.asarray(mask)
        return {**info, MASK: mask}


class RepeatedActions(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Repeats each action and sums the rewards; stops at an episode end or an illegal action.

    An action with several parts is played only once whenever the environment provides a mask.
    """

    def __init__(self, env: AnyEnv, times: int) -> None:
        super().__init__(env)
        self.times = times

    def step(self, action: Any) -> tuple[Any, Any, bool, bool, Info]:
        """Plays `action` up to `times` times."""
        total: Any = 0.0
        for _ in range(self.times):
            observation, reward, terminated, truncated, info = self.env.step(action)
            total = total + reward
            if terminated or truncated or not self._is_legal(action, observation, info):
                break
        return observation, total, terminated, truncated, info

    def _is_legal(self, action: Any, observation: Any, info: Info) -> bool:
        mask = info.get(MASK)
        if mask is None and isinstance(observation, dict):
            mask = observation.get(MASK)
        if mask is None:
            return True
        space = self.env.action_space
        return isinstance(space, spaces.Discrete) and bool(mask[int(action) - int(space.start)])
