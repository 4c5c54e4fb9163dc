"""Paper soccer on the usual pitch of 8x10 squares."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

HEIGHT, WIDTH = 13, 9
# Clockwise from north, so that direction d + 4 is the reverse of d.
DIRECTIONS = ((-1, 0), (-1, 1), (0, 1), (1, 1), (1, 0), (1, -1), (0, -1), (-1, -1))


def is_inside(y: float, x: float) -> bool:
    """Returns whether a point lies strictly inside the pitch or one of the goals."""
    return (1 < y < HEIGHT - 2 and 0 < x < WIDTH - 1) or (0 < y < HEIGHT - 1 and 3 < x < 5)


BORDER = np.array(
    [
        [[not is_inside(y + dy / 2, x + dx / 2) for dy, dx in DIRECTIONS] for x in range(WIDTH)]
        for y in range(HEIGHT)
    ]
)


class PaperSoccer(gymnasium.Env[Any, Any]):
    """The ball moves to a neighbouring point along a line that has not been used.

    It bounces off the border and off earlier lines, and then the same player moves again. Player
    0 attacks the top goal. A player who gets the ball stuck loses. The observation has a channel
    for the lines in each direction, one for the ball and one for the player.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, 1, (HEIGHT, WIDTH, 10), np.uint8)
        self.action_space = spaces.Discrete(8)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.lines = BORDER.copy()
        self.ball = (HEIGHT // 2, WIDTH // 2)
        self.player = 0
        return self._observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        dy, dx = DIRECTIONS[action]
        self.lines[self.ball][action] = True
        self.ball = (self.ball[0] + dy, self.ball[1] + dx)
        bounces = self.lines[self.ball].any()
        self.lines[self.ball][(action + 4) % 8] = True

        reward = 0.0
        if self.ball[0] in (0, HEIGHT - 1):
            scorer = 0 if self.ball[0] == 0 else 1
            reward = 1.0 if scorer == self.player else -1.0
        elif self.lines[self.ball].all():
            reward = -1.0
        if not bounces:
            self.player = 1 - self.player
        observation, info = self._observe()
        return observation, reward, reward != 0, False, info

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        image = np.zeros((HEIGHT, WIDTH, 10), np.uint8)
        image[:, :, :8] = self.lines
        image[self.ball][8] = 1
        image[:, :, 9] = self.player
        return image, {"to_play": self.player, "action_mask": ~self.lines[self.ball]}


gymnasium.register("PaperSoccer-v0", f"{__name__}:PaperSoccer")
