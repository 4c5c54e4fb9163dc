"""Adding and removing search workers, with fake Ray actors and a real shard."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import numpy as np
import pytest
import ray

from muzero.checkpoint import CheckpointManager
from muzero.runtime.fleet.actor_manager import WORKER
from muzero.runtime.fleet.insert_log import Stamp
from muzero.runtime.fleet.roles import Roles
from muzero.runtime.fleet.shard import ReplayShard
from tests.runtime.fleet.roles import block, small, spec


@pytest.fixture
def start(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(ray, "kill", lambda handle: None)

    def start(num_workers: int, checkpoint=None) -> Roles:
        gpus = SimpleNamespace(server=0.0, worker=0.0)
        placement = SimpleNamespace(
            first_workers=num_workers, gpus=gpus, make=lambda _: MagicMock()
        )
        names = ("log", "wait_for_save", "on_learner_done", "on_learner_rewound", "on_actor_lost")
        callbacks = dict.fromkeys(names, lambda _: None)
        roles = Roles(small(), placement, checkpoint, None, None, **callbacks)
        roles.begin()
        for worker in roles.actors.all(WORKER):
            worker.serves, worker.num_calls = True, 0
        return roles

    return start


def indices(roles: Roles) -> list[int]:
    return sorted(worker.index for worker in roles.actors.all(WORKER))


def first_insert_is_accepted(shard: ReplayShard, roles: Roles, index: int) -> bool:
    (worker,) = (each for each in roles.actors.all(WORKER) if each.index == index)
    stamp = Stamp(index, worker.incarnation, 1)
    return not shard.insert(stamp, block(np.random.default_rng(0))).is_repeated


def test_inserts_of_a_worker_that_left_and_rejoined_are_accepted(start) -> None:
    roles, shard = start(2), ReplayShard(small(), spec(), 0, 1, 0)
    assert first_insert_is_accepted(shard, roles, 1)
    roles.set_workers(1)
    roles.set_workers(2)
    assert first_insert_is_accepted(shard, roles, 1)


def test_inserts_after_a_resume_are_accepted(start, tmp_path) -> None:
    shard = ReplayShard(small(), spec(), 0, 1, 0)
    shard.insert(Stamp(0, 2, 500), block(np.random.default_rng(0)))
    checkpoints = CheckpointManager(tmp_path / "checkpoints", 1, 0)
    checkpoints.save(1, {"replay_state": shard.state()[1]})
    assert first_insert_is_accepted(shard, start(1, checkpoints.newest_valid()), 0)
    checkpoints.close()


def test_lost_workers_are_removed_before_healthy_ones(start) -> None:
    roles = start(3)
    roles.actors.lose(roles.actors.get(WORKER, 0), "its node is gone")
    roles.set_workers(2)
    assert indices(roles) == [1, 2]
    roles.set_workers(4)
    assert indices(roles) == [0, 1, 2, 3]


def test_busy_worker_leaves_after_its_leases(start) -> None:
    roles = start(2)
    worker = roles.actors.get(WORKER, 1)
    worker.num_calls = 1
    roles.set_workers(1)
    assert (indices(roles), roles.leaving) == ([0, 1], {1})
    worker.num_calls = 0
    roles.set_workers(1)
    assert (indices(roles), roles.leaving) == ([0], set())
