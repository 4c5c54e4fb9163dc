"""Training that searches a latent model of the sprites."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.replay.imagined import ImaginedPool
from muzero.runtime.assembly.components import Builder
from reanalyze import ReanalyzeWorker
from tests.train.layouts import resolved

pytestmark = pytest.mark.medium
COMMAND = (
    "network.latent_steps=3 network.num_channels=16 network.head_hidden_size=32 "
    "env.max_episode_steps=21 selfplay.segment_length=8 targets.td_steps=1 targets.discount=0.9 "
    "reanalyze.temperature=1e-9 reanalyze.batch_size=64 replay.min_size=64"
)
TRUST = 0.7


@pytest.fixture(scope="module")
def builder():
    return Builder.of(resolved("sprites", COMMAND))


@pytest.fixture(scope="module")
def network(builder):
    network = builder.network().requires_grad_(False)
    generator = torch.Generator().manual_seed(0)
    for parameter in network.parameters():
        parameter += 0.1 * torch.randn(parameter.shape, generator=generator)
    network.evidence.fill_(TRUST)
    return network


@pytest.fixture
def replay(builder):
    selfplay = builder.selfplay()
    replay = builder.replay()
    for _ in range(45):
        for segment in selfplay.play(0):
            replay.add(segment)
    return replay


def refreshed(builder, network, replay):
    """Returns the indices of the positions that have a return, and their records."""
    refresher = builder.refresher()
    refresher.model.load(network.state_dict(), 1)
    lease = ReanalyzeWorker().take(replay, 150, version=1, learner_step=1)
    rows = lease.slot[lease.positions.moves.is_complete]
    return rows, refresher.refresh(lease.positions).imagined


def action_values(network, frames):
    """Returns the model-free Q-values, and those after one step of the model."""
    state = network.to_state(torch.tensor(frames))
    reading = network.read(state)
    predicted = []
    for action in range(3):
        step = network.transition(state, None, torch.full((len(state),), action))
        value = network.read(step.state).value[:, 0]
        predicted.append(step.reward + 0.9 * step.continues.sigmoid() * value)
    return (reading.value + reading.advantage).numpy(), torch.stack(predicted, 1).numpy()


def test_reanalyze_bootstraps_from_the_search(builder, network, replay):
    rows, records = refreshed(builder, network, replay)
    columns = replay.storage.columns
    model_free, predicted = action_values(network, columns["frame"][rows + 1])
    searched = (1 - TRUST) * model_free + TRUST * predicted
    assert np.abs(searched.max(1) - model_free.max(1)).mean() > 0.01
    expected = columns["reward"][rows] + 0.9 * searched.max(1)
    np.testing.assert_allclose(records["action_return"], expected, atol=1e-4)


def test_records_say_whether_the_next_one_is_their_result(builder, network, replay):
    rows, records = refreshed(builder, network, replay)
    columns = replay.storage.columns
    np.testing.assert_array_equal(records["state"], columns["frame"][rows])
    np.testing.assert_array_equal(records["reward"], columns["reward"][rows])
    is_result = (records["state"][1:] == columns["frame"][rows[:-1] + 1]).all(1)
    is_followed = records["is_followed"] > 0
    assert is_result[is_followed[:-1]].all() and not is_followed[-1]
    assert 0.7 < is_followed.mean() < 1.0


def test_pool_samples_consecutive_positions(builder, network, replay):
    records = refreshed(builder, network, replay)[1][:20]
    records["value"] = np.arange(20)
    pool = ImaginedPool(records.dtype, 1, 8, window=4)
    pool.add(records)
    windows = pool.sample(50, np.random.default_rng(0))["value"].reshape(-1, 4)
    np.testing.assert_array_equal(windows, (windows[:, :1] + np.arange(4)) % 20)
    assert len(set(windows[:, 0])) == 20


def test_unroll_stops_where_the_positions_are_not_consecutive(builder, network, replay):
    replay.imagined.add(refreshed(builder, network, replay)[1])
    batch = replay.sample(4)
    windows = batch.imagined.reshape(-1, 4)
    windows["is_followed"] = 1, 0, 1, 1

    def gradient(field, step):
        changed = windows.copy()
        changed[field][:, step] = 1 - changed[field][:, step].clip(0, 1)
        learner = builder.learner()
        learner.network.load_state_dict(network.state_dict())
        found, _ = learner.gradients(replace(batch, imagined=changed.reshape(4, -1)))
        return found["transition.hidden.weight"]

    unchanged = gradient("reward", 3)  # the last action of a window is never unrolled
    torch.testing.assert_close(gradient("reward", 2), unchanged, rtol=0, atol=0)
    torch.testing.assert_close(gradient("action", 2), unchanged, rtol=0, atol=0)
    assert not torch.allclose(gradient("reward", 1), unchanged)


def test_selfplay_searches_the_model_in_one_call(builder, network, monkeypatch):
    selfplay = builder.selfplay()
    selfplay.model.load(network.state_dict(), 1)
    recurrent = selfplay.model.recurrent
    edges = []

    def counted(selection):
        edges.append(len(selection.row))
        return recurrent(selection)

    monkeypatch.setattr(selfplay.model, "recurrent", counted)
    selfplay.play(1)
    assert edges == [3 * builder.config.selfplay.num_games]


@pytest.mark.parametrize(
    ("setting", "fix"),
    [
        ("reanalyze.min_trust=0.5", "set those, or network.latent_steps=0"),
        ("network.latent_steps=-1", "it must be at least 0"),
        ("reanalyze=off", "set those, or network.latent_steps=0"),
        ("reanalyze.imagined_per_sample=10", "set it to a multiple of 4"),
    ],
)
def test_settings_that_cannot_train_the_transition_are_rejected(setting, fix):
    with pytest.raises(ValueError, match=fix):
        resolved("sprites", f"network.latent_steps=3 {setting}")
