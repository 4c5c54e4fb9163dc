"""The wrappers give rewards to the mover. Both classes here play one game: the last stone wins."""

from types import SimpleNamespace

import numpy as np
import pytest

from examples.game_wrappers import AlphaZeroGeneral, MuZeroGeneral


def stones_of_alpha_zero_general(result):
    return SimpleNamespace(
        getActionSize=lambda: 2,
        getInitBoard=lambda: np.array([3]),
        getCanonicalForm=lambda board, player: board,
        getValidMoves=lambda board, player: [1, int(board[0] > 1)],
        getNextState=lambda board, player, action: (board - action - 1, -player),
        getGameEnded=lambda board, player: 0 if board[0] else result,
    )


class StonesOfMuZeroGeneral:
    def reset(self):
        self.stones, self.player = 3, 0
        return [self.stones]

    def step(self, action):
        self.stones, self.player = self.stones - action - 1, 1 - self.player
        return [self.stones], int(self.stones == 0), self.stones == 0

    def to_play(self):
        return self.player

    def legal_actions(self):
        return [0, 1][: self.stones]


CONFIG = SimpleNamespace(action_space=[0, 1], observation_shape=(1,))


@pytest.mark.parametrize("moves", [(1, 0), (0, 0, 0)])
@pytest.mark.parametrize(
    ("env", "last_reward"),
    [
        (AlphaZeroGeneral(stones_of_alpha_zero_general(-1), 0, 3), 1.0),
        (AlphaZeroGeneral(stones_of_alpha_zero_general(1e-4), 0, 3), 0.0),
        (MuZeroGeneral(StonesOfMuZeroGeneral(), CONFIG, 0, 3), 1.0),
    ],
)
def test_last_mover_gets_the_result(env, last_reward, moves):
    observation, info = env.reset(seed=0)
    for number, move in enumerate(moves):
        assert info["to_play"] == number % 2 and observation in env.observation_space
        assert info["action_mask"].tolist() == [True, observation[0] > 1]
        observation, reward, is_over, _, info = env.step(move)
        assert is_over == (number == len(moves) - 1)
        assert reward == (last_reward if is_over else 0.0)
