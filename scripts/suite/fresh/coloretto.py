"""Coloretto, the card game by Michael Schacht, with its rules for two players."""

from enum import IntEnum
from itertools import combinations_with_replacement
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

# Cards 0 to 4 are the colours.
JOKER = 5
PLUS_TWO = 6
CAPACITIES = (1, 2, 3)
POINTS = (0, 1, 3, 6, 10, 15, 21)
CARDS_UNDER_LAST_ROUND = 15
FEATURES = 62


class Action(IntEnum):
    """Revealing a card, adding it to a row, or taking a row. Rows are named by their capacity."""

    REVEAL = 0
    ADD_1 = 1
    ADD_2 = 2
    ADD_3 = 3
    TAKE_1 = 4
    TAKE_2 = 5
    TAKE_3 = 6


def score(collection: list[int]) -> int:
    """Scores card counts: three colours are positive, the others negative, and jokers optimal."""
    totals = []
    for choices in combinations_with_replacement(range(5), collection[JOKER]):
        sizes = [collection[colour] + choices.count(colour) for colour in range(5)]
        points = sorted(POINTS[min(size, 6)] for size in sizes)
        totals.append(sum(points[2:]) - sum(points[:2]))
    return max(totals) + 2 * collection[PLUS_TWO]


class Coloretto(gymnasium.Env):
    """A player either reveals a card and adds it to a row, or takes a row and sits out the round.

    The row that nobody takes is discarded, and whoever took a row last starts the next round.
    The last round is the one in which one of the bottom 15 cards is revealed.

    The observation is a vector of scaled card counts and flags, with the mover's cards first.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0.0, 1.0, (FEATURES,), np.float32)
        self.action_space = spaces.Discrete(len(Action))

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[np.ndarray, dict[str, Any]]:
        """Gives each player two cards, all four of different colours."""
        super().reset(seed=seed)
        self.deck = [8, 8, 8, 8, 9, 3, 10]
        self.collections = [[1, 1, 0, 0, 0, 0, 0], [0, 0, 1, 1, 0, 0, 0]]
        self.revealed: int | None = None
        self.active = 0
        self._new_round()
        return self._features(), self._info()

    def step(self, action: int) -> tuple[np.ndarray, float, bool, bool, dict[str, Any]]:
        """Applies an action. The player who reveals a card also adds it to a row."""
        me = self.active
        if action == Action.REVEAL:
            weights = np.array(self.deck) / sum(self.deck)
            self.revealed = int(self.np_random.choice(7, p=weights))
            self.deck[self.revealed] -= 1
            return self._features(), 0.0, False, False, self._info()

        if action < Action.TAKE_1:
            assert self.revealed is not None
            self.rows[action - Action.ADD_1].append(self.revealed)
            self.revealed = None
        else:
            row = action - Action.TAKE_1
            for card in self.rows[row]:
                self.collections[me][card] += 1
            self.rows[row] = []
            self.is_taken[row] = True
            self.is_out[me] = True

        if all(self.is_out) and self._is_last_round():
            lead = score(self.collections[me]) - score(self.collections[1 - me])
            return self._features(), float(np.sign(lead)), True, False, self._info()
        if all(self.is_out):
            self._new_round()
        elif not self.is_out[1 - me]:
            self.active = 1 - me
        return self._features(), 0.0, False, False, self._info()

    def _new_round(self) -> None:
        self.rows: list[list[int]] = [[], [], []]
        self.is_taken = [False] * 3
        self.is_out = [False] * 2

    def _is_last_round(self) -> bool:
        return sum(self.deck) < CARDS_UNDER_LAST_ROUND

    def _features(self) -> np.ndarray:
        values: list[float] = []
        for counts in (self.collections[self.active], self.collections[1 - self.active], self.deck):
            values += [count / 10 for count in counts]
        for cards, capacity, is_taken in zip(self.rows, CAPACITIES, self.is_taken, strict=True):
            values += [cards.count(card) / 3 for card in range(7)]
            values += [len(cards) / 3, len(cards) == capacity, is_taken]
        values += [self.revealed == card for card in range(7)]
        values += [self.revealed is not None, self.is_out[1 - self.active]]
        values += [sum(self.deck) / 54, self._is_last_round()]
        return np.array(values, np.float32)

    def _info(self) -> dict[str, Any]:
        has_room = [not self.is_taken[i] and len(self.rows[i]) < CAPACITIES[i] for i in range(3)]
        if self.revealed is None:
            mask = [any(has_room), False, False, False, *map(bool, self.rows)]
        else:
            mask = [False, *has_room, False, False, False]
        return {"to_play": self.active, "action_mask": np.array(mask)}


gymnasium.register("Coloretto-v0", f"{__name__}:Coloretto")
