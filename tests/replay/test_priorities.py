"""Prioritized sampling, including regression tests for bugs common in other trainers."""

from collections.abc import Sequence

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy import stats

from muzero.config.replay import TargetsConfig
from muzero.replay import ReplayBuffer
from muzero.replay.priorities import EPSILON
from tests.oracles.games import Game, make_buffer, n_step, segment_of

VALUES = [0.0, 0.5, -1.0, 2.0, 0.25, 1.5, -0.5, 3.0]


def game_with_values(values: Sequence[float] = VALUES) -> Game:
    """Return a game whose returns are all 0, so that each position's error is its stored value."""
    return Game([0] * (len(values) + 1), [0.0] * len(values), [*values, 9.0])


def filled_buffer(**settings: object) -> ReplayBuffer:
    targets = TargetsConfig(discount=1.0, td_steps=100)
    buffer = make_buffer(targets=targets, **({"prioritized": True} | settings))
    buffer.add(segment_of(game_with_values()))
    return buffer


def sample_frequencies(
    buffer: ReplayBuffer, num_batches: int = 400, batch_size: int = 50
) -> np.ndarray:
    slots = np.concatenate([buffer.sample(batch_size).slot for _ in range(num_batches)])
    return np.bincount(slots, minlength=8) / len(slots)


def test_initial_error_uses_the_sampling_targets() -> None:
    game = Game([0, 1, 1, 0], [1.0, 2.0, -1.0], [0.5, 1.5, -2.5, 4.0], truncated=True)
    targets = TargetsConfig(discount=0.5, td_steps=2, bootstrap="target_network")
    buffer = make_buffer(targets=targets, prioritized=True)
    buffer.add(segment_of(game))
    errors = np.abs([game.values[t] - n_step(game, t, 0.5, 2) for t in range(3)])
    np.testing.assert_allclose(
        sample_frequencies(buffer)[:3], (errors + EPSILON) / (errors + EPSILON).sum(), atol=0.005
    )


@settings(max_examples=60)
@given(st.lists(st.sampled_from([0.0, 0.0, 1.0, 1e6]), min_size=8, max_size=8))
def test_zero_priorities_can_be_sampled(priorities: list[float]) -> None:
    """Zero errors cause no division by zero and leave every position sampleable."""
    buffer = filled_buffer()
    first = buffer.sample(8)
    slots = np.arange(8)
    buffer.update_priorities(slots, np.full(8, first.generation[0]), np.array(priorities))
    batch = buffer.sample(32)
    assert np.isfinite(batch.weight).all() and (batch.weight > 0).all()
    if not any(priorities):
        np.testing.assert_allclose(batch.weight, 1.0, rtol=1e-6)
        assert len(np.unique(batch.slot)) == 8


@pytest.mark.parametrize("wrong", [np.nan, np.inf, -1.0])
def test_invalid_priorities_raise(wrong: float) -> None:
    buffer = filled_buffer()
    batch = buffer.sample(2)
    with pytest.raises(ValueError, match="finite and at least 0"):
        buffer.update_priorities(batch.slot, batch.generation, np.array([1.0, wrong]))


def test_sample_frequencies_match_priorities() -> None:
    """Chi-square test of independent single samples against the expected probabilities."""
    buffer = filled_buffer(priority_exponent=0.6)
    slots = np.concatenate([buffer.sample(1).slot for _ in range(8000)])
    weights = (np.abs(VALUES) + EPSILON) ** 0.6
    keep = weights / weights.sum() * 8000 > 5
    counts = np.bincount(slots, minlength=8)
    expected = weights[keep] / weights[keep].sum() * counts[keep].sum()
    assert stats.chisquare(counts[keep], expected).pvalue > 0.01


@pytest.mark.parametrize("exponent", [1.0, 0.5, 0.0])
def test_new_positions_are_sampled_by_their_own_error(exponent: float) -> None:
    buffer = filled_buffer(priority_exponent=exponent)
    weights = (np.abs(VALUES) + EPSILON) ** exponent
    expected = weights / weights.sum()
    np.testing.assert_allclose(sample_frequencies(buffer), expected, atol=0.005)


def test_returned_priorities_are_stored() -> None:
    """Sampled positions get the returned errors, and nothing is dropped without an eviction."""
    buffer = filled_buffer()
    batch = buffer.sample(8)
    returned = (batch.slot + 1).astype(np.float32)
    assert buffer.update_priorities(batch.slot, batch.generation, returned) == 0
    expected = np.abs(VALUES) + EPSILON
    expected[batch.slot] = returned + EPSILON
    np.testing.assert_allclose(sample_frequencies(buffer), expected / expected.sum(), atol=0.005)


def test_only_evicted_positions_are_skipped() -> None:
    buffer = filled_buffer(capacity=16)
    buffer.add(segment_of(game_with_values([1.0] * 8)))
    batch = buffer.sample(16)
    old = batch.slot < 8
    assert old.any() and not old.all()
    buffer.add(segment_of(game_with_values([1.0] * 3)))  # evicts the first game
    dropped = buffer.update_priorities(batch.slot, batch.generation, np.full(16, 50.0, np.float32))
    assert dropped == old.sum()
    assert buffer.statistics()["replay/dropped_priorities"] == dropped
    touched = sample_frequencies_of_16_slots(buffer)
    assert touched[:3].sum() < 0.2 and touched[:3].min() > 0  # the new game kept its own errors


def sample_frequencies_of_16_slots(buffer: ReplayBuffer) -> np.ndarray:
    slots = np.concatenate([buffer.sample(50).slot for _ in range(400)])
    return np.bincount(slots, minlength=16) / len(slots)


@pytest.mark.parametrize("highest", [0.5, 6.0])
def test_new_positions_may_get_the_highest_error(highest: float) -> None:
    buffer = filled_buffer(initial_priority="max")
    np.testing.assert_allclose(sample_frequencies(buffer), np.full(8, 1 / 8), atol=0.01)
    batch = buffer.sample(200)
    assert len(np.unique(batch.slot)) == 8
    errors = np.where(batch.slot == 3, highest, 0.25)
    buffer.update_priorities(batch.slot, batch.generation, errors)
    buffer.add(segment_of(game_with_values([0.0])))
    share = np.bincount(np.concatenate([buffer.sample(50).slot for _ in range(400)]), minlength=9)
    expected = np.array([0.25] * 3 + [highest] + [0.25] * 4 + [max(1.0, highest)])
    np.testing.assert_allclose(share / share.sum(), expected / expected.sum(), atol=0.01)


def test_uniform_sampling_is_uniform_and_ignores_priorities() -> None:
    buffer = filled_buffer(prioritized=False)
    batch = buffer.sample(4)
    assert (batch.weight == 1.0).all()
    buffer.update_priorities(batch.slot, batch.generation, np.full(4, 1e9))
    slots = np.concatenate([buffer.sample(1).slot for _ in range(8000)])
    assert stats.chisquare(np.bincount(slots, minlength=8)).pvalue > 0.01
