"""The plain learner computes the right targets, copies games safely, and learns."""

import importlib
import random
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pyspiel
import pytest


@pytest.fixture
def plain(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    return SimpleNamespace(
        **vars(importlib.import_module("baselines.plain_learner")),
        positions=importlib.import_module("baselines.plain_positions"),
        pig=importlib.import_module("suite.hard_games.pig"),
        cant_stop=importlib.import_module("suite.hard_games.cant_stop"),
    )


def after(rules, moves):
    position = rules.start(random.Random(0))
    for move in moves:
        position = rules.play(position, move, 0.5)
    return position


def test_lambda_returns_stop_at_the_end_of_a_game(plain):
    values = np.array([[9.0], [0.5], [9.0], [0.25]])
    results = np.array([[np.nan], [-1.0], [np.nan]])
    targets = plain.lambda_returns(values, results)
    assert targets[:, 0] == pytest.approx([0.2 * 0.5 - 0.8, -1.0, 0.25])


def test_luck_decides_the_dice_and_leaves_the_parent_unchanged(plain):
    rules = plain.positions.GymRules(plain.cant_stop.CantStop())
    start = after(rules, [])
    moves = rules.moves(start)
    assert len({tuple(rules.play(start, move, 0.3).state.dice) for move in moves}) == 1
    assert len({tuple(rules.play(start, moves[1], x / 9).state.dice) for x in range(9)}) > 5
    assert not start.state.progress.any() and not start.state.runners.any()


def test_stratified_luck_gives_every_face_of_a_die_once(plain):
    rules = plain.positions.OpenSpielRules(pyspiel.load_game("pig"))
    rolled = [rules.play(after(rules, []), 0, (face + 0.5) / 6) for face in range(6)]
    assert [each.state.history()[-1] for each in rolled] == list(range(6))


def test_integers_are_encoded_one_hot_and_scaled(plain):
    rules = plain.positions.GymRules(plain.pig.Pig())
    position = plain.positions.Position(None, 1, False, 0.0, np.array([0, 26, 13]))
    (inputs,) = rules.encode([position])
    assert np.flatnonzero(inputs[:81]).tolist() == [0, 27 + 26, 54 + 13]
    assert inputs[81:].tolist() == [0.0, 1.0, 0.5, 1.0]


@pytest.mark.parametrize(("moves", "best"), [([0, 3, 1, 4], 2), ([6, 0, 7], 8)])
def test_untrained_search_takes_a_win_and_blocks_a_loss(plain, monkeypatch, moves, best):
    ticks = iter(range(10**6))
    monkeypatch.setattr(
        "baselines.plain_learner.time", SimpleNamespace(process_time=ticks.__next__)
    )
    rules = plain.positions.OpenSpielRules(pyspiel.load_game("tic_tac_toe"))
    learner = plain.PlainLearner(rules, has_chance=False, seed=0)
    assert learner.choose(after(rules, moves), seconds=20) == best


@pytest.mark.medium
def test_it_learns_to_beat_random_play_in_hex_from_either_seat(plain):
    rules = plain.positions.OpenSpielRules(pyspiel.load_game("hex(board_size=4)"))
    learner = plain.PlainLearner(rules, has_chance=False, seed=1)
    rng = random.Random(0)

    def wins(seat):
        position = rules.start(rng)
        while not position.is_over:
            is_own = position.player == seat
            move = learner.choose(position, 0.0) if is_own else rng.choice(rules.moves(position))
            position = rules.play(position, move, 0.0)
        return position.score == 1 - 2 * seat

    before = sum(wins(game % 2) for game in range(100))
    learner.train(lambda num_moves: num_moves / 15_000)
    trained = sum(wins(game % 2) for game in range(100))
    assert before < 65 and trained >= 80


@pytest.mark.medium
def test_it_learns_who_leads_in_a_gymnasium_game_with_dice(plain):
    rules = plain.positions.GymRules(plain.pig.Pig())
    learner = plain.PlainLearner(rules, has_chance=True, seed=1)
    learner.train(lambda num_moves: num_moves / 8_000)

    def value(player, *seen):
        position = plain.positions.Position(None, player, False, 0.0, np.array(seen))
        return learner.network(plain.torch.from_numpy(rules.encode([position]))).item()

    for player in (0, 1):
        assert value(player, 0, 0, 17) > value(player, 0, 0, 0) + 0.2
