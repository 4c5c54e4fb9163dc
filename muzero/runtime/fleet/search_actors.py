"""The Ray actors of search workers and inference servers."""

import os
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import ray

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.inference import (
    BatchingRule,
    CallReply,
    CallRequest,
    CallTransport,
    InferenceServer,
    RemoteModel,
    RingTransport,
    ServerLost,
)
from muzero.inference.precision import choose_bfloat16
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.actors import Actor
from muzero.runtime.fleet.calls import RayCalls, ask
from muzero.runtime.fleet.messages import ServerAddress, StoreLost
from muzero.runtime.fleet.models import CentralModels, OwnModels
from muzero.runtime.fleet.process import prepare_process
from muzero.runtime.fleet.server_size import client_size
from muzero.runtime.fleet.worker import SearchWorker
from muzero.weights import to_tensors


def _run_or_exit(work: Callable[[], None]) -> None:
    """Runs an essential thread's work, and exits the process when that ends.

    The supervisor then restarts the actor.
    """
    try:
        work()
    except BaseException:
        traceback.print_exc()
    os._exit(1)


class WorkerActor(SearchWorker, Actor):
    """A search worker."""

    def __init__(self, config: Config, index: int, incarnation: int, seconds: float) -> None:
        prepare_process(config)
        runtime = config.runtime
        assert isinstance(runtime, RayRuntimeConfig)
        self._seconds = seconds
        models = OwnModels()
        if runtime.inference == "central":
            models = CentralModels(
                config,
                index,
                self._connect,
                self._find_servers,
                waits=runtime.on_lost_server == "wait",
                deadline_seconds=seconds,
            )
        super().__init__(config, index, incarnation, RayCalls(seconds), models)

    def _connect(self, server: ServerAddress, name: str) -> RemoteModel:
        """Connects to a server: through shared memory on the same host, otherwise by Ray calls."""
        if server.node == ray.get_runtime_context().get_node_id():
            return RemoteModel(RingTransport(server.ticket))
        client = f"worker {self.index} of {self.incarnation}, {name}"
        handle, seconds = server.handle, self._seconds

        def call(request: CallRequest) -> CallReply:
            answer = handle.answer.remote(client, request)
            return ask(answer, seconds, ServerLost, "the inference server")

        info = ask(handle.attach.remote(client), seconds, ServerLost, "the inference server")
        return RemoteModel(CallTransport(call, info))

    def _find_servers(self) -> list[ServerAddress]:
        """Returns the inference servers that are registered with the weight store."""
        try:
            return ask(self.store.servers.remote(), self._seconds, StoreLost, "the weight store")
        except StoreLost:
            return []


class InferenceActor(Actor):
    """An inference server; it pulls new weights itself."""

    def __init__(self, config: Config, num_clients: int, seconds: float) -> None:
        prepare_process(config)
        assert isinstance(config.runtime, RayRuntimeConfig)
        self._calls = RayCalls(seconds)
        self._store: Any = None
        self._pause = config.runtime.publish_seconds / 2
        self._server = _make_server(Builder.of(config), num_clients)
        for name, work in (("inference", self._server.serve), ("weights", self._pull)):
            threading.Thread(target=_run_or_exit, args=(work,), name=name, daemon=True).start()

    def set_store(self, store: Any) -> None:
        """Sets the store from which to pull weights."""
        self._store = store

    def ticket(self) -> tuple[str, Any]:
        """Returns this server's node id, and the ticket with which clients on that node attach."""
        return ray.get_runtime_context().get_node_id(), self._server.ticket()

    def attach(self, client: str) -> Any:
        """Registers a client on another host."""
        return self._server.attach(client)

    def answer(self, client: str, request: CallRequest) -> CallReply:
        """Serves a request of a client on another host."""
        return self._server.answer(client, request)

    def report(self) -> dict[str, float]:
        """Returns the server's metrics."""
        return self._server.report()

    def _pull(self) -> None:
        """Loads new weights as they are published, for as long as the process lives."""
        version = None
        while True:
            if self._store is not None:
                with suppress(StoreLost):
                    newer = self._calls.pull_weights(self._store, version)
                    if newer is not None:
                        version, arrays = newer
                        state = to_tensors(arrays)
                        self._server.load(state, version)
            time.sleep(max(0.02, self._pause))


def _make_server(builder: Builder, clients: int) -> InferenceServer:
    """Returns an inference server with room for `clients` clients."""
    config = builder.config
    search = config.search
    rows, num_nodes = client_size(config)
    default = BatchingRule()
    return InferenceServer(
        builder.network(),
        max_clients=clients,
        rows_per_client=rows,
        num_nodes=num_nodes,
        discount=config.targets.gamma,
        rule=BatchingRule(max_rows=max(rows, default.max_rows)),
        observation_dtype=builder.spec.frame_dtype,
        device=builder.device,
        bfloat16=choose_bfloat16(search.bfloat16, builder.device),
        backend=search.backend,
        cuda_graph=search.cuda_graph,
        num_threads=search.num_threads,
    )
