"""`reanalyze=sampled` in a fleet, with the shard, the workers and the learner in this process."""

import numpy as np
import pytest

from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet import worker as worker_module
from muzero.runtime.fleet.limiter import FleetLimiter
from muzero.runtime.fleet.messages import REANALYZE, SELFPLAY
from muzero.runtime.fleet.models import OwnModels
from muzero.runtime.fleet.scheduler import Scheduler
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.fleet.worker import SearchWorker
from muzero.weights import to_arrays, to_tensors
from reanalyze.batches import search_request
from tests.runtime.fleet.roles import FleetCalls, Store, address, fill_shard, lease, small, spec
from tests.runtime.fleet.test_training import BATCH, Case
from tests.runtime.runs import until
from tests.selfplay.playing import noisy_weights

INTERVAL, LAG = 4, 2
SAMPLED = (
    "reanalyze=sampled",
    f"learner.target_network_interval={INTERVAL}",
    f"reanalyze.max_lag={LAG}",
    "learner.num_steps=20",
)


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker_module, "_QUEUE_PAUSES", (0.001,))


@pytest.fixture
def calls() -> FleetCalls:
    calls = FleetCalls(ReplayShard(small(*SAMPLED), spec(), 0, 1, 0))
    fill_shard(calls.shards[0], 40)
    calls.publish_target(8, weights(1))
    return calls


def weights(seed: int):
    return to_arrays(noisy_weights(Builder.of(small(*SAMPLED)), seed))


def make_worker(calls: FleetCalls, index: int = 0, incarnation: int = 0) -> SearchWorker:
    config = small(*SAMPLED)
    config.runtime.lease_seconds = 60.0  # a lease ends when the queue is full
    return SearchWorker(config, index, incarnation, calls, OwnModels())


def num_queued(calls: FleetCalls) -> float:
    return calls.shards[0].statistics(0)["reanalyze/queued_batches"]


def test_batches_are_searched_with_the_target_network(calls) -> None:
    worker, store = make_worker(calls), Store(9, weights(2))
    worker.work(lease(REANALYZE, store))
    calls.shards[0].sample(BATCH, 2, 9)
    worker.work(lease(SELFPLAY, store))  # loads the acting weights, for self-play only
    assert worker.work(lease(REANALYZE, store)).searched > 0
    samples = calls.shards[0].sample(BATCH, 5, 9)
    assert samples.versions == [8, 8]
    reference = Builder.of(small(*SAMPLED)).refresher()
    reference.model.load(to_tensors(weights(1)), 8)
    for batch in samples.batches:
        assert (batch.target_version >= 8).all()
        old = batch.behaviour_version == 0
        expected = reference.refresh(calls.shards[0]._replay.roots(batch.slot[old]))
        np.testing.assert_allclose(batch.root_value[old], expected.root_value, atol=2e-4)


def test_queue_holds_prefetch_batches_per_worker(calls) -> None:
    assert calls.shards[0].sample(BATCH, 1, 8).batches == []  # never an unsearched batch
    for index in range(3):
        report = make_worker(calls, index).work(lease(REANALYZE, Store()))
        assert num_queued(calls) == 2 * (index + 1) and report.split["queue"] > 0.0


def test_shard_discards_batches_beyond_max_lag(calls) -> None:
    shard = calls.shards[0]
    make_worker(calls).work(lease(REANALYZE, Store()))
    last_version = 8 + INTERVAL - 1 + LAG
    assert len(shard.sample(BATCH, 1, last_version).batches) == 1
    assert shard.sample(BATCH, 1, last_version + 1).batches == []
    statistics = shard.statistics(0)
    assert (statistics["reanalyze/discarded_batches"], statistics["replay/sampled"]) == (1, BATCH)


def test_lost_worker_blocks_nothing_and_its_late_result_is_ignored(calls) -> None:
    shard = calls.shards[0]
    abandoned = shard.begin_batch(0, 8)
    make_worker(calls, index=1).work(lease(REANALYZE, Store()))
    make_worker(calls, index=0, incarnation=1).work(lease(REANALYZE, Store()))
    assert num_queued(calls) == 4
    late = search_request(abandoned.request, Builder.of(small(*SAMPLED)).refresher().refresh, 16)
    assert not shard.finish_batch(0, abandoned.ticket, late) and num_queued(calls) == 4


def test_worker_survives_a_lost_store_or_shard(calls) -> None:
    worker, store = make_worker(calls), Store()
    store.is_lost = True
    assert worker.work(lease(REANALYZE, store)).searched == 0  # it has no weights yet
    store.is_lost, calls.lost = False, {0}
    assert worker.work(lease(REANALYZE, store)).searched == 0
    store.is_lost, calls.lost = True, set()
    assert worker.work(lease(REANALYZE, store)).searched > 0  # with the weights that it has


def test_learner_never_trains_beyond_max_lag() -> None:
    config = small(*SAMPLED)
    config.runtime.prefetch = 8  # more than the lag allows, so batches expire in the loader
    case = Case(config)
    workers = [make_worker(case.calls, index) for index in range(4)]
    step, ages = case.learner.step, []

    def record_age(batch, inputs):
        ages.append(case.learner.num_steps_done - int(batch.target_version.min()))
        until(lambda: case.training._loader.num_ready >= min(4, 19 - len(ages)))
        return step(batch, inputs)

    def keep_searching() -> bool:
        for worker in workers:
            worker.work(lease(REANALYZE, Store()))
        return running.done()

    case.learner.step = record_age
    case.training.allow(40 * BATCH)
    running = case.start()
    until(keep_searching, 60.0)
    assert running.result() == 20 and max(ages) == INTERVAL - 1 + LAG
    status = case.training.status()
    assert case.training._loader.num_discarded > 0 and status.wait_seconds["reanalyze"] > 0.0
    assert status.sampled == (20 + status.ready_batches) * BATCH  # discarded ones do not count
    version, published = case.calls.targets[-1]
    assert version == 20
    for name, tensor in case.learner.target.network.state_dict().items():
        np.testing.assert_array_equal(published[name], tensor.numpy())
    case.close()


def test_restarted_learner_supersedes_the_published_target_network() -> None:
    case = Case(small(*SAMPLED), incarnation=1)
    tensors, meta = case.learner.state()
    meta["num_steps_done"] = 7  # its target network is that of step 4
    case.training.restore(to_arrays(tensors), meta, offset=0, newest_version=8)
    case.start()
    until(lambda: bool(case.calls.targets))
    case.training.republish()  # as when the store restarts
    until(lambda: len(case.calls.targets) == 2)
    assert [version for version, _ in case.calls.targets] == [9, 9]
    case.close()


def test_selfplay_comes_first_and_batches_wait_for_min_size() -> None:
    limiter = FleetLimiter(
        samples_per_insert=4.0,
        min_size=64,
        batch_size=BATCH,
        capacity=4000,
        num_games=4,
        num_leases=2,
        num_batches=1,
    )
    scheduler = Scheduler(small(*SAMPLED), limiter, lease_seconds=0.5, reanalyzes=True)

    def next_kind(may_play: bool = True) -> str | None:
        made = scheduler.next_lease(
            0.0,
            learner_step=0,
            version=0,
            shards={0: address()},
            store=None,
            servers=[],
            may_play=may_play,
        )
        return made and made.kind

    while (kind := next_kind()) == SELFPLAY:
        pass
    assert kind is None
    limiter.settle(limiter.reserved, limiter.reserved)
    scheduler.note_replay(held=limiter.inserts, fresh_fraction=1.0)
    assert next_kind() == REANALYZE  # even fresh batches have to pass through the queue
    limiter.record_sample(4 * BATCH)
    assert next_kind(may_play=False) == REANALYZE
    assert next_kind() == SELFPLAY


@pytest.mark.parametrize(("budget", "expected"), [(None, np.inf), (2_000, 1), (100_000, 20)])
def test_step_budget_limits_the_workers_that_play(budget: int | None, expected: float) -> None:
    config = small(*SAMPLED)
    config.replay.max_env_steps, config.selfplay.segment_length = budget, 25
    assert Scheduler(config, None, lease_seconds=0.5, reanalyzes=True).max_players == expected


@pytest.mark.parametrize("num_workers", [1, 64])
def test_selfplay_leads_the_learner_by_one_percent_of_a_step_budget(num_workers: int) -> None:
    config = small(*SAMPLED)
    config.replay.max_env_steps, config.selfplay.segment_length = 10_000, 25
    limiter = FleetLimiter(
        samples_per_insert=64.0,
        min_size=1_000,
        batch_size=128,
        capacity=16_000,
        num_games=4,
        num_leases=1,
        num_batches=4,
    )
    Scheduler(config, limiter, lease_seconds=0.5, reanalyzes=True).resize(num_workers)
    while limiter.reserve(limiter.longest_lease):
        limiter.settle(limiter.longest_lease, limiter.longest_lease)
    assert 50 <= limiter.inserts - 1_000 <= 110
