"""The moves of a copied position share their chance, and never see that of the real game."""

import random
from contextlib import closing

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.environments import GymConfig
from muzero.envs.global_generators import global_generators_restored
from muzero.envs.gym.adapter import make_row
from muzero.envs.gym.strata import stratified_states
from muzero.envs.registry import make_rules
from muzero.envs.states import Draws

MODULE_GENERATOR = np.random.default_rng(0)
NO_ROLL = 2


class Die(gymnasium.Env):
    """Shows its last action and, unless that was `NO_ROLL`, a new number below `num_faces`."""

    observation_space = spaces.Box(-np.inf, np.inf, (2,))
    action_space = spaces.Discrete(3)
    num_steps = 0

    def __init__(self, source, num_faces=10_000):
        self.source, self.num_faces = source, num_faces
        self.own = random.Random(0)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        return np.zeros(2, np.float32), {"to_play": 0}

    def step(self, action):
        Die.num_steps += 1
        draw = {
            "np_random": self.np_random.integers,
            "float": lambda size: int(self.np_random.random() * size),
            "attribute": self.own.randrange,
            "module": MODULE_GENERATOR.integers,
            "python": random.randrange,
            "numpy": np.random.randint,
        }[self.source]
        face = -1 if action == NO_ROLL else draw(self.num_faces)
        return np.array([action, face], np.float32), 0.0, False, False, {"to_play": 1}


class DieWithState(Die):
    def get_state(self):
        return None

    def set_state(self, state):
        pass


gymnasium.register("SharedDie-v0", Die)
gymnasium.register("SharedDieWithState-v0", DieWithState)


def started(name="SharedDie-v0", **kwargs):
    config = GymConfig(id=name, num_players=2, kwargs=kwargs)
    row = make_row(config)
    row.reset(seed=1)
    return closing(row), make_rules(config)


@pytest.mark.parametrize("name", ["SharedDie-v0", "SharedDieWithState-v0"])
@pytest.mark.parametrize("source", ["np_random", "attribute", "module", "python", "numpy"])
def test_moves_share_draws_that_neither_show_nor_change_the_real_one(name, source):
    def real_roll(searches):
        opened, rules = started(name, source=source)
        random.seed(1), np.random.seed(1)
        MODULE_GENERATOR.bit_generator.state = np.random.PCG64(1).state
        with opened as row:
            found = searches and rules.successors([row.running()], [[0, 1]], [Draws(4, 7)])
            return row.step(0)[0][1], found

    with global_generators_restored():
        (expected, _), (real, found) = real_roll(False), real_roll(True)
    first, second = found.moves.frames[:, 1].reshape(2, 4).tolist()
    assert first == second and len(set(first)) == 4
    assert real == expected and real not in first


@pytest.mark.parametrize("source", ["np_random", "float"])
def test_twelve_draws_give_each_face_of_a_die_its_true_weight(source):
    opened, rules = started(source=source, num_faces=6)
    with opened as row:
        for key in range(5):
            found = rules.successors([row.running()], [[0]], [Draws(12, key)])
            assert sorted(found.moves.frames[:, 1]) == [0, 1, 2, 3, 4, 5]
            np.testing.assert_allclose(found.weight, 1 / 6)


def test_stratified_dice_are_independent_of_each_other():
    rng, rolls = np.random.default_rng(), []
    for seed in range(3_000):
        rng.bit_generator.state = stratified_states(seed, 2)[0]
        rolls.append(rng.integers(2, size=5))
    counts = np.bincount(np.array(rolls) @ 2 ** np.arange(5))
    assert ((counts - counts.mean()) ** 2 / counts.mean()).sum() < 61  # chi-square, p = 0.001


def test_a_move_without_chance_is_played_once():
    opened, rules = started(source="np_random")
    with opened as row:
        before = Die.num_steps
        found = rules.successors([row.running()], [[0, NO_ROLL]], [Draws(8, 0)])
    assert Die.num_steps - before == 9
    assert found.weight.tolist() == [1 / 8] * 8 + [1.0]
