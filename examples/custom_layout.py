"""Add a layout to algorithm=muzero: a ring of cells, with one action for each.

    python examples/custom_layout.py

A layout is a state, a prediction and a transition. The search, reanalyze and the objective are
those of grids and tables. Arguments are passed on as settings.
"""

import sys

import gymnasium
import numpy as np
import torch
from torch import nn
from torch.nn import functional as F

import muzero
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
        switch = F.one_hot(action, SIZE).to(state.dtype)
        return self.cells(torch.stack([state, switch], 1))[:, 0]

    def outcome(self, prediction, chance=None):
        lamps = (prediction > 0.0).float()
        continues = lamps.amax(1)
        return Outcome(lamps, reward=1.0 - continues, continues=continues)

    def losses(self, prediction, real):
        each = F.binary_cross_entropy_with_logits(prediction, real.state, reduction="none")
        return {"next_frame": each.sum(1) * real.continues}  # a terminal state is not stored


class Ring(ScalarNetwork):
    """The layout, whose state is the observation itself."""

    def __init__(self, spec, *, value_support, reward_support):
        super().__init__(
            spec,
            reward_support=reward_support,
            state_size=SIZE,
            prediction=RingPrediction(),
            transition=RingTransition(),
        )

    def to_state(self, observation):
        return self.numbers(observation)


if __name__ == "__main__":
    settings = "env.max_episode_steps=10", "env.reward_scale=1", "learner.num_steps=800"
    run = muzero.train(*settings, *sys.argv[1:], env=Lamps, network=Ring)
    print(f"solved {run.metrics['evaluation/score_mean'][-1]:.0%} of the puzzles")
