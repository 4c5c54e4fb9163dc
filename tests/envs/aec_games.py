"""Small PettingZoo games."""

import numpy as np
from gymnasium import spaces
from pettingzoo import AECEnv
from pettingzoo.classic.connect_four import connect_four
from pettingzoo.utils import wrappers

SCRIPT = (0, 2, -2, 0, 0, 0, 1, 1, 0, -3, 1)
"""The mover's reward at each move of `Scripted`."""


class Scripted(AECEnv):
    """Pays `SCRIPT`, with the bookkeeping operations named in `style`, in that order."""

    possible_agents = ("a", "b")

    def __init__(self, style):
        self.style = style.split()

    def observation_space(self, agent):
        return spaces.Discrete(len(SCRIPT) + 1)

    def action_space(self, agent):
        return spaces.Discrete(2)

    def observe(self, agent):
        return self.time

    def reset(self, seed=None, options=None):
        self.time, self.agents, self.agent_selection = 0, ["a", "b"], "a"
        self.rewards, self._cumulative_rewards = {"a": 0, "b": 0}, {"a": 0, "b": 0}
        self.terminations, self.truncations = {"a": False}, {"a": False}
        self.infos = {}

    def step(self, action):
        mover, other = self.agents[self.time % 2], self.agents[1 - self.time % 2]
        paid = {mover: SCRIPT[self.time], other: -SCRIPT[self.time]}
        for operation in self.style:
            if operation.endswith("?") and not paid[mover]:  # only in a move with a reward
                continue
            {
                "zero": lambda: self._cumulative_rewards.update({mover: 0}),
                "set": lambda: self.rewards.update(paid),
                "add": self._accumulate_rewards,
                "clear": self._clear_rewards,
                "overwrite": lambda: self._cumulative_rewards.update(paid),
            }[operation.rstrip("?")]()
        self.time, self.agent_selection = self.time + 1, other
        self.terminations = {"a": self.time == len(SCRIPT)}


class SavedFour(connect_four.raw_env):
    """Saves only its board, and cannot be deep-copied."""

    def __deepcopy__(self, memo):
        raise TypeError("no deep copies")

    def get_state(self):
        return self.board

    def set_state(self, state):
        self.board = state


class SavedDice(Scripted):
    """Pays at random, from a generator that its state omits."""

    def __init__(self):
        super().__init__("zero set add")

    def reset(self, seed=None, options=None):
        super().reset()
        self.rng = np.random.default_rng(seed)

    def step(self, action):
        super().step(action)
        roll = self.rng.random()
        self.rewards = {"a": roll, "b": -roll}

    def get_state(self):
        return self.time

    def set_state(self, state):
        self.time = state


def wrapped_four():
    game = wrappers.TerminateIllegalWrapper(SavedFour(), illegal_reward=-1)
    return wrappers.OrderEnforcingWrapper(wrappers.AssertOutOfBoundsWrapper(game))


def wrapped_dice():
    return wrappers.BaseWrapper(wrappers.BaseWrapper(wrappers.BaseWrapper(SavedDice())))
