"""Defines a two-player board game, trains on it and rates the agent: `python own_board_game.py`.

The commands also work from this directory:

    muzero-train env=gym env.id=own_board_game:Isolation-v0 runtime.minutes=2
    muzero-evaluate run=latest opponent=rollout:100
    muzero-play run=latest web=true
"""

import sys

import gymnasium
import numpy as np
from gymnasium import spaces

import muzero

JUMPS = [(-2, -1), (-2, 1), (-1, -2), (-1, 2), (1, -2), (1, 2), (2, -1), (2, 1)]


class Isolation(gymnasium.Env):
    """Each player jumps with a knight, which blocks the square that it leaves.

    The first player who cannot jump loses.
    """

    def __init__(self, size=6):
        self.size = size
        self.action_space = spaces.Discrete(len(JUMPS))
        self.observation_space = spaces.Dict(
            blocked=spaces.Box(0, 1, (size, size), np.int8),
            knights=spaces.Box(-1, 1, (size, size), np.int8),
        )

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        squares = self.np_random.choice(self.size**2, 2, replace=False)
        self.knights = [divmod(int(square), self.size) for square in squares]
        self.blocked = np.zeros((self.size, self.size), np.int8)
        self.player = 0
        return self.observe()

    def step(self, action):
        self.blocked[self.knights[self.player]] = 1
        self.knights[self.player] = self.target(action)
        self.player = 1 - self.player
        observation, info = self.observe()
        has_won = not info["action_mask"].any()
        # The reward belongs to the player who has just moved.
        return observation, float(has_won), has_won, False, info

    def target(self, action):
        row, column = self.knights[self.player]
        return row + JUMPS[action][0], column + JUMPS[action][1]

    def is_free(self, square):
        is_inside = min(square) >= 0 and max(square) < self.size
        return is_inside and not self.blocked[square] and square not in self.knights

    def observe(self):
        knights = np.zeros_like(self.blocked)
        knights[self.knights[0]] = 1
        knights[self.knights[1]] = -1
        mask = np.array([self.is_free(self.target(action)) for action in range(len(JUMPS))])
        observation = {"blocked": self.blocked.copy(), "knights": knights}
        return observation, {"to_play": self.player, "action_mask": mask}


def first_jump(observation, info):
    """An opponent of your own: `opponent=python:own_board_game:first_jump`."""
    return int(info["action_mask"].argmax())


gymnasium.register("Isolation-v0", Isolation)

if __name__ == "__main__":
    muzero.train(
        "env=gym",
        "env.id=own_board_game:Isolation-v0",
        "runtime.minutes=2",
        "evaluation.opponents=[random,alphabeta:2,python:own_board_game:first_jump]",
        *sys.argv[1:],
    )
