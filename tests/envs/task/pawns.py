"""A custom board game whose action numbers and observations follow no usual convention."""

import gymnasium
import numpy as np
from gymnasium import spaces

ROWS, COLUMNS = 5, 4
STEPS = [
    (row, column, down, right)
    for row in range(ROWS)
    for column in range(COLUMNS)
    for down in (1, -1)
    for right in (-1, 0, 1)
    if 0 <= row + down < ROWS and 0 <= column + right < COLUMNS
]
np.random.default_rng(0).shuffle(STEPS)
LAYOUT = [(row, column, 3 * down + right) for row, column, down, right in STEPS]


class Pawns(gymnasium.Env):
    """Pawns step forward, also onto the opponent's. The first to reach the far row wins.

    The observation is one plane, with 1 for player 0's pawns and -1 for player 1's.

    Args:
        goal_columns: Only these columns of the far row win; in the others the pawn's owner loses.
    """

    def __init__(self, layout=None, goal_columns=COLUMNS):
        self.observation_space = spaces.Box(-1, 1, (ROWS, COLUMNS), np.int8)
        self.action_space, self.goal_columns = spaces.Discrete(len(STEPS)), goal_columns
        if layout is not None:
            self.metadata = {"muzero": {"action_layout": LAYOUT if layout == "true" else layout}}

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.board, self.sign = np.zeros((ROWS, COLUMNS), np.int8), 1
        self.board[0], self.board[-1] = 1, -1
        return self.board.copy(), self.info()

    def step(self, action):
        row, column, down, right = STEPS[action]
        self.board[row, column], self.board[row + down, column + right] = 0, self.sign
        self.sign, arrived = -self.sign, row + down in (0, ROWS - 1)
        info = self.info()
        ended = arrived or not info["action_mask"].any()
        reward = -1.0 if arrived and column + right >= self.goal_columns else float(ended)
        return self.board.copy(), reward, ended, False, info

    def info(self):
        board, sign = self.board.tolist(), self.sign
        mask = [d == sign == board[r][c] != board[r + d][c + s] for r, c, d, s in STEPS]
        return {"to_play": int(sign < 0), "action_mask": np.array(mask)}


class SlipperyPawns(Pawns):
    """After a move, a die decides whether the same player moves again."""

    def step(self, action):
        observation, reward, ended, _, info = super().step(action)
        if not ended and self.np_random.random() < 0.25:
            self.sign = -self.sign
            info = self.info()
        return observation, reward, ended, False, info


class WidePawns(Pawns):
    """Its space allows codes that never occur."""

    def __init__(self):
        super().__init__()
        self.observation_space = spaces.Box(-2, 2, (ROWS, COLUMNS), np.int8)
