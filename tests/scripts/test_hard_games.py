"""Rules of Quarto, Corners, Can't Stop and Pig."""

import importlib
from pathlib import Path

import numpy as np
import pytest


@pytest.fixture
def start(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")

    def started(module, name):
        env = getattr(importlib.import_module(f"suite.hard_games.{module}"), name)()
        return env, env.reset(seed=0)[1]

    return started


def legal(info):
    return np.flatnonzero(info["action_mask"]).tolist()


@pytest.mark.parametrize(
    ("pieces", "wins"), [((1, 3, 5, 15), True), ((0, 2, 4, 14), True), ((0, 1, 2, 15), False)]
)
def test_quarto_is_won_by_whoever_completes_a_line_with_a_common_trait(start, pieces, wins):
    env, _ = start("quarto", "Quarto")
    for piece, square in zip(pieces, (3, 6, 9, 12), strict=True):
        env.step(16 + piece)
        _, reward, is_over, _, _ = env.step(square)
    assert (reward, is_over) == (wins, wins)


def test_corners_pieces_touch_their_colour_only_at_corners(start):
    env, info = start("corners", "Corners")
    assert env.action_space.n == 679
    assert [x for x in legal(info) if x < 49] == [0]
    assert [x for x in legal(env.step(0)[4]) if x < 49] == [48]
    info = env.step(48)[4]
    # A domino at b2 and c2, or at b2 and b3. The single square has been used.
    assert [x for x in legal(info) if x < 49 + 84] == [49 + 7, 49 + 42 + 8]


@pytest.mark.parametrize(("stops", "reward"), [(0, 0), (1, 1)])
def test_cant_stop_is_won_only_by_stopping_with_three_columns(start, stops, reward):
    env, _ = start("cant_stop", "CantStop")
    env.progress[0, [0, 1, 10]] = [1, 5, 3]
    env.dice = [1, 1, 1, 1]
    assert env.step(stops)[1] == reward


def test_pig_loses_the_stake_with_a_one_and_keeps_it_by_banking(start):
    env, info = start("pig", "Pig")
    assert legal(info) == [0]
    outcomes = set()
    for seed in range(40):
        env.reset(seed=seed)
        env.stake = 15
        observation, reward, _, _, info = env.step(0)
        outcomes.add((observation[2], reward, info["to_play"]))
    assert outcomes == {(0, 0, 1), (17, 0, 0), (18, 0, 0), (19, 0, 0), (20, 1, 0), (21, 1, 0)}
    env.reset()
    env.stake = 15
    assert env.step(1)[0].tolist() == [0, 15, 0]
