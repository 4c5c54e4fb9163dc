"""One deterministic game, as a single environment and as batched simulators."""

import gymnasium
import numpy as np
from gymnasium import spaces
from gymnasium.vector import AutoresetMode, SyncVectorEnv, VectorEnv

LIMIT = 6


class Walk(gymnasium.Env):
    """Adds the action to a position. Episodes terminate at 7 or more, or are truncated."""

    observation_space = spaces.Box(0, 50, (2,), np.float32)
    action_space = spaces.Discrete(3)

    def reset(self, *, seed=None, options=None):
        self.position = self.time = 0
        return self._seen(), self._info()

    def step(self, action):
        assert self._info()["action_mask"][action]
        self.position, self.time = self.position + int(action), self.time + 1
        ends = self.position >= 7, self.time >= LIMIT
        return self._seen(), 1.0 + self.position, *ends, self._info()

    def _seen(self):
        return np.array([self.position, self.time], np.float32)

    def _info(self):
        mask = np.arange(3) != (self.position + self.time) % 3
        return {"action_mask": mask & (self.position < 7), "square": float(self.position**2)}


class Walks(VectorEnv):
    """`Walk` in arrays that it overwrites. With autoreset, it cannot reset single environments."""

    single_observation_space, single_action_space = Walk.observation_space, Walk.action_space

    def __init__(self, num_envs, mode="NextStep", library="numpy", declared=True):
        self.num_envs, self.mode = num_envs, AutoresetMode(mode)
        self.metadata = {"autoreset_mode": self.mode} if declared else {}
        self.state = np.zeros((num_envs, 2), np.float32)
        self.tensor = np.asarray
        if library == "torch":
            import torch

            self.tensor = torch.as_tensor
        elif library == "jax":
            import jax.numpy

            self.tensor = jax.numpy.array

    def reset(self, *, seed=None, options=None):
        is_partial = options is not None and self.mode is AutoresetMode.DISABLED
        self.state[np.asarray(options["reset_mask"]) if is_partial else slice(None)] = 0
        self.ended = np.zeros(self.num_envs, bool)
        return self.tensor(self.state), self._info()

    def step(self, actions):
        assert type(actions) is type(self.tensor(self.state))
        self.state += np.stack([np.asarray(actions), np.ones(self.num_envs)], axis=1)
        reward = 1.0 + self.state[:, 0]
        if self.mode is AutoresetMode.NEXT_STEP:
            self.state[self.ended] = reward[self.ended] = 0
        terminated, truncated = self.state[:, 0] >= 7, self.state[:, 1] >= LIMIT
        self.ended, final = terminated | truncated, {}
        if self.mode is AutoresetMode.SAME_STEP and self.ended.any():
            final = {"final_obs": self.tensor(self.state.copy()), "final_info": self._info()}
            self.state[self.ended] = 0
        arrays = map(self.tensor, (self.state, reward, terminated, truncated))
        return *arrays, self._info() | final

    def _info(self):
        position, time = self.state.T
        mask = (np.arange(3) != ((position + time) % 3)[:, None]) & (position < 7)[:, None]
        return {"action_mask": self.tensor(mask), "square": self.tensor(position**2)}


def in_turn(num_envs, mode):
    return SyncVectorEnv([Walk] * num_envs, autoreset_mode=AutoresetMode(mode))


def always_two(mode):
    return Walks(2, mode)


class WithoutFinalObservation(Walks):
    def step(self, actions):
        *results, info = super().step(actions)
        return *results, {"action_mask": info["action_mask"]}


def normalized(num_envs):
    return gymnasium.wrappers.vector.NormalizeObservation(Walks(num_envs))


if "OnlyBatched-v0" not in gymnasium.registry:
    gymnasium.register("OnlyBatched-v0", vector_entry_point=Walks, max_episode_steps=None)
