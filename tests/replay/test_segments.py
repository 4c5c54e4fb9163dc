"""Splitting an episode into segments does not change the learner's batches."""

from dataclasses import fields, replace

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.config.replay import TargetsConfig
from muzero.replay import Batch, ReplayBuffer, Segment, cut, head_length, tail_length
from tests.oracles.games import Game, games, make_buffer, segment_of, spec_of


def buffer_of(
    segments: list[Segment],
    *,
    K: int = 3,
    n: int = 4,
    stack: int = 1,
    bootstrap: str = "search",
    td_lambda: float = 1.0,
    capacity: int = 500,
) -> ReplayBuffer:
    targets = TargetsConfig(discount=0.9, td_steps=n, td_lambda=td_lambda, bootstrap=bootstrap)
    buffer = make_buffer(
        spec_of(stack), targets=targets, K=K, next_observation=True, capacity=capacity
    )
    for segment in segments:
        buffer.add(segment)
    return buffer


def every_position(buffer: ReplayBuffer) -> Batch:
    """Sample every position once, in slot order, using uniform weights and stratification."""
    batch = buffer.sample(buffer.size)
    assert len(np.unique(batch.slot)) == buffer.size
    return batch


@settings(max_examples=80)
@given(
    games(max_length=25),
    st.lists(st.integers(1, 7), min_size=25, max_size=25),
    st.integers(0, 5),
    st.integers(1, 8),
    st.integers(1, 5),
    st.sampled_from([("search", 1.0), ("search", 0.5), ("target_network", 1.0)]),
    st.integers(0, 3),
)
def test_segments_of_any_length_give_the_same_batch(
    game: Game,
    blocks: list[int],
    K: int,
    n: int,
    stack: int,
    kind: tuple[str, float],
    opening: int,
) -> None:
    episode = segment_of(game, first=min(opening, game.length - 1))
    settings = {"K": K, "n": n, "stack": stack, "bootstrap": kind[0], "td_lambda": kind[1]}
    head, tail = head_length(stack), tail_length(K, n)
    pieces, start, stop = [], episode.first, episode.first + episode.count
    for block in blocks:
        if start < stop:
            pieces.append(cut(episode, start, min(start + block, stop), head=head, tail=tail))
            start += block
    assert sum(piece.count for piece in pieces) == episode.count

    whole = every_position(buffer_of([episode], **settings))
    parts = every_position(buffer_of(pieces, **settings))
    for field in fields(Batch):
        ours, theirs = getattr(parts, field.name), getattr(whole, field.name)
        if field.name in ("slot", "generation") or theirs is None:
            continue
        if field.name == "bootstrap_observation":
            real = whole.bootstrap_discount != 0  # unused elsewhere
            ours, theirs = ours[real], theirs[real]
        np.testing.assert_array_equal(ours, theirs, err_msg=field.name)


@settings(max_examples=60)
@given(
    games(max_length=25),
    st.lists(st.integers(1, 7), min_size=25, max_size=25),
    st.tuples(st.integers(0, 3), st.integers(1, 4)),
    st.tuples(st.integers(0, 6), st.integers(1, 8)),
    st.sampled_from([20, 60, 500]),
)
def test_restored_segments_give_longer_targets_where_they_can(
    game: Game, blocks: list[int], then: tuple[int, int], now: tuple[int, int], capacity: int
) -> None:
    """After a restore with longer targets, each position has exact targets or is not sampled."""
    episode = segment_of(game)
    tail, needed, pieces, start = tail_length(*then), tail_length(*now), [], 0
    for block in blocks:
        if start < game.length:
            stop = min(start + block, game.length)
            pieces.append(cut(episode, start, stop, head=0, tail=tail))
            start += block
    saved = buffer_of(pieces, K=then[0], n=then[1], capacity=500)
    whole = every_position(buffer_of([episode], K=now[0], n=now[1]))
    restored = buffer_of([], K=now[0], n=now[1], capacity=capacity)
    restored.restore(*saved.state())

    kept, used, end = set(), 0, game.length
    for piece in reversed(pieces):
        begin, used = end - piece.count, used + len(piece)
        if used > capacity:
            break
        last = min(end + tail, len(episode)) - 1  # the segment's last position
        is_last = last == len(episode) - 1
        kept |= {t for t in range(begin, end) if is_last or t + needed <= last}
        end = begin
    assert restored.size == len(kept)
    if not kept:
        assert not restored.limiter.can_sample(8) and restored.limiter.can_insert(8)
        return
    found = every_position(restored)
    positions = found.observation[:, -1].astype(int)
    assert sorted(positions) == sorted(kept)
    for name in ("observation", "reward", "reward_mask", "value", "value_mask", "policy"):
        expected = getattr(whole, name)[positions]
        np.testing.assert_array_equal(getattr(found, name), expected, err_msg=name)


def test_cut_rejects_ranges_outside_the_sampled_positions() -> None:
    episode = segment_of(Game([0] * 6, [0.0] * 5, [0.0] * 6, True), first=1)
    for start, stop in ((0, 2), (2, 2), (4, 6)):
        with pytest.raises(ValueError, match=r"not among the sampled ones \[1, 5\)"):
            cut(episode, start, stop, head=0, tail=1)


def test_invalid_segments_are_rejected() -> None:
    episode = segment_of(Game([0] * 21, [0.0] * 20, [0.0] * 21, True))
    buffer = buffer_of([], K=3, n=4, stack=3)
    too_short = cut(episode, 0, 10, head=2, tail=6)
    with pytest.raises(ValueError, match=r"has 6 positions after .* at least 7"):
        buffer.add(too_short)
    headless = cut(episode, 10, 12, head=1, tail=7)
    with pytest.raises(ValueError, match=r"has 1 positions before .* at least 2"):
        buffer.add(headless)
    empty = {
        f.name: getattr(episode, f.name)[:0]
        for f in fields(Segment)
        if isinstance(getattr(episode, f.name), np.ndarray)
    }
    without_action = episode.has_action.copy()
    without_action[7] = False
    rewards = np.where(np.arange(21) == 5, np.nan, 0).astype(np.float32)
    for wrong, message in (
        ({"count": 0}, "cannot have the sampled positions"),
        (empty | {"count": 0}, "cannot have the sampled positions"),
        ({"first": -1}, "cannot have the sampled positions"),
        ({"count": 22}, "cannot have the sampled positions"),
        ({"count": 21}, "never sampled"),
        ({"has_action": without_action}, "only the last position"),
        ({"has_policy": np.ones(21, bool)}, "without action cannot have a policy target"),
        ({"reward": rewards}, "reward of a segment of games contains NaN"),
        ({"reward": rewards[:-1]}, "reward of a segment has shape"),
        ({"legal": episode.legal[:, :2]}, "legal of a segment has shape"),
        ({"action": np.full(21, 3, np.int32)}, r"in \[0, 3\)"),
        ({"turn": np.full(21, 2, np.int8)}, "turns -1, 0 or 1"),
        ({"frame": episode.frame.astype(np.float64)}, "frames of a segment are float64"),
    ):
        with pytest.raises(ValueError, match=message):
            buffer.add(replace(episode, **wrong))
    assert buffer.size == 0 and buffer.limiter.inserts == 0
    buffer.add(episode)
    assert buffer.size == 20
