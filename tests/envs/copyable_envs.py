"""Small Gymnasium environments for searches with the rules."""

import random
import threading

import gymnasium
import numpy as np
import torch
from gymnasium import spaces

from muzero.config.environments import GymConfig

MODULE = __name__


def config(name, **settings):
    return GymConfig(id=name, name=name, factory=f"{MODULE}:{name}", **settings)


class Coin(gymnasium.Env):
    """Earns 1 for calling the next flip, which comes from the generator named by `source`."""

    def __init__(self, source="np_random"):
        self.observation_space, self.action_space = spaces.Discrete(2), spaces.Discrete(2)
        self.source = source

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.action_space.seed(seed)
        self.python, self.legacy = random.Random(seed), np.random.RandomState(seed)
        self.nested = Holder(np.random.default_rng(seed))
        self.torch = torch.Generator().manual_seed(seed)
        self.deck = self.np_random.integers(2, size=50).tolist()[::-1]
        return 0, {}

    def step(self, action):
        flip = int(
            {
                "np_random": lambda: self.np_random.integers(2),
                "python": lambda: self.python.randrange(2),
                "legacy": lambda: self.legacy.randint(2),
                "nested": lambda: self.nested.rng.integers(2),
                "torch": lambda: torch.randint(2, (), generator=self.torch),
                "space": self.action_space.sample,
                "global": lambda: random.randrange(2),
                "deck": self.deck.pop,
            }[self.source]()
        )
        return flip, float(action == flip), not self.deck, False, {}


class Holder:
    def __init__(self, rng):
        self.rng = rng


class SavedCoin(Coin):
    """Its state includes the generators, as a faithful `get_state` would."""

    def get_state(self):
        return self.np_random.bit_generator.state, self.python, self.legacy, self.nested, self.torch

    def set_state(self, state):
        self.np_random.bit_generator.state, self.python, self.legacy, self.nested = state[:4]
        self.torch = state[4]


class Walk(gymnasium.Env):
    """Action 1 moves right, and the sixth cell pays 1. It modifies and returns one array."""

    def __init__(self, truncate_at=None):
        self.observation_space = spaces.Box(-1.0, 1.0, (1,), np.float32)
        self.action_space, self.truncate_at = spaces.Discrete(2), truncate_at

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.position, self.time = np.zeros(1, np.float32), 0
        return self.position, {}

    def step(self, action):
        self.position += action / 8
        self.time += 1
        has_arrived = bool(self.position[0] >= 6 / 8)
        return self.position, float(has_arrived), has_arrived, self.time == self.truncate_at, {}


class SavedWalk(Walk):
    """Cannot be deep-copied, and its state methods share their array with the caller."""

    def __init__(self):
        super().__init__()
        self.lock = threading.Lock()

    def get_state(self):
        return self.position

    def set_state(self, state):
        self.position = state


class ForgetfulWalk(SavedWalk):
    def set_state(self, state):
        pass


class LockedWalk(Walk):
    def __init__(self):
        super().__init__()
        self.lock = threading.Lock()


class ShallowWalk(Walk):
    """Its copies share the position with the original."""

    def __deepcopy__(self, memo):
        copy = ShallowWalk()
        vars(copy).update(vars(self))
        return copy


def limited_walk():
    return gymnasium.wrappers.TimeLimit(Walk(), 2)


def limited_saved_walk():
    return gymnasium.wrappers.TimeLimit(SavedWalk(), 2)


def stacked_saved_walk():
    copied = gymnasium.wrappers.TransformObservation(SavedWalk(), np.copy, None)
    return gymnasium.wrappers.FrameStackObservation(copied, 2)


class Nim(gymnasium.Env):
    """Two players take 1 to 3 stones, and whoever takes the last one wins."""

    def __init__(self, stones=7):
        self.observation_space, self.action_space = spaces.Discrete(12), spaces.Discrete(3)
        self.stones = stones

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.left, self.player = self.stones, 0
        return self.left, self._info()

    def step(self, action):
        assert action < self.left
        self.left, self.player = self.left - int(action) - 1, 1 - self.player
        return self.left, float(self.left == 0), self.left == 0, False, self._info()

    def _info(self):
        return {"to_play": self.player, "action_mask": np.arange(3) < self.left}
