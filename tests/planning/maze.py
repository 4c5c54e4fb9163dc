"""A maze with a key and a door, and a network that is replaced by its rules."""

import gymnasium
import numpy as np
import torch
from gymnasium import spaces

from muzero.layouts.grid.network import GridPrediction
from muzero.layouts.grid.transition import Flips, GridTransition
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import make_agent
from tests.grids.games import MOVES
from tests.train.layouts import resolved

ROWS = (
    "#########",
    "#@    D #",
    "# ##### #",
    "#    K# #",
    "####### #",
    "#G      #",
    "#########",
)
START = np.stack([np.array([list(row) for row in ROWS]) == sign for sign in "#@KDG"], -1)
START[..., 0] ^= True  # the floor, since a state marks the rarer value
SHORTEST = 28
STEP_COST = 0.01
TASK = "env=gym env.id=tests.planning.maze:Maze-v0 env.reward_scale=1"


def moved(planes, action, door_is_solid=True):
    """Returns the next planes `[H, W, 5]`, and whether the goal is reached."""
    planes = planes.copy()
    floor, player, key, door, goal = planes.transpose(2, 0, 1)
    cell = tuple(np.argwhere(player)[0] + MOVES[action])
    if floor[cell] and not (door[cell] and key.any() and door_is_solid):
        player[:] = False
        player[cell] = True
        key[cell] = False
    return planes, bool((player & goal).any())


class Maze(gymnasium.Env):
    observation_space = spaces.Box(0, 1, (5, *START.shape[:2]), np.float32)
    action_space = spaces.Discrete(4)

    def __init__(self, draws=None, bump_cost=0.0, step_cost=STEP_COST):
        self.step_cost = step_cost
        self.bump_cost = bump_cost
        self.draws = draws
        self.own = np.random.RandomState(0)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.np_random.random()
        self.planes = START
        return self._observe(), {}

    def step(self, action):
        if self.draws:
            getattr(self, self.draws, np.random).random()
        before = self.planes
        self.planes, has_won = moved(before, action)
        cost = self.step_cost + self.bump_cost * (before == self.planes).all()
        return self._observe(), has_won - cost, has_won, False, {"success": has_won}

    def _observe(self):
        return self.planes.transpose(2, 0, 1).astype(np.float32)


gymnasium.register("Maze-v0", Maze, max_episode_steps=60)


def use_rules(monkeypatch, value=0.0, door_is_solid=True):
    """Makes every network predict the moves of the maze, and a constant value."""

    def transition(self, state, player, action):
        planes = state.numpy().reshape(-1, *START.shape) > 0
        results = [moved(*each, door_is_solid) for each in zip(planes, action, strict=True)]
        following, has_won = (torch.tensor(np.array(x)).float() for x in zip(*results, strict=True))
        flips = (following.flatten(1) - state).abs()
        reward = self._reward_support.two_hot(has_won - STEP_COST).clamp(min=1e-20).log()
        return Flips(state, 60 * flips - 30, reward, 30 - 60 * has_won)

    def prediction(self, state):
        return torch.full((len(state), 1), 10.0 * value), torch.zeros(len(state), 4, 3)

    monkeypatch.setattr(GridTransition, "forward", transition)
    monkeypatch.setattr(GridPrediction, "forward", prediction)


def built(settings="", trust=0.8):
    """Returns a builder, and weights with this trust."""
    builder = Builder.of(resolved(TASK, settings))
    return builder, builder.network().state_dict() | {"evidence": torch.tensor(trust)}


def agent_of(settings="", trust=0.8, num_simulations=None):
    return make_agent(*built(settings, trust), 0, 2, num_simulations)
