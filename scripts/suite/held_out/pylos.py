"""Pylos, David G. Royffe's game of stacking 30 balls into a pyramid."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

PLACES = [
    (level, row, column)
    for level in range(4)
    for row in range(4 - level)
    for column in range(4 - level)
]
BELOW = [
    [PLACES.index((level - 1, row + i, column + j)) for i in (0, 1) for j in (0, 1) if level]
    for level, row, column in PLACES
]
ABOVE = [[upper for upper in range(30) if place in BELOW[upper]] for place in range(30)]
TOP = 29
DONE = 30
EMPTY = -1
MAX_STEPS = 300


class Pylos(gymnasium.Env[Any, Any]):
    """An action clicks on a place, and a turn may take several clicks.

    A click on an empty place puts a ball there. A click on an own free ball lifts it, and the next
    click must put it on a higher level. Whoever completes a square of their colour takes back one
    or two free balls, where `DONE` declines the second. The top ball wins, and a player whose turn
    begins with an empty reserve loses.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, 15, (65,), np.float32)
        self.action_space = spaces.Discrete(31)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.owner = [EMPTY] * 30
        self.player = 0
        self.min_level = 0
        self.removals = 0
        self.steps = 0
        return self.observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        if action == DONE:
            self.removals = 0
        elif self.removals:
            self.owner[action] = EMPTY
            self.removals -= 1
        elif self.owner[action] == self.player:
            self.owner[action] = EMPTY
            self.min_level = PLACES[action][0] + 1
        else:
            self.owner[action] = self.player
            self.min_level = 0
            self.removals = 2 if self.completes_square(action) else 0

        has_won = False
        if not self.removals and not self.min_level:
            self.player = 1 - self.player
            has_won = self.owner[TOP] != EMPTY or self.reserve(self.player) == 0
        self.steps += 1
        observation, info = self.observe()
        return observation, float(has_won), has_won, not has_won and self.steps >= MAX_STEPS, info

    def reserve(self, player: int) -> int:
        """Returns the number of a player's balls that are not on the pyramid."""
        return 15 - self.owner.count(player)

    def completes_square(self, place: int) -> bool:
        """Returns whether a place belongs to a square of the mover's colour."""
        return any(
            all(self.owner[corner] == self.player for corner in BELOW[upper])
            for upper in ABOVE[place]
        )

    def legal_actions(self) -> list[int]:
        """Returns the clicks that are allowed now."""
        free_balls = [
            place
            for place in range(30)
            if self.owner[place] == self.player
            and all(self.owner[upper] == EMPTY for upper in ABOVE[place])
        ]
        if self.removals:
            return free_balls if self.removals == 2 else [*free_balls, DONE]

        targets = [
            place
            for place in range(30)
            if self.owner[place] == EMPTY
            and PLACES[place][0] >= self.min_level
            and all(self.owner[lower] != EMPTY for lower in BELOW[place])
        ]
        if self.min_level:
            return targets
        return targets + [
            ball
            for ball in free_balls
            if any(PLACES[to][0] > PLACES[ball][0] and ball not in BELOW[to] for to in targets)
        ]

    def observe(self) -> tuple[Any, dict[str, Any]]:
        """Returns the observation and the info."""
        balls = [owner == player for player in (0, 1) for owner in self.owner]
        status = [self.reserve(0), self.reserve(1), self.min_level, self.removals, self.player]
        mask = np.zeros(31, bool)
        mask[self.legal_actions()] = True
        return np.array([*balls, *status], np.float32), {
            "to_play": self.player,
            "action_mask": mask,
        }


gymnasium.register("Pylos-v0", f"{__name__}:Pylos")
