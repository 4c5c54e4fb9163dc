"""Cribbage Squares for two players on a 5x5 grid, without the point for his nobs."""

import math
from collections import Counter
from itertools import combinations, groupby
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces


def hand_score(ranks: list[int], suits: list[int]) -> int:
    """Scores the fifteens, pairs, runs and flush of five cards. An ace has rank 1."""
    values = [min(rank, 10) for rank in ranks]
    fifteens = sum(sum(cards) == 15 for size in range(2, 6) for cards in combinations(values, size))
    counts = Counter(ranks)
    pairs = sum(math.comb(count, 2) for count in counts.values())

    runs = 0
    for is_held, group in groupby((counts[rank] for rank in range(1, 14)), key=bool):
        run = list(group)
        if is_held and len(run) >= 3:
            runs += len(run) * math.prod(run)
    return 2 * fifteens + 2 * pairs + runs + 5 * (len(set(suits)) == 1)


class CribbageSquares(gymnasium.Env[Any, Any]):
    """The players take turns placing the top card of the deck on any free square.

    The starter lies in the centre. When the grid is full, the first player scores the rows as
    cribbage hands, the second player scores the columns, and the higher total wins.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Dict(
            {
                "ranks": spaces.Box(0, 13, (5, 5), np.int8),
                "suits": spaces.Box(0, 4, (5, 5), np.int8),
                "card": spaces.MultiDiscrete([14, 5]),
                "scores_columns": spaces.Discrete(2),
            }
        )
        self.action_space = spaces.Discrete(25)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.deck = [(rank, suit) for rank in range(1, 14) for suit in range(1, 5)]
        self.ranks = np.zeros((5, 5), np.int8)
        self.suits = np.zeros((5, 5), np.int8)
        self.ranks[2, 2], self.suits[2, 2] = self.reveal()
        self.card = self.reveal()
        self.player = 0
        return self.observe()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        square = divmod(action, 5)
        self.ranks[square], self.suits[square] = self.card
        is_full = bool(self.ranks.all())
        reward = 0.0
        if is_full:
            reward = float(np.sign(self.total(self.player) - self.total(1 - self.player)))

        self.card = self.reveal()
        self.player = 1 - self.player
        observation, info = self.observe()
        return observation, reward, is_full, False, info

    def reveal(self) -> tuple[int, int]:
        """Takes a random card from the deck."""
        return self.deck.pop(self.np_random.integers(len(self.deck)))

    def total(self, player: int) -> int:
        """Returns the points of a player's five hands."""
        ranks, suits = (self.ranks.T, self.suits.T) if player else (self.ranks, self.suits)
        return sum(map(hand_score, ranks.tolist(), suits.tolist(), strict=True))

    def observe(self) -> tuple[Any, dict[str, Any]]:
        """Returns the observation and the info."""
        observation = {
            "ranks": self.ranks.copy(),
            "suits": self.suits.copy(),
            "card": np.array(self.card),
            "scores_columns": self.player,
        }
        return observation, {"to_play": self.player, "action_mask": self.ranks.ravel() == 0}


gymnasium.register("CribbageSquares-v0", f"{__name__}:CribbageSquares")
