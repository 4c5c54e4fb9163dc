"""Memory use and speed of a replay buffer that has been full for a long time."""

import gc
import time
import tracemalloc
from collections.abc import Callable
from dataclasses import replace

import numpy as np
import pytest

from muzero.envs.base import EnvSpec
from muzero.replay import sum_tree
from muzero.replay.sum_tree import SumTree
from tests.oracles.games import Game, make_buffer, segment_of

ATARI = EnvSpec(
    name="atari",
    frame_shape=(1, 84, 84),
    frame_dtype=np.dtype(np.uint8),
    num_stacked_frames=4,
    num_actions=18,
)


def game(length: int, name: int = 0) -> Game:
    return Game([0] * (length + 1), [1.0] * length, [0.5] * (length + 1), name=name)


def best_seconds(call: Callable[[], object], repeats: int = 50) -> float:
    """Return the minimum of many timings, since background load can only increase them."""
    times = []
    for _ in range(repeats):
        start = time.perf_counter()
        call()
        times.append(time.perf_counter() - start)
    return min(times)


def test_image_transition_takes_about_one_frame_of_memory() -> None:
    """Each frame is stored once in its original dtype, and everything else adds about 2%."""
    buffer = make_buffer(ATARI, capacity=64)
    assert 84 * 84 <= buffer.bytes / 64 < 84 * 84 * 1.03


@pytest.mark.slow
def test_memory_stays_flat_once_the_buffer_is_full() -> None:
    """Passing 2,400 games through a full buffer, with all runtime operations, leaks no memory."""
    buffer = make_buffer(capacity=200, prioritized=True)

    def play(num_games: int) -> None:
        for name in range(num_games):
            buffer.add(segment_of(game(1 + name % 9, name)))
            batch = buffer.sample(8)
            buffer.update_priorities(batch.slot, batch.generation, np.ones(8, np.float32))
            slots = buffer.stalest(4, 1)
            roots = buffer.roots(slots)
            buffer.write_back(slots, roots.generation, roots.policy, roots.root_value, 1)
            buffer.statistics()

    play(200)
    assert buffer.statistics()["replay/evicted"] > 0
    allocated = buffer.bytes
    tracemalloc.start()
    try:
        sizes = []
        for _ in range(8):
            play(300)
            gc.collect()
            sizes.append(tracemalloc.get_traced_memory()[0])
    finally:
        tracemalloc.stop()
    # The first rounds fill caches. Leaking 16 bytes per game would add 9,600 over the last two.
    assert sizes[-1] - sizes[-3] < 4_000, sizes
    assert buffer.bytes == allocated
    assert buffer.num_segments <= 200


def test_statistics_take_no_longer_in_a_full_buffer() -> None:
    """Sizes and counts are maintained incrementally, not recomputed for every log record."""
    small, large = make_buffer(capacity=10_000), make_buffer(capacity=10_000)
    small.add(segment_of(game(1)))
    segment = segment_of(game(1))
    for _ in range(10_000):
        large.add(segment)
    assert large.num_segments == 10_000
    assert best_seconds(large.statistics) < 5 * best_seconds(small.statistics) + 1e-4


def test_sampling_from_a_million_reads_one_path_per_sample(monkeypatch) -> None:
    """Sampling descends the tree instead of scanning all priorities."""
    reads = []

    class Counted(np.ndarray):
        def __getitem__(self, index):
            found = super().__getitem__(index)
            reads.append(found.size)
            return found

    rng = np.random.default_rng(0)
    tree = SumTree(1 << 20)
    tree.load(rng.random(1 << 20))
    find = sum_tree._find.py_func
    monkeypatch.setattr(sum_tree, "_find", lambda nodes, mass: find(nodes.view(Counted), mass))
    tree.sample(256, rng)
    assert 256 * 20 <= sum(reads) <= 256 * 20 * 3


@pytest.mark.parametrize("num_actions", [1, 2, 18, 1_000])
def test_any_number_of_actions_is_stored(num_actions: int) -> None:
    """The highest action of a large action space survives storage, in roots and in unrolls."""
    spec = EnvSpec(
        name="wide",
        frame_shape=(2,),
        frame_dtype=np.dtype(np.float32),
        num_actions=num_actions,
        num_players=2,
        turn_order="repeated",
    )
    buffer = make_buffer(spec)
    segment = segment_of(game(6))
    legal = np.zeros((6, num_actions), bool)
    legal[:, -1] = True
    segment.action[:] = num_actions - 1
    buffer.add(replace(segment, legal=legal, policy=legal.astype(np.float32)))
    batch = buffer.sample(6)
    assert (batch.action[batch.policy_mask[:, :-1] > 0] == num_actions - 1).all()
    assert (batch.policy[batch.policy_mask > 0].argmax(-1) == num_actions - 1).all()
    assert np.array_equal(buffer.roots(batch.slot).legal, legal[batch.slot])
