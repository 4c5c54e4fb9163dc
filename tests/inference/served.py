"""Helpers that create inference servers, their clients and local reference models."""

import contextlib
import pickle
import threading
import time
from collections.abc import Iterator

import numpy as np

from mcts.base import Selection
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.inference import (
    CallRequest,
    CallTransport,
    InferenceServer,
    LocalModel,
    RemoteModel,
    RingTransport,
)
from muzero.network import MuZeroNetwork
from tests.inference import test_local
from tests.inference.test_local import DISCOUNT, FLAT, trained

BOARD = test_local.TURNS
MLP, RESNET = MLPConfig(**test_local.MLP), ResNetConfig(**test_local.RESNET)
MODULES = ResNetConfig(**test_local.RESNET, norm="group")
ROWS, NODES = 6, 5
LONG = 60.0
"""Timeout in seconds after which a wait counts as a failure."""


def network_of(config=MLP, spec=FLAT, seed: int = 0) -> MuZeroNetwork:
    return trained(config, spec, seed)


def local_of(network: MuZeroNetwork, **settings) -> LocalModel:
    return test_local.model_of(network, ROWS, num_nodes=NODES, **settings)


def server_of(network: MuZeroNetwork, **settings) -> InferenceServer:
    options = {"max_clients": 4, "rows_per_client": ROWS, "num_nodes": NODES, **settings}
    return InferenceServer(network, discount=DISCOUNT, **options)


@contextlib.contextmanager
def serving(server: InferenceServer) -> Iterator[InferenceServer]:
    thread = threading.Thread(target=server.serve)
    thread.start()
    try:
        yield server
    finally:
        server.stop()
        thread.join(LONG)
        assert not thread.is_alive()


def client_of(server: InferenceServer) -> RemoteModel:
    return RemoteModel(RingTransport(server.ticket(), timeout_seconds=LONG))


def calling(server: InferenceServer, name: str, pickled: bool = False) -> RemoteModel:
    def call(request: CallRequest):
        if pickled:
            request = pickle.loads(pickle.dumps(request))
        reply = server.answer(name, request, timeout_seconds=LONG)
        return pickle.loads(pickle.dumps(reply)) if pickled else reply

    return RemoteModel(CallTransport(call, server.attach(name)))


def selection(rng: np.random.Generator, num_actions: int, rows: np.ndarray, node: int) -> Selection:
    count = len(rows)
    return Selection(
        rows.astype(np.int32),
        rng.integers(0, node, count).astype(np.int32),
        rng.integers(0, num_actions, count).astype(np.int32),
        np.full(count, node, np.int32),
    )


def wait_until(condition) -> None:
    end = time.monotonic() + LONG
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.001)
