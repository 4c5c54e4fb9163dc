"""Random exploration episodes: their frequency, action repeats and resuming."""

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.selfplay.exploration import Exploration

NUM_GAMES, LENGTH = 400, 60
ROWS, EVERYONE = np.arange(NUM_GAMES), np.ones(NUM_GAMES, np.bool_)
CHOSEN = np.full(NUM_GAMES, 4, np.int32)
LEGAL = np.tile([True, False, True, True, True], (NUM_GAMES, 1))


def played(share: float) -> np.ndarray:
    """Return the moves `[T, B]` of games whose search always chooses action 4."""
    exploration, rng = Exploration(NUM_GAMES, share), np.random.default_rng(1)
    exploration.draw(EVERYONE, rng)
    return np.array([exploration.replace(ROWS, CHOSEN, LEGAL, rng) for _ in range(LENGTH)])


def test_disabled_exploration_changes_nothing() -> None:
    rng = np.random.default_rng(0)
    before = rng.bit_generator.state
    exploration = Exploration(NUM_GAMES, 0.0)
    exploration.draw(EVERYONE, rng)
    assert exploration.replace(ROWS, CHOSEN, LEGAL, rng) is CHOSEN
    assert rng.bit_generator.state == before


def test_whole_episodes_explore_with_legal_moves() -> None:
    moves = played(0.25)
    assert set(np.unique(moves)) == {0, 2, 3, 4}
    explores = (moves != 4).any(0)
    assert 0.18 < explores.mean() < 0.32
    assert (moves[:, explores] != 4).mean() == pytest.approx(0.75, abs=0.08)


def test_repeat_length_varies_between_episodes() -> None:
    moves = played(1.0)
    repeated = (moves[1:] == moves[:-1]).mean(0)
    assert np.quantile(repeated, 0.1) < 0.5
    assert np.quantile(repeated, 0.9) > 0.9


def test_mix_matches_action_frequencies() -> None:
    """Averaged over many steps, the probabilities from `mix` match the action frequencies."""
    exploration, rng = Exploration(NUM_GAMES, 0.5), np.random.default_rng(1)
    exploration.draw(EVERYONE, rng)
    policy = np.tile([0.0, 0.0, 0.0, 0.0, 1.0], (NUM_GAMES, 1))  # the search always plays action 4
    expected, made, of_repeats = np.zeros(5), np.zeros(5), []
    for _ in range(200):
        chances = exploration.mix(ROWS, policy, LEGAL)
        np.testing.assert_allclose(chances.sum(axis=1), 1.0)
        moves = exploration.replace(ROWS, CHOSEN, LEGAL, rng)
        expected += chances.mean(axis=0) / 200
        made += np.bincount(moves, minlength=5) / NUM_GAMES / 200
        of_repeats.append(chances[ROWS, moves].mean())
    np.testing.assert_allclose(expected, made, atol=0.01)
    assert np.mean(of_repeats) > 0.7  # repeated moves have high probability


def test_a_repeated_move_that_has_become_illegal_is_not_played() -> None:
    exploration, rng = Exploration(NUM_GAMES, 1.0), np.random.default_rng(1)
    exploration.draw(EVERYONE, rng)
    for _ in range(100):
        legal = rng.random((NUM_GAMES, 5)) < 0.5
        legal[:, 4] = True
        moves = exploration.replace(ROWS, CHOSEN, legal, rng)
        assert legal[ROWS, moves].all()


@pytest.mark.parametrize("share", [0.0, 0.5])
def test_restore_continues_identically(share: float) -> None:
    settings = ["env=cartpole", "debug=smoke", f"selfplay.exploration={share}"]
    one, other = (Builder.of(compose(settings)).selfplay() for _ in range(2))
    for _ in range(7):
        one.play(0)
    other.restore(*one.state())
    for _ in range(30):
        ours, theirs = one.play(0), other.play(0)
        assert [s.action.tolist() for s in ours] == [s.action.tolist() for s in theirs]
        np.testing.assert_array_equal(one.observation, other.observation)
