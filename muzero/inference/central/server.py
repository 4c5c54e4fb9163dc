"""SEED-style inference server: keeps all clients' latents and batches their requests."""

import heapq
import threading
import time
from collections import deque
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from muzero.inference.base import check_sizes
from muzero.inference.central.answering import Answerer
from muzero.inference.central.batching import Batch, BatchingRule, RequestQueue
from muzero.inference.central.messages import CallReply, CallRequest, RingTicket, ServerInfo
from muzero.inference.central.questions import CallQuestion, RingQuestion
from muzero.inference.central.ring import Listener, ServerEnd, ServerLost
from muzero.inference.central.statistics import ServerStatistics
from muzero.inference.local import LocalModel
from muzero.network.base import MuZeroNetwork

_IDLE_SECONDS = 0.1
"""Maximum time to block, which bounds the delay in noticing a `stop` event."""


class _Disconnected(NamedTuple):
    """Event for a client that disconnected, or was replaced by a new client of the same name."""

    client: int
    is_replaced: bool


class InferenceServer:
    """Serves a `LocalModel` to up to `max_clients` clients with `rows_per_client` trees each.

    Clients on this host connect with a ticket. Other clients use `attach` and `answer`. Both kinds
    may connect and disconnect while the server runs. Run `serve` in one thread; all other methods
    are thread-safe.

    Example:
        >>> server = InferenceServer(
        ...     network, max_clients=8, rows_per_client=64, num_nodes=51, discount=0.997
        ... )
        >>> threading.Thread(target=server.serve).start()
        >>> model = RemoteModel(RingTransport(server.ticket()))  # in any process on this host

    Args:
        network: Network to copy. Its current weights are used until `load` is called.
        rule: Batching rule: when a batch starts, and its maximum size.
        observation_dtype: Dtype in which observations are sent. uint8 takes a quarter of the space
            of float32.
        discount, device, bfloat16, backend, cuda_graph, num_threads, version: As in `LocalModel`.
    """

    def __init__(
        self,
        network: MuZeroNetwork,
        *,
        max_clients: int,
        rows_per_client: int,
        num_nodes: int,
        discount: float,
        rule: BatchingRule | None = None,
        observation_dtype: npt.DTypeLike = np.float32,
        device: torch.device | str = "cpu",
        bfloat16: bool = False,
        backend: str = "auto",
        cuda_graph: bool = True,
        num_threads: int = 1,
        version: int = 0,
    ) -> None:
        rule = BatchingRule() if rule is None else rule
        check_sizes(discount, max_clients=max_clients, rows_per_client=rows_per_client)
        if network.spec.actions.is_row:
            raise ValueError(
                "an inference server supports only discrete actions, but this network's are "
                "continuous or multi-discrete; search with a LocalModel"
            )
        if rows_per_client > rule.max_rows:
            raise ValueError(
                f"rows_per_client is {rows_per_client}, but a batch has at most {rule.max_rows} "
                "rows; raise max_rows, or give each client fewer games"
            )
        self._model = LocalModel(
            network,
            batch_size=max_clients * rows_per_client,
            num_nodes=num_nodes,
            discount=discount,
            device=device,
            bfloat16=bfloat16,
            backend=backend,
            cuda_graph=cuda_graph,
            num_threads=num_threads,
            version=version,
        )
        latent = self._model.latents(np.ones(1, np.int32))
        self.info = ServerInfo(
            spec=network.spec,
            rows_per_client=rows_per_client,
            num_nodes=num_nodes,
            discount=discount,
            observation_dtype=np.dtype(observation_dtype).name,
            latent_format=self._model.latent_format,
            latent_shape=latent.shape[1:],
            latent_dtype=latent.dtype.name,
        )
        """Server properties that clients need."""
        self._shapes = {name: tensor.shape for name, tensor in network.state_dict().items()}
        self._queue: RequestQueue = RequestQueue(rule)
        self._statistics = ServerStatistics(rule.max_rows)
        self._answerer = Answerer(self._model, self.info, rule.max_rows)
        self._rings: dict[int, RingQuestion] = {}
        self._lock = threading.RLock()
        # State that other threads pass to the serving thread, guarded by the lock.
        self._free = list(range(max_clients))
        self._num_clients = 0
        self._names: dict[str, int] = {}
        self._events: deque[CallQuestion | _Disconnected] = deque()
        self._weights: tuple[Mapping[str, Tensor], int] | None = None
        self._stopped = threading.Event()
        self._is_closed = self._is_serving = False
        self._answerer.compile()
        self._listener = Listener(
            request_bytes=self.info.request_bytes,
            reply_bytes=self.info.reply_bytes,
            take_place=self._allocate_client,
        )

    @property
    def version(self) -> int:
        """Version of the weights being served."""
        return self._model.version

    def ticket(self) -> RingTicket:
        """Return the ticket with which all clients on this host connect."""
        return RingTicket(self._listener.ticket, self.info)

    def attach(self, name: str) -> ServerInfo:
        """Register a client that will call `answer`. Reusing a name resets that client.

        Raises:
            ServerLost: If the server has stopped.
            ValueError: If the server already has `max_clients` clients.
        """
        with self._lock:
            if self._is_closed:
                raise ServerLost("the inference server has ended")
            client = self._names.get(name)
            if client is not None:
                self._events.append(_Disconnected(client, is_replaced=True))
                return self.info
            client = self._allocate_client()
            if client is None:
                raise ValueError(f"no room for client {name}; raise the server's max_clients")
            self._names[name] = client
        return self.info

    def detach(self, name: str) -> None:
        """Unregister a client added with `attach`. Unknown names are ignored."""
        with self._lock:
            client = self._names.pop(name, None)
            if client is not None:
                self._release_client(client)

    def answer(
        self, name: str, request: CallRequest, *, timeout_seconds: float = 10.0
    ) -> CallReply:
        """Serve a request from a client added with `attach`, batched like any other request.

        Raises:
            ServerLost: If the server has stopped, times out or does not know the client.
            ValueError: If the request is invalid.
        """
        with self._lock:
            client = self._names.get(name)
            if self._is_closed or client is None:
                why = "has ended" if self._is_closed else f"has no client {name}; attach again"
                raise ServerLost(f"the inference server {why}")
            question = CallQuestion(client, request, self.info)
            self._events.append(question)
        self._listener.wake()
        return question.wait(timeout_seconds)

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Load a training network's state dict before the next batch.

        The caller must not modify `state` afterwards. If several arrive between two batches, the
        last one is used.

        Raises:
            ValueError: If the state dict does not match the network.
        """
        shapes = {name: tensor.shape for name, tensor in state.items()}
        if shapes != self._shapes:
            wrong = {*shapes.items()} ^ {*self._shapes.items()}
            names = ", ".join(sorted({name for name, _ in wrong}))
            raise ValueError(f"weights of version {version} do not match the network: {names}")
        with self._lock:
            self._weights = state, version
        self._listener.wake()

    def report(self) -> dict[str, float]:
        """Return the `inference/*` metrics since the last report."""
        return self._statistics.report() | {"inference/clients": float(self._num_clients)}

    def serve(self, stop: threading.Event | None = None) -> None:
        """Serve requests until stopped, then disconnect all clients. Can be called only once.

        The server stops when the `stop` event is set or the `stop` method is called.
        """
        if self._is_serving or self._is_closed:
            raise RuntimeError(
                "this inference server is already serving or has ended; create a new one"
            )
        self._is_serving = True
        try:
            while not (self._stopped.is_set() or (stop is not None and stop.is_set())):
                self._step()
        finally:
            self.close()

    def stop(self) -> None:
        """Make `serve` return after the current batch."""
        self._stopped.set()
        self._listener.wake()

    def close(self) -> None:
        """Disconnect all clients. Only needed if `serve` is not running; it closes on exit."""
        with self._lock:
            was_closed, self._is_closed = self._is_closed, True
        if was_closed:
            return
        for waiting in (*self._events, *self._queue.drain()):
            _abandon(waiting)
        self._listener.close()

    def _step(self) -> None:
        """Wait for events, then serve a batch if one is due."""
        self._take_events()
        left = self._queue.seconds_left()
        polled = self._listener.poll(_IDLE_SECONDS if left is None else min(left, _IDLE_SECONDS))
        for client in polled.left:
            self._rings.pop(client, None)
            self._release_client(client)
        for end in polled.asked:
            self._take_request(end)
        self._take_events()
        batch = self._queue.take()
        if batch is None:
            return
        try:
            self._answer(batch)
        except BaseException:
            for question in batch.requests:
                _abandon(question)
            raise

    def _take_events(self) -> None:
        """Apply the weights and events queued by other threads."""
        if self._weights is not None:
            with self._lock:
                weights, self._weights = self._weights, None
            self._model.load(*weights)
        while self._events:
            event = self._events.popleft()
            if isinstance(event, CallQuestion):
                _abandon(self._queue.put(event))
                continue
            _abandon(self._queue.drop(event.client))
            self._answerer.forget(event.client)
            if not event.is_replaced:
                with self._lock:
                    heapq.heappush(self._free, event.client)
        self._queue.num_clients = self._num_clients

    def _take_request(self, end: ServerEnd) -> None:
        question = self._rings.get(end.client)
        if question is None or question.end is not end:
            question = self._rings[end.client] = RingQuestion(end, self.info)
        try:
            question.read()
        except ValueError as failure:
            question.reject(str(failure))
            return
        self._queue.put(question)

    def _allocate_client(self) -> int | None:
        with self._lock:
            if not self._free:
                return None
            self._num_clients += 1
            return heapq.heappop(self._free)

    def _release_client(self, client: int) -> None:
        """Release a client's index. It is reused once the serving thread has dropped its state."""
        with self._lock:
            self._num_clients -= 1
            self._events.append(_Disconnected(client, is_replaced=False))
        self._listener.wake()

    def _answer(self, batch: Batch) -> None:
        start = time.monotonic()
        answered = self._answerer.answer(batch.requests)
        end = time.monotonic()
        if answered:
            self._queue.forward_seconds = end - start
            num_rows = sum(question.num_rows for question in answered)
            latencies = [end - question.arrived for question in answered]
            self._statistics.note_batch(num_rows, batch.timed_out, latencies)


def _abandon(waiting: object) -> None:
    """Notify a blocked call that no reply is coming."""
    if isinstance(waiting, CallQuestion):
        waiting.abandon()
