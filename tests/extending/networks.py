"""Custom networks for the tests, and the settings of a tiny run."""

import torch
from torch import nn

from muzero.network import EncoderNetwork, MuZeroNetwork, StepNorm1d, read_policy

TINY = (
    "debug=smoke",
    "learner.num_steps=4",
    "evaluation.games=0",
    "logger.progress=none",
    "logger.tensorboard=false",
)
IN_PROCESS = (*TINY, "runtime.overlap=false")


class Encoded(EncoderNetwork):
    def __init__(self, spec, *, width=8, **options):
        size = torch.Size(spec.observation_shape).numel()
        encoder = nn.Sequential(nn.Flatten(), nn.Linear(size, width), nn.GELU())
        super().__init__(spec, encoder=encoder, num_features=width, **options)


class Plain(MuZeroNetwork):
    def __init__(self, spec, *, value_support, reward_support):
        super().__init__()
        self.latent_shape = (6,)
        self.encoder = nn.Linear(torch.Size(spec.observation_shape).numel(), 6)
        self.dynamics, self.norm = nn.Linear(6, 6), StepNorm1d(6)
        self.reward_head = nn.Linear(6, reward_support.size)
        self.value_head = nn.Linear(6, value_support.size)
        self.policy_head = nn.Linear(6, spec.num_actions)

    def represent(self, observation):
        return self.encoder(self.scaled(observation.flatten(1), torch.float32))

    def step(self, latent, action):
        latent = self.norm(self.dynamics(latent + action.view(len(latent), -1).sum(1, True)))
        return latent, self.reward_head(latent), None

    def predict(self, latent):
        return read_policy(self.spec.actions, self.policy_head(latent)), self.value_head(latent)


class Raising(Plain):
    def predict(self, latent):
        raise ValueError("a fault of the network's")


class WrongShape(Plain):
    def predict(self, latent):
        return latent, self.value_head(latent)
