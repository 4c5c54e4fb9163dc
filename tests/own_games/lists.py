"""Games whose observations may or may not be boards."""

import gymnasium
import numpy as np
from gymnasium import spaces

from tests.own_games.games import Game, codes


class Choices(Game):
    """A player puts a tile on a 4x4 board, and then chooses the next tile for the other."""

    action_space = spaces.Discrete(32)
    observation_space = spaces.Dict(board=codes(0, 2, 4, 4), tile=codes(0, 2))

    def start(self):
        self.board = np.zeros(16, np.int8)
        self.tile = 1

    def moves(self):
        return np.flatnonzero(self.board == 0).tolist() if self.tile else list(range(16, 32))

    def play(self, action):
        if action >= 16:
            self.tile = 1 + action % 2
            return self.pass_turn()
        self.board[action], self.tile = self.tile, 0
        return None if (self.board == 0).any() else 1.0

    def see(self):
        return {"board": self.board.reshape(4, 4).copy(), "tile": np.array(self.tile, np.int8)}


class Row(Game):
    """Four in a row on 6x6 squares, which are shown as one list."""

    action_space = spaces.Discrete(36)
    observation_space = codes(-1, 1, 36)
    LINES = np.array(
        [
            [6 * (row + k * down) + column + k * right for k in range(4)]
            for row, column in np.ndindex(6, 6)
            for down, right in ((0, 1), (1, 0), (1, 1), (1, -1))
            if row + 3 * down < 6 and 0 <= column + 3 * right < 6
        ]
    )

    def start(self):
        self.board = np.zeros(36, np.int8)

    def moves(self):
        return np.flatnonzero(self.board == 0).tolist()

    def play(self, action):
        self.board[action] = 1
        has_won = (self.board[self.LINES] == 1).all(1).any()
        self.board = -self.board
        self.player = 1 - self.player
        return 1.0 if has_won else None if self.moves() else 0.0

    def see(self):
        return self.board.copy()


class Draft(Game):
    """Players take one of four offered cards, and the higher sum wins. Two lists show the hands."""

    action_space = spaces.Discrete(36)
    observation_space = codes(0, 1, 72)
    WORTH = np.random.default_rng(0).permutation(36)

    def start(self):
        self.hands = np.zeros((2, 36), np.int8)

    def moves(self):
        free = np.flatnonzero(self.hands.sum(0) == 0)
        return np.roll(free, int(free @ free))[:4].tolist()

    def play(self, action):
        self.hands[0, action] = 1
        own, other = self.hands @ self.WORTH
        self.hands = self.hands[::-1]
        self.player = 1 - self.player
        return float(np.sign(own - other)) if self.hands.sum() == 20 else None

    def see(self):
        return self.hands.flatten()


class Shuffled(Row):
    """The board has two axes, but each action puts its stone on a square that changes."""

    observation_space = codes(-1, 1, 6, 6)

    def moves(self):
        return list(range((self.board == 0).sum()))

    def play(self, action):
        return super().play(np.flatnonzero(self.board == 0)[-1 - action])

    def see(self):
        return self.board.reshape(6, 6).copy()


class Table(Draft):
    """The two lists are the rows of one array."""

    observation_space = spaces.Dict(hands=codes(0, 1, 2, 36), taken=codes(0, 20))

    def see(self):
        return {"hands": self.hands.copy(), "taken": np.array(self.hands.sum(), np.int8)}


class Coded(Row):
    """Each square is a choice among three codes, which is stored as a one-hot group."""

    observation_space = spaces.MultiDiscrete([3] * 36)

    def see(self):
        return self.board.astype(np.int64) + 1


class Strip(Coded):
    """Only 21 squares are shown. They form no board, although their 63 numbers would fill 7x9."""

    observation_space = spaces.MultiDiscrete([3] * 21)

    def moves(self):
        return [square for square in super().moves() if square < 21]

    def see(self):
        return super().see()[:21]


for each in (Choices, Row, Draft, Shuffled, Table, Coded, Strip):
    gymnasium.register(f"Lists{each.__name__}-v0", each)


def command(name):
    return "env=gym", f"env.id={__name__}:Lists{name}-v0"
