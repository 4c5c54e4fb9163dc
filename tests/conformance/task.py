"""The task that every adapter presents, and its known answers.

A position is the tuple of the moves so far. Shapes: `A` actions.
"""

from dataclasses import dataclass

import numpy as np

SHAPE, NUM_ACTIONS, LENGTH = (2, 3, 3), 9, 4


@dataclass(frozen=True)
class Stones:
    """Four stones of alternating colors are placed on a 3x3 board, by one player or by two.

    The square after the latest stone is closed, and the board does not show which stone that is.
    An even square earns 0.25 for its mover. The last move also pays 1 to player 0 if the first
    stone is on an even square, and -1 otherwise. With two players, the rewards sum to zero.
    """

    players: int = 1
    black: float = 1.0
    """The value of a stone in the first plane."""
    white: float = 1.0
    bound: float = 1.0
    """The declared upper bound of observations."""
    reward: float = 1.0
    """The unit of rewards."""
    limit: int = LENGTH
    """The environment's own time limit."""

    def mover(self, moves):
        return len(moves) % self.players

    def observation(self, moves):
        planes = np.zeros((2, NUM_ACTIONS), np.float32)
        planes[0, list(moves[::2])], planes[1, list(moves[1::2])] = self.black, self.white
        return planes.reshape(SHAPE)

    def mask(self, moves):
        closed = [*moves, (moves[-1] + 1) % NUM_ACTIONS] if moves else []
        mask = np.ones(NUM_ACTIONS, np.int8)
        mask[closed] = 0
        return mask

    def rewards(self, moves):
        """Returns what the latest move paid to each player."""
        first = 0.25 * (moves[-1] % 2 == 0) * (1 - 2 * self.mover(moves[:-1]))
        if len(moves) == LENGTH:
            first += 1 - 2 * (moves[0] % 2)
        return [self.reward * first, -self.reward * first][: self.players]

    def total(self, moves, player, start=0):
        """Returns the sum of a player's rewards from move `start` on."""
        return sum(self.rewards(moves[: n + 1])[player] for n in range(start, len(moves)))

    def ends(self, moves):
        """Returns whether the episode is terminated, and whether it is truncated."""
        return len(moves) == LENGTH, len(moves) == self.limit < LENGTH

    def after(self, moves, action):
        assert not any(self.ends(moves)) and self.mask(moves)[action], (moves, action)
        moves = (*moves, int(action))
        played.add(moves)
        return moves


played = set()
"""Every position that an environment has reached, whatever its adapter reported."""
