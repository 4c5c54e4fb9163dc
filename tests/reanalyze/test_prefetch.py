"""Sampled batches that a second process searches ahead of the learner."""

import os
import signal
from concurrent.futures import Future
from pathlib import Path

import numpy as np
import pytest

from muzero.metrics import read_rows
from muzero.runtime import reanalyze_process
from muzero.runtime.assembly.components import Builder
from muzero.runtime.child import ChildDied
from muzero.runtime.collection import LocalCollector
from reanalyze import ReanalyzeWorker, SampleRefresher
from reanalyze.batches import plan_batch, search_request
from reanalyze.prefetch import Prefetcher
from tests.reanalyze.test_reanalyze import make
from tests.reanalyze.test_sampled import SAMPLED, run
from tests.selfplay.playing import fill, noisy_weights

AHEAD = ("runtime.overlap=true", "reanalyze.prefetch=2")


def filled(*overrides: str):
    builder, replay, selfplay, refresher = make(*SAMPLED, "reanalyze.fresh_fraction=1", *overrides)
    fill(selfplay, replay, 150)
    refresher.model.load(noisy_weights(builder, 3), 9)
    return builder, replay, selfplay, refresher


def prefetcher_for(builder, replay, refresher) -> tuple[Prefetcher, ReanalyzeWorker]:
    def submit(request, version):
        future = Future()
        future.set_result(search_request(request, refresher.refresh, 32))
        return future

    worker = ReanalyzeWorker()
    return Prefetcher(replay, worker, builder.config.reanalyze, submit), worker


def test_prefetched_batches_equal_those_searched_in_place() -> None:
    builder, replay, _, refresher = filled("reanalyze.prefetch=3")
    prefetcher, worker = prefetcher_for(builder, replay, refresher)
    _, reference, _, _ = filled()
    in_place = SampleRefresher(refresher, ReanalyzeWorker(), builder.config.reanalyze)
    in_place.version = 9
    for _ in range(6):
        prefetcher.fill(8, 9)
        assert len(prefetcher) == 4
        batch = prefetcher.pop(9)
        expected = reference.sample(8, lambda slot: in_place.refresh(reference, slot, 9))
        np.testing.assert_array_equal(batch.slot, expected.slot)
        np.testing.assert_allclose(batch.policy, expected.policy, atol=2e-4)
        np.testing.assert_allclose(batch.value, expected.value, atol=2e-4)
    assert worker.totals.searched == worker.totals.written > 0  # no position was searched twice
    assert replay.limiter.samples == 6 * 8  # queued batches do not count yet


def test_max_lag_limits_the_queue() -> None:
    builder, replay, _, refresher = filled("reanalyze.prefetch=5", "reanalyze.max_lag=1")
    prefetcher, _ = prefetcher_for(builder, replay, refresher)
    prefetcher.fill(8, 9)
    assert len(prefetcher) == 2


def test_request_holds_each_frame_once() -> None:
    _, replay, _, _ = filled("env.num_stacked_frames=4")
    planned, request = plan_batch(replay, 16, version=9, fraction=1.0, seed=0)
    expected, roots = replay.roots(planned.rows), request.roots(slice(None))
    np.testing.assert_array_equal(roots.observation, expected.observation)
    np.testing.assert_array_equal(roots.legal, expected.legal)
    assert request.frames.nbytes < expected.observation.nbytes / 2


def test_evicted_samples_are_replaced_by_others_of_the_same_draw() -> None:
    _, replay, selfplay, _ = filled("replay.capacity=250", "replay.min_size=10")
    draw = replay.draw(64)

    def is_valid() -> np.ndarray:
        return replay.stored_targets(draw.slot).generation == draw.generation

    def play_until(condition) -> None:
        while not condition():
            for segment in selfplay.play(0):
                replay.add(segment)

    play_until(lambda: not is_valid().all())
    batch, valid = replay.assemble(draw), is_valid()
    assert len(batch.slot) == 64 and set(batch.slot) == set(draw.slot[valid])
    np.testing.assert_array_equal(batch.slot[valid], draw.slot[valid])
    play_until(lambda: not is_valid().any())
    assert replay.assemble(draw) is None and replay.limiter.samples == 64


class InProcessChild:
    """Stands in for the reanalyze process. It dies on the requests whose numbers are in `dies`."""

    dies: frozenset[int] = frozenset()
    num_requests = 0

    def __init__(self, module, config, **_) -> None:
        self._service = reanalyze_process.service(config)

    def send(self, name, *arguments) -> None:
        InProcessChild.num_requests += 1
        if self.num_requests in self.dies:
            raise ChildDied("the reanalyze process died")
        self._answer = getattr(self._service, name)(*arguments)

    def receive(self):
        return self._answer

    def wait(self, seconds) -> bool:
        return True

    def get_ready(self) -> None: ...

    def close(self, **_) -> None: ...


@pytest.fixture
def in_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reanalyze_process, "Child", InProcessChild)
    monkeypatch.setattr(InProcessChild, "num_requests", 0)
    monkeypatch.setattr(
        "muzero.runtime.local.ProcessCollector", lambda config: LocalCollector(Builder.of(config))
    )


def assert_same_weights(left, right) -> None:
    for name, weight in left.learner.acting_weights().items():
        assert weight.equal(right.learner.acting_weights()[name]), name


@pytest.mark.medium
def test_resume_and_restarts_leave_the_result_unchanged(tmp_path: Path, in_process, monkeypatch):
    whole = run(tmp_path / "whole", *AHEAD)
    whole.train()
    rows = read_rows(tmp_path / "whole" / "metrics.jsonl")
    assert all(3.5 < row["reanalyze/weights_age"] < 8 for row in rows[1:])
    monkeypatch.setattr(InProcessChild, "num_requests", 0)
    monkeypatch.setattr(InProcessChild, "dies", frozenset({3, 4, 15}))
    stopped = run(tmp_path / "stopped", *AHEAD)
    stopped.stop_after(16)  # the queue holds results of the previous target network
    stopped.train()
    resumed = run(tmp_path / "stopped", *AHEAD)
    resumed.train()
    assert InProcessChild.num_requests > 15
    assert_same_weights(whole, resumed)


@pytest.mark.medium
@pytest.mark.parametrize("change", ["learner.batch_size=8", "reanalyze.prefetch=0"])
def test_resume_with_changed_settings_drops_the_queue(tmp_path: Path, in_process, change: str):
    stopped = run(tmp_path / "run", *AHEAD)
    stopped.stop_after(16)
    stopped.train()
    resumed = run(tmp_path / "run", *AHEAD, change)
    assert resumed.reanalyze.queue_state() is None
    resumed.train()
    assert resumed.learner_step == 40


def test_process_that_keeps_dying_ends_the_run(tmp_path: Path, in_process, monkeypatch) -> None:
    monkeypatch.setattr(InProcessChild, "dies", frozenset({2, 3, 4}))
    with pytest.raises(ChildDied):
        run(tmp_path / "run", *AHEAD).train()


@pytest.mark.slow
def test_killed_process_is_replaced_without_changing_the_result(tmp_path, monkeypatch, request):
    killed = run(tmp_path / "killed", *AHEAD)
    step, first = killed.learner.step, killed.reanalyze_process.child.pid

    def step_and_kill(*arguments):
        if killed.learner_step == 20:
            os.kill(first, signal.SIGKILL)
        return step(*arguments)

    monkeypatch.setattr(killed.learner, "step", step_and_kill)
    killed.train()
    assert killed.reanalyze_process.child.pid != first
    request.getfixturevalue("in_process")
    whole = run(tmp_path / "whole", *AHEAD)
    whole.train()
    assert_same_weights(whole, killed)
