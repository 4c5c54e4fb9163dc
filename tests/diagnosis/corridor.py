"""A corridor whose exact values are known, and a network that holds them."""

import gymnasium
import numpy as np
import torch

from muzero.network import MuZeroNetwork, NetworkSpec, Support

LENGTH, DISCOUNT = 6, 0.9
ENV_ID = "DiagnosisCorridor-v0"
SUPPORT = Support(2.0, 41, transform=False)


class Corridor(gymnasium.Env):
    """Action 1 advances and action 0 stays. Leaving the last cell pays 1 and ends the episode."""

    observation_space = gymnasium.spaces.Box(0, 1, (LENGTH,), np.float32)
    action_space = gymnasium.spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.cell = int(self.np_random.integers(3))
        return np.eye(LENGTH, dtype=np.float32)[self.cell], {}

    def step(self, action):
        self.cell += int(action)
        done = self.cell == LENGTH
        return np.eye(LENGTH, dtype=np.float32)[self.cell % LENGTH], float(done), done, False, {}


gymnasium.register(ENV_ID, Corridor, max_episode_steps=20)


class ExactNetwork(MuZeroNetwork):
    """The latent state is the cell. With `swaps_actions`, only the dynamics are wrong."""

    def __init__(self, swaps_actions=False):
        super().__init__()
        self.spec = NetworkSpec(observation_shape=(LENGTH,), num_actions=2)
        self.value_support = self.reward_support = SUPPORT
        self.latent_shape, self.swaps_actions = (1,), swaps_actions

    def represent(self, observation):
        return observation.argmax(1, keepdim=True).float()

    def step(self, latent, action):
        following = latent + (1 - action if self.swaps_actions else action)[:, None]
        pays = (following == LENGTH) & (latent < LENGTH)
        return following, logits(pays[:, 0].float()), None

    def predict(self, latent):
        cell = latent[:, 0]
        value = DISCOUNT ** (LENGTH - 1 - cell) * (cell < LENGTH)
        return torch.tensor([0.0, 1.0]).expand(len(cell), 2), logits(value)


def logits(values):
    return SUPPORT.two_hot(values).clamp(min=1e-30).log()
