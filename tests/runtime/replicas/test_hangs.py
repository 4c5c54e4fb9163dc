"""A replica or another child process that hangs is replaced within its timeout."""

import os
import signal
import time
from types import SimpleNamespace

import pytest

from muzero.config.runtime import RayRuntimeConfig, RuntimeConfig, replica_timeout
from muzero.runtime.child import Child, ChildDied
from muzero.runtime.replicas import make_replicas
from muzero.runtime.replicas.independent import GossipReplicas
from muzero.runtime.replicas.pool import ReplicaPool
from tests.runtime.replicas.test_replicas import batches, learner_of, num_replicas, small

MEGABYTES = bytes(8_000_000)


def service(_) -> SimpleNamespace:
    """The service that runs in the child process of the tests below."""
    return SimpleNamespace(size=len, zeros=bytes, sleep=time.sleep)


class Hung:
    """A replica that starts and then hangs. Waiting for it advances the test's clock."""

    def __init__(self, clock: list[float]) -> None:
        self._clock, self._answers, self.is_closed = clock, ["ready"], False

    def send(self, name, *arguments) -> None:
        if name == "begin":
            self._answers.append(True)

    def wait(self, seconds=None) -> bool:
        if not self._answers:
            self._clock[0] += seconds
        return bool(self._answers)

    def receive(self):
        return self._answers.pop()

    def close(self, *, at_once=False) -> None:
        self.is_closed = True


def hung_pool(count: int, clock: list[float]) -> ReplicaPool:
    return ReplicaPool(
        lambda _: Hung(clock), count, waits=True, timeout_seconds=15.0, clock=lambda: clock[0]
    )


def test_several_hung_replicas_share_one_timeout():
    clock = [0.0]
    pool = hung_pool(8, clock)
    pool.admit()
    hung = list(pool.present)
    assert pool.answers(hung) == [None] * 8
    assert clock[0] == 15.0 and not pool.present and all(m.place.is_closed for m in hung)


def test_hung_gossip_replica_is_dropped_without_waiting():
    clock = [0.0]
    replicas = GossipReplicas(learner_of(), hung_pool(1, clock))
    (batch,) = batches(replicas.learner, 1)
    replicas.learn(batch)
    clock[0] = 29.0
    replicas.learn(batch)
    assert num_replicas(replicas) == 2.0
    clock[0] = 1000.0
    replicas.learn(batch)
    assert num_replicas(replicas) == 1.0 and clock[0] == 1000.0


@pytest.mark.parametrize("watchdog", [4.0, 60.0, 600.0])
def test_waits_of_one_step_end_before_the_watchdog_fires(watchdog):
    runtime = RayRuntimeConfig(watchdog_seconds=watchdog, replica_timeout_seconds=100.0)
    assert 3 * replica_timeout(runtime) < watchdog
    assert replica_timeout(RuntimeConfig(replica_timeout_seconds=100.0)) == 100.0


@pytest.mark.slow
@pytest.mark.parametrize("direction", ["request", "answer"])
def test_child_that_stops_in_the_middle_of_a_message_is_killed(direction):
    child = Child(__name__, small(), who="the test", advice="none", timeout_seconds=1.0)
    try:
        child.get_ready()
        assert child.ask("sleep", 1.5) is None  # computing does not count
        assert child.ask("size", MEGABYTES) == len(MEGABYTES)
        if direction == "answer":
            child.send("zeros", len(MEGABYTES))
            child.wait()
        os.kill(child.pid, signal.SIGSTOP)
        start = time.monotonic()
        with pytest.raises(ChildDied, match="stopped responding"):
            child.receive() if direction == "answer" else child.send("size", MEGABYTES)
        assert time.monotonic() - start < 4.0
        assert child._process.returncode == -signal.SIGKILL
    finally:
        child.close(at_once=True)


@pytest.mark.slow
@pytest.mark.parametrize("sync", ["allreduce", "gossip", "async"])
def test_learner_continues_after_a_replica_hangs(sync):
    wide = ("network.hidden_sizes=[256,256]", f"learner.sync={sync}")  # more than a socket buffers
    config = small(*wide, "learner.replicas=2", "runtime.replica_timeout_seconds=4")
    replicas = make_replicas(learner_of(*wide), config)
    try:
        (batch,) = batches(replicas.learner, 1)
        replicas.learner.step(batch)  # compiles the kernels for both
        for _ in range(2):
            replicas.learn(batch)
            replicas.settle()
        [replica] = replicas._pool.present
        os.kill(replica.place.pid, signal.SIGSTOP)
        start, before = time.monotonic(), replicas.learner.num_steps_done
        for _ in range(3):
            replicas.learn(batch)
        replicas.settle()
        assert time.monotonic() - start < 3 * 4
        assert num_replicas(replicas) == 1.0 and replicas.learner.num_steps_done >= before + 2
        assert replica.place._process.returncode == -signal.SIGKILL
    finally:
        replicas.close()
