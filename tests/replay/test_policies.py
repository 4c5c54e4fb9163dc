"""Sparse policies give the batches of dense ones, and the replay window grows with the data."""

from dataclasses import fields

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.replay.policies import PolicyFormat
from muzero.replay.window import window_size
from muzero.runtime.assembly.components import Builder
from tests.runtime.fleet.roles import game, small

SPARSE = "replay.max_policy_actions=40"


def builder(*settings):
    command = "env=open_spiel env.game='breakthrough(rows=5,columns=4)' debug=smoke"
    return Builder.of(compose([*command.split(), "selfplay.segment_length=4", *settings]))


def filled(*settings):
    made = builder(*settings)
    selfplay = made.selfplay()
    replay = made.replay()
    for _ in range(30):
        for segment in selfplay.play(0):
            replay.add(segment)
    return selfplay, replay


def assert_same_batches(first, second):
    one = first.sample(64)
    other = second.sample(64)
    assert one.policy.any()
    for field in fields(one):
        np.testing.assert_array_equal(getattr(one, field.name), getattr(other, field.name))


def test_too_many_actions_keep_the_most_likely():
    form = PolicyFormat(6, 2)
    policy = np.array([[0.1, 0.3, 0, 0.05, 0.5, 0.05], [1, 0, 0, 0, 0, 0], [0] * 6], np.float32)
    expected = [[0, 0.375, 0, 0, 0.625, 0], policy[1], policy[2]]
    np.testing.assert_allclose(form.unpack(form.pack(policy)), expected, rtol=1e-6)


def test_sparse_storage_gives_the_same_batches_also_after_reanalyze():
    _, dense = filled()
    _, sparse = filled(SPARSE)
    assert sparse.bytes < 0.6 * dense.bytes
    assert_same_batches(dense, sparse)

    for replay in (dense, sparse):
        slots = replay.stalest(100, 1)
        roots = replay.roots(slots)
        uniform = (roots.legal / roots.legal.sum(1, keepdims=True)).astype(np.float32)
        replay.write_back(slots, roots.generation, uniform, roots.root_value, 1)
        np.testing.assert_array_equal(replay.stored_targets(slots).policy, uniform)
    assert_same_batches(dense, sparse)


@pytest.mark.parametrize(
    ("saved", "resumed"), [([SPARSE], [SPARSE]), ([], [SPARSE]), ([SPARSE], [])]
)
def test_resume_converts_the_buffer(saved, resumed):
    selfplay, replay = filled(*saved)
    made = builder(*resumed)
    restored = made.replay()
    restored.restore(*replay.state())
    assert_same_batches(replay, restored)

    games = made.selfplay()
    reason = games.restore(*selfplay.state())
    if saved == resumed:
        assert reason is None
        np.testing.assert_equal(games.state()[0], selfplay.state()[0])
    else:
        assert "replay.max_policy_actions" in reason


def test_sparse_policies_reject_off_policy_corrections():
    with pytest.raises(ValueError, match="max_policy_actions is 40, which needs"):
        builder(SPARSE, "targets.correction=vtrace")


def test_window_grows_with_the_data_up_to_the_capacity():
    assert [window_size(1_000, count) for count in (0, 1_000, 1_010, 100_000)] == [
        1_000,
        1_000,
        1_003,
        12_663,
    ]
    config = small("replay.min_size=10", "replay.min_window=100", "replay.capacity=400")
    replay = Builder.of(config).replay()
    rng = np.random.default_rng(0)
    for inserted in range(5, 2_000, 5):
        replay.add(game(rng, 5))
        assert 0 <= replay.size - min(inserted, window_size(100, inserted), 400) < 5
