"""Rewards of the wrong player are found, and unusual but correct games are accepted."""

from itertools import count

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.compose import compose
from muzero.envs.check import check_env
from muzero.envs.check_rewards import check_rewards
from muzero.envs.registry import describe_env
from muzero.train.resolve.order import complete
from tests.envs.scripted_envs import made


class Pairs(gymnasium.Env):
    """Two neighbouring stones of one player end the game. The rewards are those of each mover."""

    observation_space, action_space = spaces.Box(-1, 1, (10,), np.int8), spaces.Discrete(10)

    def __init__(self, rewards, is_full_game=False, declared=None):
        self.rewards, self.is_full_game = rewards, is_full_game
        self.metadata = {"muzero": declared or {}}

    def reset(self, *, seed=None, options=None):
        self.board, self.player = np.zeros(10, np.int8), 0
        return self.observe()

    def step(self, action):
        mover, self.player = self.player, 1 - self.player
        self.board[action] = 1 - 2 * mover
        is_decided = bool((self.board[1:] * self.board[:-1] > 0).any())
        if self.is_full_game:  # until the ends are occupied
            is_decided = bool(self.board[0] and self.board[-1])
        observation, info = self.observe()
        is_over = is_decided or self.board.all()
        return observation, is_decided * self.rewards[mover], is_over, False, info

    def observe(self):
        return self.board.copy(), {"to_play": self.player, "action_mask": self.board == 0}


def game(rewards, **kwargs):
    return describe_env(made(Pairs, kwargs={"rewards": rewards, **kwargs}))


@pytest.mark.parametrize(("rewards", "player"), [((1, -1), 0), ((-1, 1), 1), ((10, -10), 0)])
def test_rewards_of_one_fixed_player_are_a_problem(rewards, player):
    (problem,) = check_env(game(rewards), num_steps=20)
    assert f"who has just moved, not that of player {player}" in problem


@pytest.mark.parametrize(
    ("rewards", "is_full_game", "warning"),
    [
        ((-1, -1), False, "unless the last move loses"),
        ((1, -1), True, "Unless that player always loses"),
        ((-1, 1), True, "Unless that player always loses"),
    ],
    ids=["misere", "first always wins", "second always wins"],
)
def test_game_that_may_be_correct_gets_only_a_warning(rewards, is_full_game, warning):
    problem, (found,) = check_rewards(game(rewards, is_full_game=is_full_game))
    assert problem is None and warning in found


def test_usual_game_takes_few_moves():
    moves = count(1)
    assert check_rewards(game((1, 1)), lambda: next(moves) > 0) == (None, ())
    assert next(moves) < 50


def test_no_move_is_played_beyond_the_budget(monkeypatch):
    config = game((1, -1))
    monkeypatch.setattr(Pairs, "step", None)
    assert check_rewards(config, lambda: False) == (None, ())


def test_declaration_skips_the_tests():
    assert check_rewards(game((1, -1), declared={"rewards_verified": True})) == (None, ())


@pytest.mark.medium
def test_training_rejects_rewards_of_one_fixed_player():
    config = compose(["env=gym", f"env.id={made(Pairs).id}", "+env.kwargs.rewards=[-1,1]"])
    with pytest.raises(ValueError, match="the reward is not the mover's own"):
        complete(config)
