"""Reanalyze and self-play of one player give the same results in fewer calls, and on a server."""

import threading
from contextlib import contextmanager
from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.inference import RemoteModel, RingTransport
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.models import SwitchedModel
from muzero.runtime.fleet.search_actors import _make_server
from reanalyze import imagine
from tests.train.layouts import resolved

pytestmark = pytest.mark.medium
IMAGINING = "grid", "grid reanalyze.graph_simulations=16", "table", "sprites network.latent_steps=0"


@pytest.fixture(scope="module")
def run(request):
    layout, _, own = request.param.partition(" ")
    builder = Builder.of(resolved(layout, f"reanalyze.batch_size=64 selfplay.num_games=8 {own}"))
    network = builder.network()
    generator = torch.Generator().manual_seed(0)
    for parameter in network.parameters():
        parameter.data += 0.05 * torch.randn(parameter.shape, generator=generator)
    network.evidence.fill_(0.9)
    replay = builder.replay()
    selfplay = builder.selfplay()
    while replay.size < 64:
        for segment in selfplay.play(0):
            replay.add(segment)
    return builder, network.state_dict(), replay


def assert_close(first, second):
    for name in first.imagined.dtype.names:
        np.testing.assert_allclose(first.imagined[name], second.imagined[name], atol=1e-3)


@contextmanager
def served(builder, weights):
    """Yields a worker's model whose own network is untrained, so only the server is right."""
    server = _make_server(builder, 1)
    thread = threading.Thread(target=server.serve)
    thread.start()
    model = SwitchedModel(builder.network_model(64, 9), None)
    try:
        server.load(weights, 1)
        model.switch(RemoteModel(RingTransport(server.ticket(), timeout_seconds=120)))
        model.trust = 0.9
        yield model
    finally:
        model.switch(None)
        server.stop()
        thread.join()
        server.close()


@pytest.mark.parametrize("run", IMAGINING, indirect=True)
def test_batched_first_visits_change_no_target(run, monkeypatch):
    builder, weights, replay = run
    imagining = replace(builder.config.reanalyze, graph_simulations=0)
    refresher = replace(builder, config=replace(builder.config, reanalyze=imagining)).refresher()
    refresher.model.load(weights, 1)
    positions = replay.roots(replay.starts(64))
    calls = []
    recurrent = refresher.model.recurrent
    monkeypatch.setattr(refresher.model, "recurrent", lambda x: calls.append(x) or recurrent(x))
    batched = refresher.refresh(positions)
    assert len(calls) == builder.config.reanalyze.horizon

    monkeypatch.setattr(imagine, "RootBatch", lambda model, *_: model)
    assert_close(batched, refresher.refresh(positions))


@pytest.mark.parametrize("run", [*IMAGINING, "sprites"], indirect=True)
def test_server_makes_the_targets_and_the_moves_of_a_local_model(run):
    builder, weights, replay = run
    local = builder.refresher()
    local.model.load(weights, 1)
    with served(builder, weights) as model:
        remote = builder.refresher(model)
        leases = [replay.episodes(64)[1]]
        if not builder.config.network.num_latent_steps:  # latent dynamics imagine no episodes
            leases.append(replay.roots(replay.starts(64)))
        for positions in leases:
            assert_close(local.refresh(positions), remote.refresh(positions))

        players = [builder.selfplay(model=each) for each in (local.model, model)]
        for selfplay in players * 12:
            selfplay.play(1)
        np.testing.assert_array_equal(players[0].observation, players[1].observation)
