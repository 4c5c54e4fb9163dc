"""The learner of tables and grids: its replicas agree, and its trust follows the model."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import torch

from muzero.learner.device.replication import (
    LOOPBACK,
    AllReduce,
    MeetingPlace,
    join_group,
    to_vector,
    write_vector,
)
from tests.tables.tasks import PICK
from tests.train.test_boards import builder

COMMAND = " ".join([*PICK, "reanalyze=off learner.backend=torch learner.warmup_steps=0"])


@pytest.fixture(scope="module")
def batches():
    selfplay = builder(COMMAND).selfplay()
    replay = builder(COMMAND).replay()
    for _ in range(10):
        for segment in selfplay.play(0):
            replay.add(segment)
    return [replay.sample(16) for _ in range(100)]


def test_all_reduce_keeps_replicas_equal(batches):
    place = MeetingPlace()
    meeting = place.next_meeting()
    learners = [builder(COMMAND).learner() for _ in range(2)]

    def train(rank):
        learner = learners[rank]
        group = join_group(meeting, rank, 2, learner.device, host=LOOPBACK, seconds=60)
        learner.synchronization = AllReduce(group)
        learner.synchronization.share = 0.5
        for batch in batches[rank:8:2]:
            learner.step(batch)
        return learner.network.state_dict()

    with ThreadPoolExecutor(2) as pool:
        torch.testing.assert_close(*pool.map(train, range(2)), rtol=0, atol=0)


def test_first_gradient_of_a_replica_gives_the_step_of_a_single_learner(batches):
    single, main, replica = (builder(COMMAND).learner() for _ in range(3))
    single.step(batches[0])
    result = replica.gradients(batches[0])
    write_vector(main.statistics, torch.tensor(to_vector(replica.statistics)))
    main.apply(*result)
    torch.testing.assert_close(main.network.state_dict(), single.network.state_dict())


def test_trust_falls_when_the_model_is_wrong(batches):
    learner = builder(COMMAND).learner()
    network = learner.network
    network.evidence.fill_(1.0)
    outcome = network.transition.outcome
    network.transition.outcome = lambda changes: outcome(
        changes._replace(reward=changes.reward + 5)
    )
    for batch in batches:
        learner.step(batch)
    # A running mean of weights near 0, at a rate of 0.01.
    assert float(network.model_weight()) == pytest.approx(0.99**100, abs=0.05)
