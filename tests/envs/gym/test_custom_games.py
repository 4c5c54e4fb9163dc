"""Custom environments: two players, masks, and the examples in the documentation."""

import re
from pathlib import Path

import numpy as np
import pytest

from muzero.envs.check import check_env
from muzero.envs.gym.batched import GymEnv, make_spec
from tests.envs.scripted_envs import config, register

register()

DOCS = Path(__file__).parents[3] / "docs" / "own_problem.md"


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


def examples():
    return "\n\n".join(
        re.findall(r"```python\n(.*?)```", DOCS.read_text(encoding="utf-8"), re.DOTALL)
    )


def test_examples_of_the_documentation_work(tmp_path, monkeypatch):
    (tmp_path / "my_games.py").write_text(examples())
    monkeypatch.syspath_prepend(tmp_path)
    walk = config("my_games:Walk-v0")
    assert check_env(walk) == []
    assert make_spec(walk).max_episode_steps == 50 and make_spec(
        config("my_games:Walk-v0", length=9)
    ).frame_shape == (9,)
    stones = config("my_games:Stones-v0", settings={"num_players": 2, "return_bounds": [-1, 1]})
    assert check_env(stones) == []
    spec = make_spec(stones)
    assert (spec.frame_shape, spec.num_actions, spec.turn_order) == ((12,), 3, "alternating")


def test_lunarlander_passes_the_check():
    pytest.importorskip("Box2D")
    assert check_env(config("LunarLander-v3"), num_steps=120, batch_size=2) == []
