"""Replicas of a fleet's learner as Ray actors."""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

import psutil
import pytest

from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.cluster import Cluster
from muzero.runtime.fleet.learner_actors import ActorHost, replicate
from muzero.runtime.replicas import Replicas
from tests.learner.conftest import random_batch
from tests.runtime.fleet.chaos import FLEET
from tests.runtime.runs import until

pytestmark = [*FLEET, pytest.mark.slow]


@pytest.fixture(scope="module")
def config() -> Iterator[Config]:
    config = compose(
        [
            "experiment=tictactoe",
            "debug=smoke",
            "runtime=ray",
            "runtime.device=cpu",
            "network=mlp",
            "network.norm=none",
            "learner.replicas=2",
            "learner.num_steps=100000",
        ]
    )
    cluster = Cluster(config.runtime, "replicas", 200_000_000)
    yield config
    cluster.close()


def num_replicas(replicas: Replicas) -> float:
    return replicas.report()["learner/replicas"]


def test_actors_reduce_and_are_replaced_when_they_die(config):
    """Training does not wait for them: the first learner works alone until they are ready."""
    single, learner = (Builder.of(config).learner() for _ in range(2))
    replicas = replicate(learner, config)
    batch = random_batch(learner.network.spec, 15, learner.config.num_unroll_steps)
    try:
        for _ in range(2):
            until(lambda: bool(replicas.learn(batch)) and num_replicas(replicas) == 2.0, 200.0)
            single.restore(*learner.state())
            [done], expected = replicas.learn(batch), single.step(batch)
            assert num_replicas(replicas) == 2.0
            assert len(done.batch.slot) == 15
            assert done.report.metrics["loss"] == pytest.approx(expected.metrics["loss"], rel=1e-4)
            [actor] = replicas._pool.present
            assert isinstance(actor.place, ActorHost)
            os.kill(actor.place.process_id, signal.SIGKILL)
            until(lambda: bool(replicas.learn(batch)) and num_replicas(replicas) == 1.0, 200.0)
    finally:
        replicas.close()


def test_hung_actor_is_dropped_before_the_watchdog_fires(config):
    config = replace(config, runtime=replace(config.runtime, watchdog_seconds=20.0))
    learner = Builder.of(config).learner()
    replicas = replicate(learner, config)
    batch = random_batch(learner.network.spec, 15, learner.config.num_unroll_steps)
    try:
        until(lambda: bool(replicas.learn(batch)) and num_replicas(replicas) == 2.0, 200.0)
        [actor] = replicas._pool.present
        process = psutil.Process(actor.place.process_id)
        process.suspend()
        try:
            start = time.monotonic()
            assert replicas.learn(batch) and replicas.learn(batch)
            assert time.monotonic() - start < 20.0 and num_replicas(replicas) == 1.0
        finally:
            with suppress(psutil.NoSuchProcess):
                process.kill()
    finally:
        replicas.close()
