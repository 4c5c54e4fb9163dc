"""Custom environments: two players and masks."""

import re

import numpy as np
import pytest

from muzero.envs.check import check_env
from muzero.envs.gym.batched import GymEnv, make_spec
from tests.envs.scripted_envs import config, register

register()


def test_two_player_game_has_masks_and_a_player_plane():
    settings = {"num_players": 2}
    env = GymEnv(config("TwoPlayers-v0", settings=settings), 2)
    assert env.spec.turn_order == "alternating" and env.spec.frame_shape == (4,)
    step, players = env.reset(0), []
    for _ in range(12):
        players.append(step.to_play.tolist())
        np.testing.assert_array_equal(step.frame[:, -1], step.to_play)
        np.testing.assert_array_equal(step.legal[:, 2], step.to_play == 0)
        step = env.step(np.array([0, 1]))
    assert players == [[0, 0], [1, 1]] * 6
    assert step.reward.tolist() == [1, 1] and step.terminated.all()
    env.step(np.array([2, 2]))
    with pytest.raises(ValueError, match=r"action 2 is illegal in row 0; legal: \[0, 1\]"):
        env.step(np.array([2, 0]))


def test_repeated_turns_are_detected():
    twice = config("TwoPlayers-v0", settings={"num_players": 2}, pattern=(0, 0, 1))
    assert make_spec(twice).turn_order == "repeated"


@pytest.mark.parametrize(
    ("settings", "info", "message"),
    [
        ({}, {"to_play": -1}, r'info\["to_play"\]=-1 must be 0 or 1'),
        ({"num_players": 2}, {"to_play": 2}, r'info\["to_play"\]=2 must be 0 or 1'),
        ({"num_players": 2}, {}, r'env.num_players=2 needs info\["to_play"\]'),
        (
            {},
            {"action_mask": [1, 1]},
            r'info\["action_mask"\] has the shape \(2,\), there are 3 actions',
        ),
        ({}, {"action_mask": [0, 0, 0]}, "allows no action, but the episode has not ended"),
    ],
)
def test_invalid_info_is_reported(settings, info, message):
    assert [
        line for line in check_env(config(settings=settings, info=info)) if re.search(message, line)
    ]


def test_lunarlander_passes_the_check():
    pytest.importorskip("Box2D")
    assert check_env(config("LunarLander-v3"), num_steps=120, batch_size=2) == []
