"""Ape-X's per-game epsilon-greedy exploration."""

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.selfplay.epsilon_ladder import EpsilonLadder

LEGAL = np.array([[True, False, True, True]])


def test_epsilons_match_the_paper() -> None:
    expected = [0.4 ** (1 + 7 * i / 7) for i in range(8)]
    np.testing.assert_allclose(EpsilonLadder(8, 0.4).chances, expected)
    # A single game must not cause a division by zero.
    assert EpsilonLadder(1, 0.4).chances.tolist() == [0.4]


def test_moves_are_replaced_by_legal_ones_at_each_games_rate() -> None:
    ladder, rng = EpsilonLadder(4, 0.6), np.random.default_rng(0)
    rows = np.array([0, 1, 3])  # the third game is not searched
    legal, chosen = np.repeat(LEGAL, 3, axis=0), np.array([2, 2, 2])
    played = np.stack([ladder.replace(rows, chosen, legal, rng) for _ in range(20_000)])
    # One random move in three equals the search's choice.
    expected = ladder.chances[rows] * 2 / 3
    np.testing.assert_allclose((played != 2).mean(axis=0), expected, atol=0.01)
    assert set(np.unique(played)) == {0, 2, 3}
    others = played[:, 0][played[:, 0] != 2]
    assert (others == 0).mean() == pytest.approx(0.5, abs=0.03)


def test_mix_matches_action_frequencies() -> None:
    ladder, rng = EpsilonLadder(4, 0.6), np.random.default_rng(0)
    rows, policy = np.array([0, 3]), np.array([[0.7, 0.0, 0.2, 0.1]])
    legal = np.repeat(LEGAL, 2, axis=0)
    made = np.zeros((2, 4))
    for chosen in rng.choice(4, (20_000, 2), p=policy[0]):
        made[[0, 1], ladder.replace(rows, chosen, legal, rng)] += 1 / 20_000
    chances = ladder.mix(rows, np.repeat(policy, 2, axis=0), legal)
    np.testing.assert_allclose(chances, made, atol=0.01)
    np.testing.assert_allclose(chances.sum(axis=1), 1.0)


def test_zero_epsilon_uses_no_random_numbers() -> None:
    rng, untouched = np.random.default_rng(1), np.random.default_rng(1)
    chosen = np.array([2])
    ladder, policy = EpsilonLadder(4, 0.0), np.full((1, 4), 0.25)
    assert ladder.replace(np.array([0]), chosen, LEGAL, rng) is chosen
    assert ladder.mix(np.array([0]), policy, LEGAL) is policy
    assert rng.random() == untouched.random()


def test_self_play_explores_and_records_behaviour_probabilities() -> None:
    settings = ("experiment=tictactoe", "debug=smoke", "selfplay.num_games=4", "search=puct")
    plays = (*settings, "selfplay.temperatures=[0]", "search.root_exploration_fraction=0")
    selfplay = Builder.of(compose([*plays, "selfplay.epsilon=0.999"])).selfplay()
    policy, action, behaviour, num_legal = [], [], [], []
    while len(action) < 300:
        for segment in selfplay.play(learner_step=0):
            policy += list(segment.policy)
            action += segment.action.tolist()
            behaviour += segment.behaviour.tolist()
            num_legal += segment.legal.sum(axis=1).tolist()
    # The search would play its most visited move, but nearly all moves are random.
    is_searched = [np.argmax(each) == move for each, move in zip(policy, action, strict=True)]
    assert 0.1 < np.mean(is_searched) < 0.5
    # The behaviour probabilities for V-trace are therefore nearly uniform.
    np.testing.assert_allclose(behaviour, 1 / np.array(num_legal), atol=0.01)
