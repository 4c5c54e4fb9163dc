"""Dynamic batching of the inference server, tested with a fake clock."""

from dataclasses import dataclass

import pytest

from muzero.inference.central.batching import BatchingRule, RequestQueue
from muzero.inference.central.messages import Kind
from tests.clock import Clock


@dataclass
class FakeRequest:
    client: int
    arrived: float = 0.0
    kind: int = Kind.RECURRENT
    num_rows: int = 10


def queue_of(
    num_clients: int, forward_seconds: float = 1.0, clock=lambda: 0.0, **rule
) -> RequestQueue:
    queue: RequestQueue = RequestQueue(BatchingRule(**rule), clock=clock)
    queue.num_clients, queue.forward_seconds = num_clients, forward_seconds
    return queue


def clients_of(queue: RequestQueue) -> list[int] | None:
    batch = queue.take()
    return None if batch is None else [request.client for request in batch.requests]


@pytest.mark.parametrize(
    ("num_clients", "least"), [(0, 1), (1, 1), (2, 1), (3, 2), (4, 2), (5, 3), (64, 32)]
)
def test_half_of_the_live_clients_start_a_batch(num_clients, least):
    assert BatchingRule().min_requests(num_clients) == least
    queue = queue_of(num_clients)
    for client in range(least - 1):
        queue.put(FakeRequest(client))
        assert queue.take() is None
    queue.put(FakeRequest(least - 1))
    assert queue.seconds_left() == 0.0
    batch = queue.take()
    assert batch is not None and not batch.timed_out
    assert [request.client for request in batch.requests] == list(range(least))
    assert queue.seconds_left() is None and queue.take() is None


def test_disconnect_lowers_the_request_threshold():
    queue = queue_of(4)
    queue.put(FakeRequest(0))
    assert queue.take() is None
    queue.num_clients = 2
    assert clients_of(queue) == [0]


@pytest.mark.parametrize(("forward", "wait"), [(0.0005, 0.0005), (0.05, 0.002), (0.0, 0.0)])
def test_timeout_is_the_last_forward_time_capped_at_2_ms(forward, wait):
    clock = Clock(5.0)
    queue = queue_of(8, forward, clock)
    queue.put(FakeRequest(0, arrived=5.0))
    assert queue.seconds_left() == pytest.approx(wait)
    if wait > 0.0:
        clock.now = 5.0 + 0.9 * wait
        queue.put(FakeRequest(1, arrived=clock.now))
        assert queue.take() is None
        assert queue.seconds_left() == pytest.approx(0.1 * wait)
    clock.now = 5.0 + 1.1 * wait
    batch = queue.take()
    assert batch is not None and batch.timed_out
    assert batch.requests[0].client == 0


def test_full_batch_starts_and_respects_max_rows():
    queue = queue_of(100, max_rows=32)
    for client in range(4):
        assert clients_of(queue) is None
        queue.put(FakeRequest(client, arrived=-1e-5 * client))  # the last is the oldest
    assert clients_of(queue) == [3, 2, 1]
    assert clients_of(queue) is None


def test_small_request_overtakes_one_that_does_not_fit():
    queue = queue_of(1, max_rows=32)
    for client, rows in enumerate((20, 20, 12)):
        queue.put(FakeRequest(client, arrived=client, num_rows=rows))
    assert clients_of(queue) == [0, 2]
    assert clients_of(queue) == [1]


def test_kinds_are_not_mixed_and_the_oldest_comes_first():
    queue = queue_of(1)
    queue.put(FakeRequest(0, arrived=2.0, kind=Kind.RECURRENT))
    queue.put(FakeRequest(1, arrived=1.0, kind=Kind.ROOTS))
    queue.put(FakeRequest(2, arrived=3.0, kind=Kind.ROOTS))
    assert clients_of(queue) == [1, 2]
    assert clients_of(queue) == [0]


def test_unbatchable_requests_are_served_one_at_a_time():
    queue = queue_of(1)
    for client in range(2):
        queue.put(FakeRequest(client, arrived=client, kind=Kind.MOVE))
    assert clients_of(queue) == [0]
    assert clients_of(queue) == [1]


def test_queue_holds_one_request_per_client():
    queue = queue_of(3, max_rows=32)
    first, second = FakeRequest(0, num_rows=30), FakeRequest(0, num_rows=1)
    assert queue.put(first) is None
    assert queue.put(second) is first
    assert queue.take() is None  # the dropped request counts towards neither threshold
    assert queue.drop(0) is second and queue.drop(0) is None
    assert queue.seconds_left() is None
    queue.put(first)
    assert queue.drain() == [first] and queue.drain() == []


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"max_rows": 0}, "max_rows is 0"),
        ({"max_wait_seconds": -1.0}, "max_wait_seconds is -1"),
        ({"max_wait_seconds": float("nan")}, "max_wait_seconds is nan"),
        ({"min_client_fraction": 1.5}, "min_client_fraction is 1.5"),
    ],
)
def test_invalid_settings_raise(settings, message):
    with pytest.raises(ValueError, match=message):
        BatchingRule(**settings)
