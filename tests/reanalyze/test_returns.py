"""Refreshed returns for one player, and how the trust divides the work of reanalyze."""

import numpy as np
import pytest
import torch

from muzero.migration.parts import replay_state
from muzero.replay.imagined import ImaginedPool, imagined_dtype
from reanalyze import ReanalyzeWorker
from tests.grids.test_parts import GRID
from tests.train.test_boards import builder

COMMAND = (
    "env=gym env.id=tests.grids.games:GridWalk-v0 selfplay.segment_length=4 selfplay.num_games=8 "
    "targets.td_steps=3 targets.td_lambda=0.6 targets.discount=0.9 reanalyze.temperature=1e-9 "
    "reanalyze.batch_size=256 reanalyze.min_trust=0.5 replay.capacity=300 replay.min_size=64"
)


@pytest.fixture
def replay():
    """A buffer that has wrapped around, with terminated, truncated and unfinished segments."""
    selfplay = builder(f"{COMMAND} selfplay.graph_simulations=0").selfplay()
    replay = builder(COMMAND).replay()
    for _ in range(50):
        for segment in selfplay.play(0):
            replay.add(segment)
    return replay


def random_network(trust):
    torch.manual_seed(0)
    network = builder(COMMAND).network().requires_grad_(False)
    network.prediction.value_output.weight.normal_()
    network.prediction.option_output.weight[2::3].normal_()
    network.evidence.fill_(trust)
    return network


def test_returns_equal_their_recursive_definition(replay):
    network = random_network(0.0)
    refresher = builder(COMMAND).refresher()
    refresher.model.load(network.state_dict(), 1)
    lease = ReanalyzeWorker().take(replay, 256, version=1, learner_step=1)
    records = refresher.refresh(lease.positions).imagined

    columns = replay.storage.columns
    reading = network.read(network.to_state(torch.tensor(columns["frame"])))
    qvalues = (reading.value + reading.advantage).numpy()
    legal = replay.storage.legal(np.arange(300)) | ~columns["has_action"][:, None]
    value = np.where(legal, qvalues, -np.inf).max(1)

    def has_return(row):
        goes_on = columns["generation"][(row + 1) % 300] == columns["generation"][row]
        return columns["has_action"][row] and (goes_on or columns["turn"][row] == 0)

    def expected(row, steps):
        if steps == 0 or not has_return(row):
            return value[row]
        if columns["turn"][row] == 0:
            return columns["reward"][row]
        after = (row + 1) % 300
        return columns["reward"][row] + 0.9 * (
            0.4 * value[after] + 0.6 * expected(after, steps - 1)
        )

    rows = list(filter(has_return, lease.slot))
    assert not columns["has_action"][lease.slot].all() and not columns["turn"][rows].all()
    np.testing.assert_array_equal(records["action"], columns["action"][rows])
    np.testing.assert_allclose(
        records["action_return"], [expected(row, 3) for row in rows], atol=1e-4
    )
    regret = value[rows] - qvalues[rows, records["action"]]
    np.testing.assert_allclose(records["value"], records["action_return"] + regret, atol=1e-4)


@pytest.mark.parametrize(("trust", "num_imagined"), [(0.5, 0), (0.625, 2), (0.75, 4)])
def test_trust_divides_the_leases(replay, trust, num_imagined):
    refresher = builder(COMMAND).refresher()
    refresher.model.load(random_network(trust).state_dict(), 1)
    worker = ReanalyzeWorker()
    imagined = []
    for _ in range(5):
        lease = worker.take(replay, 16, version=1, learner_step=1)
        result = refresher.refresh(lease.positions)
        worker.give_back(replay, lease, result)
        imagined.append(not result.imagined["is_real"].any())
    assert not imagined[0] and sum(imagined) == num_imagined


@pytest.mark.parametrize("trust", [0.5, 0.6])
def test_selfplay_steps_only_a_trusted_model(trust):
    selfplay = builder(f"{COMMAND} selfplay.graph_simulations=0").selfplay()
    selfplay.model.load(random_network(trust).state_dict(), 1)
    steps = []
    recurrent = selfplay.model.recurrent
    selfplay.model.recurrent = lambda selection: steps.append(1) or recurrent(selection)
    selfplay.play(1)
    assert bool(steps) == (trust > 0.5)


def test_learner_fits_the_return_of_the_stored_action(replay):
    learner = builder(COMMAND).learner()
    lease = ReanalyzeWorker().take(replay, 16, version=1, learner_step=1)
    records = builder(COMMAND).refresher().refresh(lease.positions).imagined[:1].repeat(2)
    records["action"] = 0, 1
    records["action_return"] = 0.3, -0.1
    records["value"] = 0.3
    replay.imagined.add(records)
    for _ in range(80):
        learner.step(replay.sample(4))
    reading = learner.network.read(torch.tensor(records["state"][:1].copy()).float())
    qvalues = (reading.value + reading.advantage)[0, :2].tolist()
    assert qvalues == pytest.approx([0.3, -0.1], abs=0.05)


def test_pool_of_a_release_without_returns_is_restored():
    former = [("state", "?", 6), ("legal", "?", 2), ("policy", "f4", 2), ("value", "f4")]
    saved = np.ones(3, np.dtype([*former, ("weight", "f4")], align=True))
    saved["value"] = 1, 2, 3
    pool = ImaginedPool(imagined_dtype(GRID, 2), 1, 1)
    meta = {"num_imagined": 3, "counts": {}, "limiter": {}}
    pool.restore(saved.view(np.uint8), replay_state(meta, {"samples_per_insert": 1, "min_size": 1}))
    records = pool.sample(50, np.random.default_rng(0))
    assert set(records["value"].ravel()) == {1, 2, 3}
    assert records["state"].all() and not records["is_real"].any() and pool.imagines_next()


@pytest.mark.parametrize("fraction", [0.0, 0.6])
def test_recent_segments_are_refreshed_more_often(replay, fraction):
    replay.imagined.recent_fraction = fraction
    starts = [(each.row + each.first) % 300 for each in replay.storage.segments]
    counts = np.bincount(replay.episodes(20_000)[0], minlength=300)[starts]
    newer = counts[len(starts) // 2 :].sum() / counts.sum()
    assert newer == pytest.approx(fraction + (1 - fraction) / 2, abs=0.04)
