"""Processes that start with the same state of an environment's generator deal different levels."""

import random
from functools import partial
from types import SimpleNamespace

import cloudpickle
import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces
from gymnasium.vector import SyncVectorEnv

from muzero.config.environments import GymConfig
from muzero.envs.global_generators import seeded_globals
from muzero.envs.gym.generators import SeedMixer
from muzero.envs.named_objects import name_of
from muzero.envs.registry import make_env
from muzero.envs.single import make_single
from tests.envs.scripted_envs import made

MODULE_RNG = np.random.default_rng(0)
KINDS = {
    "Generator": lambda: np.random.default_rng(0),
    "RandomState": lambda: np.random.RandomState(0),
    "Random": lambda: random.Random(0),
    "torch": lambda: torch.Generator().manual_seed(0),
}
SCRIPTS = {
    "global": "def level(env): return draw(rng)",
    "nested": "def level(env): return [draw(rng) for _ in range(1)][0]",
    "container": "all_rngs = {'a': [rng]}\ndef level(env): return draw(all_rngs['a'][0])",
    "object": "dealer = SimpleNamespace(rng=rng)\ndef level(env): return draw(dealer.rng)",
    "class": "class Deck: own = rng\ndef level(env): return draw(Deck.own)",
    "closure": "level = (lambda own: lambda env: draw(own))(rng)",
    "default": "def level(env, own=rng): return draw(own)",
    "partial": "deal = partial(draw, rng)\ndef level(env): return deal()",
    "argument": "def level(env): return draw(env.given)\nkwargs = {'given': rng}",
}


def draw(rng):
    if isinstance(rng, torch.Generator):
        return torch.rand(1, generator=rng).item()
    return rng.random()


class Levels(gymnasium.Env):
    observation_space, action_space = spaces.Box(0, 1, (1,), np.float32), spaces.Discrete(2)

    def __init__(self, given=None):
        self.given = given

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        return np.float32([self.level()]), {}

    def step(self, action):
        return np.float32([0]), 0.0, True, False, {}


def shipped(place, kind):
    """Returns a function that creates a config as another process receives it from a script."""
    script = {"__name__": "__main__", "rng": KINDS[kind](), "draw": draw, "kwargs": {}}
    script |= {"SimpleNamespace": SimpleNamespace, "partial": partial}
    exec(SCRIPTS[place], script)
    env = type("Shipped", (Levels,), {"level": script["level"], "__module__": "__main__"})
    pickled = cloudpickle.dumps((env, script["kwargs"]))

    def receive():
        env, kwargs = cloudpickle.loads(pickled)
        return made(env, kwargs=kwargs)

    return receive


def levels(config, seed):
    env = make_env(config, 2)
    steps = [env.reset(seed), *(env.step(np.zeros(2, int)) for _ in range(3))]
    return [level for step in steps for level in step.frame.ravel().tolist()]


def assert_distinct_and_reproducible(first, again, other):
    assert first == again
    assert len({*first, *other}) == 2 * len(first)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("place", SCRIPTS)
def test_shipped_generator_follows_the_seed_of_each_process(place, kind):
    receive = shipped(place, kind)
    assert_distinct_and_reproducible(*(levels(receive(), seed) for seed in (0, 0, 1)))


def test_shipped_generator_follows_the_seed_of_a_single_environment():
    receive = shipped("global", "Generator")
    starts = (make_single(receive()).reset(seed=seed)[0].tolist() for seed in (0, 0, 1))
    assert_distinct_and_reproducible(*starts)


class Imported(Levels):
    def level(self):
        return MODULE_RNG.random()


class NumpyGlobal(Levels):
    def level(self):
        return np.random.random()


class PythonGlobal(Levels):
    def level(self):
        return random.random()


class TorchGlobal(Levels):
    def level(self):
        return torch.rand(1).item()


def simulator(num_envs):
    return SyncVectorEnv([Imported] * num_envs, autoreset_mode="SameStep")


@pytest.mark.parametrize("source", [Imported, NumpyGlobal, PythonGlobal, TorchGlobal, simulator])
def test_generator_that_a_module_seeds_follows_the_seed_of_each_process(source):
    def in_new_process(seed):
        MODULE_RNG.bit_generator.state = np.random.PCG64(0).state
        with seeded_globals(0), torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(0)
            return levels(GymConfig(id="x", name="x", factory=name_of(source)), seed)

    assert_distinct_and_reproducible(*map(in_new_process, (0, 0, 1)))


def test_environment_without_other_generators_has_none_reseeded():
    class Proper(gymnasium.Env):
        def level(self):
            return np.random.default_rng(self.np_random.integers(9)).random()

    assert SeedMixer(Proper()).generators == []
    assert SeedMixer(gymnasium.make("CartPole-v1")).generators == []
