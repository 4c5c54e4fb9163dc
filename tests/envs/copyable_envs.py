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


class Timed(gymnasium.Env):
    """Its state omits `time`, which has the given `effect` from step `limit` on."""

    def __init__(self, effect="terminates", limit=400, length=None):
        self.observation_space, self.action_space = spaces.Discrete(3), spaces.Discrete(2)
        self.effect, self.limit, self.length = effect, limit, length

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.cell = self.time = self.saved_time = 0
        return 0, {}

    def step(self, action):
        self.cell, self.time = (self.cell + int(action)) % 3, self.time + 1
        self.saved_time += 1
        effect = self.effect if self.time >= self.limit else None
        is_over = effect == "terminates" or self.saved_time == self.length
        return self.cell, float(effect == "pays"), is_over, effect == "truncates", {}

    def get_state(self):
        return self.cell, self.saved_time

    def set_state(self, state):
        self.cell, self.saved_time = state


class RestartingTimed(Timed):
    """Its counter does not leak, so only the end of a whole episode differs."""

    def set_state(self, state):
        super().set_state(state)
        self.time = 0


class Door(Timed):
    """Its state omits a flag that the spare environment sets in step with the original."""

    def reset(self, *, seed=None, options=None):
        self.is_open = False
        return super().reset(seed=seed)

    def step(self, action):
        cell, *_ = super().step(action)
        self.is_open |= self.saved_time == 150
        return cell, float(self.is_open), False, False, {}


class Summit(Walk):
    """Pays a `bonus` that its state omits, but only at a height that random play never reaches."""

    def reset(self, *, seed=None, options=None):
        self.height, self.bonus = 0, 0.0
        return super().reset(seed=seed)

    def step(self, action):
        self.height = self.height + 1 if action else 0
        self.bonus += self.height > 30
        return self.position, self.bonus, False, False, {}

    def get_state(self):
        return self.height

    def set_state(self, state):
        self.height = state


class PickledWalk(Walk, gymnasium.utils.EzPickle):
    def __init__(self):
        Walk.__init__(self)
        gymnasium.utils.EzPickle.__init__(self)


class Outer(gymnasium.Env):
    """Holds an `EzPickle` environment in an attribute instead of wrapping it."""

    def __init__(self):
        self.inner = PickledWalk()
        self.observation_space, self.action_space = self.inner.observation_space, spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        return self.inner.reset(seed=seed)

    def step(self, action):
        return self.inner.step(action)
