"""A search worker with in-process shards and a weight store that can fail to respond."""

import dataclasses
import socket
from contextlib import closing

import numpy as np
import pytest
import torch

from muzero.config.schema import Config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet import worker as worker_module
from muzero.runtime.fleet.messages import REANALYZE, SELFPLAY
from muzero.runtime.fleet.models import OwnModels
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.fleet.worker import SearchWorker
from muzero.weights import Arrays, to_arrays
from tests.runtime.fleet.roles import FleetCalls, Store, address, lease, small, spec

GAME = 9  # maximum length of a tic-tac-toe game


@pytest.fixture(autouse=True)
def never_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker_module, "_PAUSE_SECONDS", 0.0)


@pytest.fixture(scope="module")
def config() -> Config:
    return small("reanalyze.fresh_fraction=0.5")


@pytest.fixture(scope="module")
def weights(config: Config) -> Arrays:
    return to_arrays(Builder.of(config).network().state_dict())


@pytest.fixture
def calls(config: Config) -> FleetCalls:
    return FleetCalls(ReplayShard(config, spec(), 0, 2, 0), ReplayShard(config, spec(), 1, 2, 0))


@pytest.fixture
def store(weights: Arrays) -> Store:
    return Store(1, weights)


@pytest.fixture
def worker(config: Config, calls: FleetCalls):
    worker = SearchWorker(config, 5, 2, calls, OwnModels())
    yield worker
    worker.close()


def size(calls: FleetCalls, index: int = 0) -> int:
    return int(calls.shards[index].statistics(0)["replay/size"])


def sent(calls: FleetCalls, index: int = 0) -> list[int]:
    """Returns the sequence numbers of all messages sent to a shard, including repeats."""
    return [stamp.sequence for shard, stamp, _ in calls.inserts if shard == index]


def test_selfplay_lease_plays_and_inserts(calls, store, worker) -> None:
    given = lease(SELFPLAY, store, amount=GAME, reserved=36, version=3)
    report = worker.work(given)
    assert report.lease is given and report.version == 1
    assert report.totals.env_steps + report.totals.opening_steps == GAME * 4
    assert report.totals.games >= 4 and report.totals.simulations > 0
    assert report.inserted == size(calls) > 0 and report.lost == report.searched == 0
    _, stamp, _ = calls.inserts[0]
    assert tuple(stamp) == (5, 2, 1)
    versions = calls.shards[0].sample(64, 1, 0).batches[0].behaviour_version
    assert set(versions) == {1}
    assert set(report.split) == {"search", "insert", "weights"}
    assert 0.0 < sum(report.split.values()) <= report.seconds
    assert report.memory_bytes > 10**6 and not report.used_local_inference
    assert "selfplay/search_depth" in report.metrics and "selfplay/games" not in report.metrics


def test_totals_are_those_of_the_lease(store, worker) -> None:
    reports = [worker.work(lease(SELFPLAY, store, amount=amount)) for amount in (1, 3)]
    moves = [report.totals.env_steps + report.totals.opening_steps for report in reports]
    assert moves == [4, 12]


def test_reanalyze_lease_searches_stale_positions(calls, store, worker) -> None:
    played = worker.work(lease(SELFPLAY, store, amount=2 * GAME)).inserted
    assert worker.work(lease(REANALYZE, store, amount=2)).searched == 0  # nothing is older
    store.version = 4
    report = worker.work(lease(REANALYZE, store, amount=2, learner_step=9))
    assert report.version == 4 and report.searched == min(32, played)
    assert report.inserted == 0 and report.totals.env_steps == 0
    assert {made.version for made in calls.refreshed} == {4}
    rest = worker.work(lease(REANALYZE, store, amount=100)).searched
    assert report.searched + rest == played
    statistics = calls.shards[0].statistics(4)
    assert statistics["reanalyze/written"] == statistics["reanalyze/positions"] == played


def test_newer_weights_are_pulled_and_older_kept(config, calls, store, worker, weights) -> None:
    assert worker.work(lease(SELFPLAY, store)).version == 1 and calls.pulled == [None]
    assert worker.work(lease(SELFPLAY, store)).version == 1 and calls.pulled == [None, 1]
    store.version = 7
    store.weights = {
        name: array + 0.1 if array.dtype.kind == "f" else array for name, array in weights.items()
    }
    assert worker.work(lease(SELFPLAY, store)).version == 7
    builder = Builder.of(config)
    expected = builder.network_model(4, 5)
    expected.load({name: torch.tensor(array) for name, array in store.weights.items()}, 7)
    observation = worker._groups[0].observation
    wished, untrained = expected.roots(observation), builder.network_model(4, 5).roots(observation)
    for model in (worker._groups[0].model, worker._refresher.model):
        found = model.roots(observation)
        assert model.version == 7
        np.testing.assert_allclose(found.value, wished.value, rtol=1e-5, atol=1e-6)
        np.testing.assert_allclose(found.prior_logits, wished.prior_logits, rtol=1e-5, atol=1e-6)
        assert not np.allclose(found.prior_logits, untrained.prior_logits, rtol=1e-3)


def test_worker_continues_without_its_store(calls, store, worker) -> None:
    store.is_lost = True
    idle = worker.work(lease(SELFPLAY, store))
    assert (idle.totals.env_steps, idle.seconds, calls.inserts) == (0, 0.0, [])
    store.is_lost = False
    worker.work(lease(SELFPLAY, store, amount=2))
    store.is_lost = True  # it continues with its current weights
    report = worker.work(lease(SELFPLAY, store, amount=GAME))
    assert report.version == 1 and report.totals.env_steps > 0


def test_lease_does_nothing_without_weights(calls, worker) -> None:
    report = worker.work(lease(SELFPLAY, Store()))
    assert (report.totals.env_steps, report.seconds, calls.inserts) == (0, 0.0, [])


def test_unconfirmed_blocks_are_resent_once(calls, store, worker) -> None:
    calls.lost = {0}
    first = worker.work(lease(SELFPLAY, store, amount=GAME))
    second = worker.work(lease(SELFPLAY, store, amount=GAME))
    assert (first.inserted, second.inserted, second.lost, size(calls)) == (0, 0, 0, 0)
    assert calls.calls["insert"] == 2  # one failed call per lease, so deadlines do not add up
    calls.lost = set()
    third = worker.work(lease(SELFPLAY, store, amount=GAME))
    assert sent(calls) == [1, 2, 3]
    assert third.inserted == size(calls) > 0
    worker.work(lease(SELFPLAY, store, amount=GAME))
    assert sent(calls) == [1, 2, 3, 4]
    assert calls.shards[0].statistics(0)["replay/repeated_inserts"] == 0


def test_an_insert_whose_answer_was_lost_counts_once(calls, store, worker) -> None:
    calls.forgets_answers = {0}
    assert worker.work(lease(SELFPLAY, store, amount=GAME)).inserted == 0
    held = size(calls)
    calls.forgets_answers = set()
    report = worker.work(lease(SELFPLAY, store, amount=GAME))
    assert sent(calls) == [1, 1, 2]
    assert size(calls) == report.inserted > held
    assert calls.shards[0].statistics(0)["replay/repeated_inserts"] == 1


def test_blocks_wait_for_their_own_shard(calls, store, worker) -> None:
    """A shard expects increasing stamps, so a block sent elsewhere could look like a duplicate."""
    calls.lost = {0}
    worker.work(lease(SELFPLAY, store, amount=GAME, shard=address(0)))
    report = worker.work(lease(SELFPLAY, store, amount=GAME, shard=address(1)))
    assert report.inserted == size(calls, 1) > 0 and sent(calls, 1) == [2]
    calls.lost = set()
    worker.work(lease(SELFPLAY, store, amount=GAME, shard=address(1)))
    assert sent(calls, 0) == [] and sent(calls, 1) == [2, 3]
    back = worker.work(lease(SELFPLAY, store, amount=GAME, shard=address(0, 1)))
    assert sent(calls, 0) == [1, 4]
    assert back.inserted == size(calls, 0) > 0 and back.lost == 0
    assert calls.shards[0].statistics(0)["replay/repeated_inserts"] == 0


def test_unsent_blocks_are_bounded_and_losses_reported(calls, store, worker, monkeypatch) -> None:
    monkeypatch.setattr(worker_module, "_MAX_UNSENT", 8)
    calls.lost = {0}
    reports = [worker.work(lease(SELFPLAY, store, amount=GAME)) for _ in range(12)]
    assert [report.lost > 0 for report in reports] == [False] * 8 + [True] * 4
    calls.lost = set()
    last = worker.work(lease(SELFPLAY, store, amount=GAME))
    recent = sent(calls)[-9:]
    assert recent == list(range(5, 14)) and last.lost == 0 and last.inserted == size(calls)


def test_large_leases_are_inserted_in_chunks(calls, store, worker, monkeypatch) -> None:
    monkeypatch.setattr(worker_module, "_BLOCK_BYTES", 1500)
    report = worker.work(lease(SELFPLAY, store, amount=3 * GAME))
    sizes = [
        block.arrays["frame"].nbytes + block.arrays["policy"].nbytes + block.arrays["legal"].nbytes
        for _, _, block in calls.inserts
    ]
    assert len(sizes) > 2 and max(sizes) <= 1500 < sizes[0] + sizes[1]
    assert sent(calls) == list(range(1, len(sizes) + 1)) and report.inserted == size(calls)


def test_reanalyze_ends_with_its_shard(calls, store, worker) -> None:
    worker.work(lease(SELFPLAY, store, amount=2 * GAME))
    store.version = 4
    calls.lost = {0}
    assert worker.work(lease(REANALYZE, store, amount=9)).searched == 0
    assert calls.calls["take"] == 1
    calls.lost, calls.forgets_answers = set(), {0}
    assert worker.work(lease(REANALYZE, store, amount=9)).searched == 0


def test_episodes_continue_after_a_restore(config, calls, store, worker) -> None:
    worker.work(lease(SELFPLAY, store, amount=4))
    arrays, meta = worker.state()
    arrays = {name: np.array(array) for name, array in arrays.items()}
    other_links = FleetCalls(ReplayShard(config, spec(), 0, 1, 0))
    other = SearchWorker(config, 5, 3, other_links, OwnModels())
    try:
        assert other.restore(arrays, meta) is None
        for each in (worker, other):
            each.work(lease(SELFPLAY, store, amount=2 * GAME))
    finally:
        other.close()
    (_, _, ours), (_, stamp, theirs) = calls.inserts[-1], other_links.inserts[-1]
    assert tuple(stamp) == (5, 3, 1)  # a new incarnation counts from the start
    assert ours.arrays.keys() == theirs.arrays.keys()
    for name, array in ours.arrays.items():
        np.testing.assert_array_equal(array, theirs.arrays[name])


def test_episodes_restart_if_the_grouping_changed(config, calls, store, worker) -> None:
    worker.work(lease(SELFPLAY, store, amount=1))
    arrays, meta = worker.state()
    assert arrays["0/moves"].all()
    with closing(SearchWorker(config, 5, 3, calls, OwnModels())) as other:
        assert "environment groups" in other.restore(arrays, {"groups": meta["groups"] * 2})
        assert not other.state()[0]["0/moves"].any()
        other.work(lease(SELFPLAY, store, amount=1))
        assert other.state()[0]["0/moves"].all()


def test_incarnations_and_workers_play_different_games(config, store) -> None:
    played = []
    for index, incarnation in ((0, 0), (0, 1), (1, 0), (0, 0)):
        calls = FleetCalls(ReplayShard(config, spec(), 0, 1, 0))
        made = SearchWorker(config, index, incarnation, calls, OwnModels())
        made.work(lease(SELFPLAY, store, amount=GAME))
        made.close()
        played.append(calls.inserts[0][2].arrays["action"].tolist())
    assert played[0] == played[3]
    assert len({tuple(actions) for actions in played}) == 3


def test_an_error_of_the_environment_names_worker_seed_and_host(store, worker, monkeypatch) -> None:
    def fail(*_: object) -> None:
        raise ZeroDivisionError("in my_game.py")

    monkeypatch.setattr(worker._groups[0].env, "step", fail)
    with pytest.raises(RuntimeError) as raised:
        worker.work(lease(SELFPLAY, store))
    message = str(raised.value)
    assert "search worker 5 (incarnation 2, seed 0 branch [5, 5, 2]" in message
    assert socket.gethostname() in message and "failed in a selfplay lease" in message
    assert "ZeroDivisionError('in my_game.py')" in message
    assert isinstance(raised.value.__cause__, ZeroDivisionError)


class TwoGroups(OwnModels):
    """Two environment groups, as with central inference."""

    def groups(self, builder: Builder) -> list:
        return [(2, None), (2, None)]


def test_groups_play_concurrently_and_are_counted_together(config, calls, store) -> None:
    worker = SearchWorker(config, 0, 0, calls, TwoGroups())
    try:
        report = worker.work(lease(SELFPLAY, store, amount=GAME))
        assert report.totals.env_steps + report.totals.opening_steps == GAME * 4
        assert report.inserted == size(calls) > 0
        arrays, meta = worker.state()
        assert len(meta["groups"]) == 2 and {n.partition("/")[0] for n in arrays} == {"0", "1"}
        assert worker.restore(arrays, meta) is None
    finally:
        worker.close()


def test_reports_are_plain(store, worker) -> None:
    report = worker.work(lease(SELFPLAY, store, amount=2))
    assert all(type(value) is float for value in report.metrics.values())
    assert dataclasses.asdict(report.totals)["env_steps"] <= 8
