"""Tests of the replay buffer's columnar storage."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.envs.base import EnvSpec
from muzero.replay.storage import Storage, _packed
from tests.replay.test_buffer import image_segment


@settings(max_examples=100)
@given(st.integers(1, 30), st.integers(1, 40), st.integers(0, 100))
def test_packed_matches_numpy_packbits(length: int, width: int, seed: int) -> None:
    flags = np.random.default_rng(seed).random((length, width)) < 0.5
    np.testing.assert_array_equal(_packed(flags), np.packbits(flags, axis=1))
    transposed = np.asfortranarray(flags)
    np.testing.assert_array_equal(_packed(transposed), np.packbits(flags, axis=1))


@pytest.mark.parametrize("capacity", [70, 64, 97])
def test_image_segments_are_stored_unchanged_across_the_wraparound(capacity: int) -> None:
    spec = EnvSpec(
        name="images",
        frame_shape=(1, 64, 65),
        frame_dtype=np.dtype(np.uint8),
        num_stacked_frames=1,
        num_actions=5,
        num_players=1,
        turn_order="single",
    )
    storage, rng = Storage(spec, capacity), np.random.default_rng(1)
    for number in range(9):
        segment = image_segment(spec, rng, 32)
        while storage.capacity - storage.num_used < 32:
            evicted, count = storage.evict_oldest()
            assert count == len(evicted) == 32
            assert not storage.columns["sampleable"][evicted].any()
            assert (storage.columns["generation"][evicted] == -1).all()
        rows = storage.append(segment)
        assert rows.tolist() == [(32 * number + i) % capacity for i in range(32)]
        columns = storage.columns
        np.testing.assert_array_equal(columns["frame"][rows], segment.frame)
        for name in ("action", "reward", "turn", "to_play", "policy", "has_policy", "root_value"):
            np.testing.assert_array_equal(columns[name][rows], getattr(segment, name))
        np.testing.assert_array_equal(storage.roots(rows).legal, segment.legal)
        assert columns["sampleable"][rows].all() and (columns["generation"][rows] == number).all()
        assert columns["starts_episode"][rows].tolist() == [True] + [False] * 31
        assert (columns["times_sampled"][rows] == 0).all()
        columns["times_sampled"][rows] = 5
