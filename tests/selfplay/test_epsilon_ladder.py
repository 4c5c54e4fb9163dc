"""Ape-X's per-game epsilon-greedy exploration."""

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.selfplay.epsilon_ladder import EpsilonLadder
from tests.selfplay.playing import position, turn_at

STEP = position(np.tile([True, False, True, True], (4, 1)))


def test_epsilons_match_the_paper() -> None:
    expected = [0.4 ** (1 + 7 * i / 7) for i in range(8)]
    np.testing.assert_allclose(EpsilonLadder(8, 0.4).chances, expected)
    # A single game must not cause a division by zero.
    assert EpsilonLadder(1, 0.4).chances.tolist() == [0.4]


def played(ladder, chosen, rng, policy=0.25):
    """Returns a turn of four games, of which the third is in its opening."""
    turn = turn_at(STEP, chosen)
    turn.policy[:] = policy
    turn.is_sampled[2] = False
    ladder.after_search(turn, rng)
    return turn


def test_moves_are_replaced_by_legal_ones_at_each_games_rate() -> None:
    ladder, rng = EpsilonLadder(4, 0.6), np.random.default_rng(0)
    actions = np.stack([played(ladder, 2, rng).action for _ in range(20_000)])
    # One random move in three equals the search's choice.
    expected = ladder.chances * [1, 1, 0, 1] * 2 / 3
    np.testing.assert_allclose((actions != 2).mean(axis=0), expected, atol=0.01)
    assert set(np.unique(actions)) == {0, 2, 3}
    others = actions[:, 0][actions[:, 0] != 2]
    assert (others == 0).mean() == pytest.approx(0.5, abs=0.03)


def test_behaviour_probabilities_match_action_frequencies() -> None:
    ladder, rng = EpsilonLadder(4, 0.6), np.random.default_rng(0)
    policy, games = np.array([0.7, 0.0, 0.2, 0.1]), [0, 3]
    made, recorded = np.zeros((2, 2, 4))
    for chosen in rng.choice(4, (20_000, 4), p=policy):
        turn = played(ladder, chosen, rng, policy)
        made[[0, 1], turn.action[games]] += 1 / 20_000
        recorded[[0, 1], turn.action[games]] = turn.behaviour[games]
    np.testing.assert_allclose(recorded, made, atol=0.01)
    np.testing.assert_allclose(recorded.sum(axis=1), 1.0, rtol=1e-6)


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
