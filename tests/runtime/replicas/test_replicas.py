"""Compares learner replicas in separate processes with a single learner on the same batches."""

import os
import signal
from collections.abc import Iterator
from typing import Any

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.learner import Learner
from muzero.replay.batch import Batch
from muzero.runtime.assembly.components import Builder
from muzero.runtime.replicas import Replicas, make_replicas
from muzero.runtime.replicas.independent import (
    AsynchronousReplicas,
    GossipReplicas,
    IndependentReplicas,
)
from muzero.runtime.replicas.lockstep import Lockstep
from muzero.runtime.replicas.pool import ReplicaPool
from muzero.runtime.replicas.process import Replica
from tests.learner.conftest import random_batch
from tests.runtime.runs import until

SMALL = (
    "experiment=tictactoe",
    "debug=smoke",
    "network=mlp",
    "network.norm=none",
    "runtime.device=cpu",
    "learner.schedule=constant",
    "learner.num_steps=1000",
)


def small(*overrides: str) -> Config:
    return compose([*SMALL, *overrides])


def learner_of(*overrides: str) -> Learner:
    return Builder.of(small(*overrides)).learner()


def batches(learner: Learner, count: int, size: int = 15) -> list[Batch]:
    steps = learner.config.num_unroll_steps
    return [random_batch(learner.network.spec, size, steps, seed=seed) for seed in range(count)]


@pytest.fixture(scope="module")
def members() -> Iterator[ReplicaPool]:
    """One shared replica process, which each test resets to a copy of its learner."""
    config = small("learner.replicas=2")
    replicas = make_replicas(learner_of(), config)
    assert isinstance(replicas, Lockstep)
    yield replicas._pool
    replicas.close()


def kill(members: ReplicaPool) -> None:
    [replica] = members.present
    os.kill(replica.place.pid, signal.SIGKILL)
    replica.place._process.wait()


def weights(learner: Learner) -> np.ndarray:
    return torch.cat([tensor.flatten() for tensor in learner.shared]).numpy().copy()


def num_replicas(replicas: Replicas) -> float:
    return replicas.report()["learner/replicas"]


@pytest.mark.medium
def test_allreduce_has_the_loss_curve_of_one_learner(members):
    """The replicas split each batch of 15 samples into 8 and 7."""
    single, replicas = learner_of(), Lockstep(learner_of(), members)
    for number, batch in enumerate(batches(single, 30)):
        expected, [done] = single.step(batch), replicas.learn(batch, origin=number)
        assert done.origin == number
        assert done.report.metrics["loss"] == pytest.approx(expected.metrics["loss"], rel=1e-4)
        norm = expected.metrics["gradient_norm"]
        assert done.report.metrics["gradient_norm"] == pytest.approx(norm, rel=1e-3)
        np.testing.assert_allclose(done.report.priorities, expected.priorities, atol=1e-3)
    np.testing.assert_allclose(weights(replicas.learner), weights(single), atol=1e-3)
    assert num_replicas(replicas) == 2.0


def test_all_replicas_skip_a_step_that_is_non_finite_in_one(members):
    replicas = Lockstep(learner_of(), members)
    [batch] = batches(replicas.learner, 1)
    replicas.learn(batch)
    before = weights(replicas.learner)
    batch.observation[-1] = np.nan  # in the other replica's part
    [done] = replicas.learn(batch)
    assert done.report.skipped
    np.testing.assert_array_equal(weights(replicas.learner), before)
    assert replicas.learner.num_steps_skipped == 1


def test_gossip_keeps_two_different_learners_close(members):
    replicas = GossipReplicas(learner_of(), members)
    data, begun = batches(replicas.learner, 60), weights(replicas.learner)
    for first, second in zip(data[::2], data[1::2], strict=True):
        replicas.learn(first)
        replicas.learn(second)
        replicas.settle()
    assert replicas.learner.num_steps_done == 60
    moved = np.linalg.norm(weights(replicas.learner) - begun) / np.linalg.norm(begun)
    assert 0.0 < replicas.report()["learner/replica_spread"] < 0.2 * moved


@pytest.mark.parametrize("kind", [GossipReplicas, AsynchronousReplicas])
def test_every_batch_is_used_once(members, kind: type[IndependentReplicas]):
    learner = learner_of("learner.num_steps=40", "learner.max_gradient_lag=40")
    replicas, data, done = kind(learner, members), batches(learner, 40), []
    for number, batch in enumerate(data):
        assert replicas.wants_batch
        done += replicas.learn(batch, origin=number)
    assert not replicas.wants_batch
    done += replicas.settle()
    assert sorted(each.origin for each in done) == list(range(40))
    assert all(each.batch is data[each.origin] for each in done)
    assert learner.num_steps_done == 40


def test_asynchronous_gradients_are_those_of_a_single_learner_when_none_is_late(members):
    single, replicas = learner_of(), AsynchronousReplicas(learner_of(), members)
    for batch in batches(single, 12):
        expected = single.step(batch)
        [done] = replicas.learn(batch) + replicas.settle()
        assert done.report.metrics["loss"] == pytest.approx(expected.metrics["loss"], rel=1e-4)
        np.testing.assert_allclose(done.report.priorities, expected.priorities, atol=1e-3)
    np.testing.assert_allclose(weights(replicas.learner), weights(single), atol=1e-3)


class Here:
    """A replica in this process."""

    def __init__(self, config: Config) -> None:
        self._replica = Replica(Builder.of(config).learner())
        self._answers: list[Any] = ["ready"]

    def send(self, name: str, *arguments: Any) -> None:
        self._answers.append(getattr(self._replica, name)(*arguments))

    def wait(self, seconds: float | None = None) -> bool:
        return bool(self._answers)

    def receive(self) -> Any:
        return self._answers.pop(0)

    def close(self, *, at_once: bool = False) -> None:
        pass


def test_replicas_return_the_batchnorm_statistics_for_weight_averaging():
    """They must be each step's own statistics; running ones lag the weights by ten steps."""
    settings = ("network.norm=batch", "learner.average_decay=0.9", "learner.sync=async")
    config = small(*settings, "learner.replicas=2")
    single, first = learner_of(*settings), learner_of(*settings)
    replicas = make_replicas(first, config, lambda rank, own: Here(own))
    for batch in batches(single, 5):
        single.step(batch)
        replicas.learn(batch)
        replicas.settle()
    assert replicas.report()["learner/gradient_lag"] == 0.0
    for ours, theirs in zip(first.statistics, single.statistics, strict=True):
        torch.testing.assert_close(ours, theirs, atol=1e-4, rtol=1e-3)


def test_gradients_of_old_weights_are_dropped(members):
    replicas = AsynchronousReplicas(learner_of("learner.max_gradient_lag=2"), members)
    first, *others = batches(replicas.learner, 4)
    assert replicas.learn(first) == []  # the other one has it
    for batch in others:
        replicas.learner.step(batch)
    assert replicas.settle() == []
    assert replicas.learner.num_steps_done == 3
    assert replicas.report()["learner/dropped_gradients"] == 1.0


@pytest.mark.medium
def test_lost_replica_costs_its_part_of_one_step_and_is_replaced(members):
    replicas = Lockstep(learner_of(), members)
    first, *others = batches(replicas.learner, 5)
    replicas.learn(first)
    kill(members)
    steps = [replicas.learn(batch) for batch in others]
    assert [len(done.batch.slot) for [done] in steps] == [8, 15, 15, 15]
    assert num_replicas(replicas) == 1.0
    until(lambda: bool(replicas.learn(first)) and num_replicas(replicas) == 2.0, 200.0)
    # Its replacement is a copy of the first learner, so together they match a single learner.
    single = learner_of()
    single.restore(*replicas.learner.state())
    [done], expected = replicas.learn(others[0]), single.step(others[0])
    assert done.report.metrics["loss"] == pytest.approx(expected.metrics["loss"], rel=1e-4)
    np.testing.assert_allclose(weights(replicas.learner), weights(single), atol=1e-4)


@pytest.mark.medium
@pytest.mark.parametrize("kind", [GossipReplicas, AsynchronousReplicas])
def test_training_does_not_wait_for_a_lost_replica(members, kind: type[IndependentReplicas]):
    replicas = kind(learner_of(), members)
    data = batches(replicas.learner, 6)
    replicas.learn(data[0])
    replicas.settle()
    kill(members)
    for batch in data[1:]:
        replicas.learn(batch)
    assert replicas.learner.num_steps_done >= 5  # of six; one may have been lost with the replica
    assert num_replicas(replicas) == 1.0
    until(lambda: replicas.learn(data[0]) is not None and num_replicas(replicas) == 2.0, 200.0)
    replicas.settle()
