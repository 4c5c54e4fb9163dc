"""Add a layout to algorithm=muzero: a ring of cells, with one action for each.

    python examples/custom_layout.py

A layout recognizes its tasks, and gives them defaults, a network and a picture. The search,
reanalyze, the report and the export are those of grids and tables. Arguments are passed on as
settings.
"""

import sys
from dataclasses import dataclass

import gymnasium
import numpy as np
import torch
from torch import nn
from torch.nn import functional as F

import muzero
from muzero.layouts import Defaults, Layout, Match, register_layout
from muzero.network import Outcome, Prediction, ScalarNetwork, zero_init

SIZE = 10
WIDTH = 32


class Lamps(gymnasium.Env):
    """Turn off a ring of lamps. Each switch toggles its own lamp and both neighbors."""

    observation_space = gymnasium.spaces.MultiBinary(SIZE)
    action_space = gymnasium.spaces.Discrete(SIZE)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.lamps = np.zeros(SIZE, np.int8)
        for switch in self.np_random.permutation(SIZE)[: self.np_random.integers(1, 5)]:
            self.step(switch)
        return self.lamps.copy(), {}

    def step(self, action):
        self.lamps[np.arange(action - 1, action + 2) % SIZE] ^= 1
        is_dark = not self.lamps.any()
        return self.lamps.copy(), float(is_dark), is_dark, False, {}


def around(num_inputs, num_outputs, reach):
    """Returns a convolution on the ring."""
    return nn.Conv1d(num_inputs, num_outputs, 2 * reach + 1, padding=reach, padding_mode="circular")


class RingPrediction(Prediction):
    """Reads a value from the whole ring, and each switch's outputs from its own cell."""

    def __init__(self):
        super().__init__()
        self.tower = nn.Sequential(
            around(1, WIDTH, 3), nn.ReLU(), around(WIDTH, WIDTH, 2), nn.ReLU()
        )
        self.value = zero_init(nn.Linear(WIDTH, 1))
        self.actions = zero_init(nn.Linear(WIDTH, 3))

    def forward(self, state):
        cells = self.tower(state[:, None]).transpose(1, 2)
        return self.value(cells.mean(1)), self.actions(cells)

    def outputs(self):
        return [self.value], [self.actions]


class RingTransition(nn.Module):
    """Learns what the switches do. A layout may build in what is known, here the goal."""

    def __init__(self):
        super().__init__()
        self.cells = nn.Sequential(around(2, WIDTH, 1), nn.ReLU(), around(WIDTH, 1, 0))

    def forward(self, state, player, action):
        switch = F.one_hot(action, state.shape[1]).to(state.dtype)
        return self.cells(torch.stack([state, switch], 1))[:, 0]

    def outcome(self, prediction, chance=None):
        lamps = (prediction > 0.0).float()
        continues = lamps.amax(1)
        return Outcome(lamps, reward=1.0 - continues, continues=continues)

    def losses(self, prediction, real):
        each = F.binary_cross_entropy_with_logits(prediction, real.state, reduction="none")
        return {"next_frame": each.sum(1) * real.continues}  # a terminal state is not stored


class RingNetwork(ScalarNetwork):
    """The state is the observation itself."""

    def to_state(self, observation):
        return self.numbers(observation)


@register_layout
@dataclass(frozen=True)
class Ring(Layout):
    """The layout. Its fields are what `detect` has found, and are saved with the run."""

    name = "ring"
    defaults = Defaults(settings={"learner.num_steps": 800, "evaluation.num_simulations": 16})

    length: int

    @property
    def size(self):
        return self.length

    @classmethod
    def why_unfit(cls, config, spec):
        has_cells = spec.frame_shape == (spec.num_actions,)
        return super().why_unfit(config, spec) or (None if has_cells else "it is not a ring")

    @classmethod
    def num_sample_steps(cls, spec, values):
        return 256

    @classmethod
    def detect(cls, sample):
        before, action, after = sample.steps
        length = sample.spec.num_actions
        move, cell = np.nonzero(before != after)
        if set((cell - action[move]) % length) != {length - 1, 0, 1}:
            return "an action does not change its own cell and both neighbors"
        return Match(cls(length))

    def build(self, config, spec, *, value_support, reward_support):
        return RingNetwork(
            spec,
            reward_support=reward_support,
            state_size=self.length,
            prediction=RingPrediction(),
            transition=RingTransition(),
        )

    def draw(self, state):
        row, column = np.mgrid[-24:24, -24:24]
        cell = (np.arctan2(row, column) % (2 * np.pi) / (2 * np.pi) * self.length).astype(int)
        colors = np.where(state[cell, None] > 0.5, (255, 200, 0), (60, 60, 70))
        is_on_ring = np.abs(np.hypot(row, column) - 18) < 5
        return np.where(is_on_ring[..., None], colors, 255).astype(np.uint8)

    def describe_export(self, description):
        description["ring_length"] = self.length


if __name__ == "__main__":
    run = muzero.train("env.max_episode_steps=10", "env.reward_scale=1", *sys.argv[1:], env=Lamps)
    print(f"solved {run.metrics['evaluation/score_mean'][-1]:.0%} of the puzzles")
