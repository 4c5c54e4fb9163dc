"""The Royal Game of Ur, with Irving Finkel's rules and four pieces each."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

PIECES = 4
START, HOME = 0, 15
ROSETTES = (4, 8, 14)
SHARED = range(5, 13)
PASS = 15


class Ur(gymnasium.Env[Any, Any]):
    """A race along 14 squares, of which the middle eight are shared and allow captures.

    An action is the square of the piece to move, where 0 enters a new piece. A rosette protects
    its piece and grants another roll. Bearing off needs the exact roll.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Dict(
            {
                "pieces": spaces.Box(0, PIECES, (2, HOME + 1), np.int64),
                "roll": spaces.Discrete(5),
                "player": spaces.Discrete(2),
            }
        )
        self.action_space = spaces.Discrete(PASS + 1)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.pieces = np.zeros((2, HOME + 1), np.int64)
        self.pieces[:, START] = PIECES
        self.player = 0
        self.roll = self.throw()
        return self.observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        mine, theirs = self.pieces[self.player], self.pieces[1 - self.player]
        rolls_again = False
        if action != PASS:
            target = action + self.roll
            mine[action] -= 1
            mine[target] += 1
            if target in SHARED and theirs[target]:
                theirs[target] = 0
                theirs[START] += 1
            rolls_again = target in ROSETTES

        has_won = bool(mine[HOME] == PIECES)
        if not rolls_again:
            self.player = 1 - self.player
        self.roll = self.throw()
        observation, info = self.observe()
        return observation, float(has_won), has_won, False, info

    def throw(self) -> int:
        """Throws four dice that each show 0 or 1."""
        return int(self.np_random.binomial(4, 0.5))

    def can_move(self, square: int) -> bool:
        """Returns whether the roll can move a piece on this square."""
        target = square + self.roll
        if self.roll == 0 or target > HOME or not self.pieces[self.player, square]:
            return False
        if target != HOME and self.pieces[self.player, target]:
            return False
        is_refuge = target in SHARED and target in ROSETTES
        return not (is_refuge and self.pieces[1 - self.player, target])

    def observe(self) -> tuple[Any, dict[str, Any]]:
        """Returns the observation and the info."""
        movable = [self.can_move(square) for square in range(HOME)]
        mask = np.array([*movable, not any(movable)])
        observation = {"pieces": self.pieces.copy(), "roll": self.roll, "player": self.player}
        return observation, {"to_play": self.player, "action_mask": mask}


gymnasium.register("Ur-v0", f"{__name__}:Ur")
