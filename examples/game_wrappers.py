"""Wrappers for games that were written for alpha-zero-general or muzero-general.

Copy this file next to your game, and register the game in a module of your own:

    gymnasium.register("Othello-v0", lambda: AlphaZeroGeneral(OthelloGame(6)))
    gymnasium.register("Gomoku-v0", lambda: MuZeroGeneral(gomoku.Game(), gomoku.MuZeroConfig()))

`muzero-train env=gym env.id=my_module:Othello-v0` then trains on it.
"""

import gymnasium
import numpy as np
from gymnasium import spaces


class AlphaZeroGeneral(gymnasium.Env):
    """Plays a `Game` of alpha-zero-general, whose board holds integers from `low` to `high`."""

    def __init__(self, game, low=-1, high=1):
        self.game = game
        self.action_space = spaces.Discrete(game.getActionSize())
        shape = np.shape(game.getCanonicalForm(game.getInitBoard(), 1))
        self.observation_space = spaces.Box(low, high, shape, np.int16)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.set_state((self.game.getInitBoard(), 1))
        return self.observe()

    def step(self, action):
        mover = self.player
        self.set_state(self.game.getNextState(self.board, mover, int(action)))
        # The result is that of the next player, and a small number for a draw.
        result = self.game.getGameEnded(self.board, self.player)
        observation, info = self.observe()
        return observation, float(round(result) * mover * self.player), result != 0, False, info

    def observe(self):
        board = self.game.getCanonicalForm(self.board, self.player)
        mask = np.array(self.game.getValidMoves(board, 1), bool)
        return np.array(board, np.int16), {"to_play": int(self.player != 1), "action_mask": mask}

    def get_state(self):
        return self.board, self.player

    def set_state(self, state):
        self.board, self.player = state


class MuZeroGeneral(gymnasium.Env):
    """Plays a `Game` of muzero-general, whose observation lies between `low` and `high`."""

    def __init__(self, game, config, low=-1, high=1):
        self.game = game
        self.action_space = spaces.Discrete(len(config.action_space))
        self.observation_space = spaces.Box(low, high, config.observation_shape, np.float32)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        return self.observe(self.game.reset())

    def step(self, action):
        observation, reward, is_over = self.game.step(int(action))
        observation, info = self.observe(observation)
        return observation, float(reward), bool(is_over), False, info

    def observe(self, observation):
        mask = np.isin(np.arange(self.action_space.n), self.game.legal_actions())
        info = {"to_play": self.game.to_play(), "action_mask": mask}
        return np.array(observation, np.float32), info

    def action_to_string(self, action):
        return self.game.action_to_string(action)
