"""Client-side model whose network and latents live on an inference server."""

import time
from collections.abc import Mapping
from types import TracebackType
from typing import Any, Self

import numpy as np
import numpy.typing as npt
from torch import Tensor

from mcts.base import FloatArray, ModelOutput, RootOutput, Selection
from muzero.inference.base import NetworkModel, NodeArray
from muzero.inference.central.messages import (
    COUNT,
    KIND,
    LENGTH,
    REJECTED,
    SENT,
    STATUS,
    VERSION,
    Array,
    Kind,
    RingTicket,
    SlotArrays,
    Transport,
)
from muzero.inference.central.ring import ClientRing
from muzero.inference.masks import with_mask


class RingTransport:
    """Transport over shared memory, for clients on the server's host.

    Args:
        timeout_seconds: Timeout for each wait. Replies take longer than usual while the server
            loads weights or compiles.

    Raises:
        ServerLost: If no server accepts the connection in time.
        ValueError: If the server already has `max_clients` clients.
    """

    def __init__(self, ticket: RingTicket, *, timeout_seconds: float = 10.0) -> None:
        self.info = ticket.info
        self._ring = ClientRing(ticket.ring, timeout_seconds=timeout_seconds)
        self._arrays = SlotArrays(self._ring.slots, ticket.info)

    def prepare(self, kind: Kind, count: int) -> list[Array]:
        """Return the request arrays, as views into shared memory."""
        return self._arrays.of(kind, count)[0]

    def ask(self, kind: Kind, count: int) -> tuple[int, list[Array]]:
        """Send the prepared request and return the weights version and the reply arrays."""
        slots = self._ring.slots
        header = slots.request_header
        header[KIND], header[COUNT], header[SENT] = kind, count, time.monotonic_ns()
        self._ring.call()
        header = slots.reply_header
        if header[STATUS] == REJECTED:
            raise ValueError(slots.reply[: header[LENGTH]].tobytes().decode(errors="replace"))
        return int(header[VERSION]), self._arrays.of(kind, count)[1]

    def close(self) -> None:
        """Close the channel."""
        self._ring.close()


class RemoteModel(NetworkModel):
    """Replacement for `LocalModel` in self-play and reanalyze that calls an inference server.

    The server may load new weights between any two calls, including in the middle of a search. The
    arrays of a `ModelOutput` are valid until the next call. Every method except `close` may raise
    `ServerLost`; the trees are then lost, and the search must restart with a new model. A model is
    not thread-safe, but two models in two threads can wait concurrently.

    Example:
        >>> model = RemoteModel(RingTransport(ticket))
        >>> root = model.roots(observation)

    Raises:
        ServerLost: If the server does not respond.
    """

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        info = transport.info
        self.spec, self.discount, self.num_nodes = info.spec, info.discount, info.num_nodes
        self.batch_size, self.latent_format = info.rows_per_client, info.latent_format
        self._dtype = np.dtype(info.observation_dtype)
        self._outputs: dict[int, tuple[list[Array], ModelOutput]] = {}
        transport.prepare(Kind.HELLO, 0)
        self.version, _ = transport.ask(Kind.HELLO, 0)
        """Weights version of the last `roots` call, or of the handshake before the first one."""

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Raise ValueError. Clients hold no weights; use `InferenceServer.load` instead."""
        raise ValueError(
            f"weights of version {version} were given to a client of central inference; "
            "only the server loads weights"
        )

    def roots(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Encode observations `[B, *O]` as the roots of the client's first `B` trees."""
        self._check_roots(observation)
        self.version, logits, value = self._observe(Kind.ROOTS, observation)
        return RootOutput(logits.copy(), value.copy())

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Run one dynamics step and prediction on the server, as `mcts.Model` specifies."""
        count = len(selection.action)
        (edges,) = self._transport.prepare(Kind.RECURRENT, count)
        edges[0], edges[1], edges[2], edges[3] = selection
        _, arrays = self._transport.ask(Kind.RECURRENT, count)
        known = self._outputs.get(count)
        # Return the same output object while the arrays are unchanged, so that the search can skip
        # validating it again.
        if known is None or known[0] is not arrays:
            logits, (value, reward, discount) = arrays
            known = self._outputs[count] = arrays, ModelOutput(reward, discount, logits, value)
        return known[1]

    def copy_nodes(self, rows: NodeArray, source: NodeArray, target: NodeArray) -> None:
        """Copy latents between nodes on the server."""
        if len(rows) > 0:
            (moves,) = self._transport.prepare(Kind.MOVE, len(rows))
            moves[0], moves[1], moves[2] = rows, source, target
            self._transport.ask(Kind.MOVE, len(rows))

    def read_nodes(self, rows: NodeArray, nodes: NodeArray) -> npt.NDArray[Any]:
        """Download the latents of the given nodes, in chunks."""
        info = self._transport.info
        latents = np.empty((len(rows), *info.latent_shape), info.latent_dtype)
        for chunk in self._chunks(Kind.READ, len(rows)):
            count = len(rows[chunk])
            (indices,) = self._transport.prepare(Kind.READ, count)
            indices[0], indices[1] = rows[chunk], nodes[chunk]
            _, (latents[chunk],) = self._transport.ask(Kind.READ, count)
        return latents

    def write_nodes(self, rows: NodeArray, nodes: NodeArray, latents: npt.NDArray[Any]) -> None:
        """Upload the latents of the given nodes, in chunks."""
        for chunk in self._chunks(Kind.WRITE, len(rows)):
            count = len(rows[chunk])
            indices, values = self._transport.prepare(Kind.WRITE, count)
            indices[0], indices[1], values[:] = rows[chunk], nodes[chunk], latents[chunk]
            self._transport.ask(Kind.WRITE, count)

    def close(self) -> None:
        """Disconnect from the server."""
        self._transport.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        failure: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def _predict(self, observation: npt.NDArray[Any]) -> tuple[FloatArray, FloatArray]:
        _, logits, value = self._observe(Kind.PREDICT, observation)
        return logits, value

    def _observe(
        self, kind: Kind, observation: npt.NDArray[Any]
    ) -> tuple[int, FloatArray, FloatArray]:
        """Return the weights version, logits and values. The next call overwrites the arrays."""
        count = len(observation)
        (sent,) = self._transport.prepare(kind, count)
        sent[:] = with_mask(self.spec, observation, None)
        version, (logits, value) = self._transport.ask(kind, count)
        return version, logits, value

    def _chunks(self, kind: Kind, count: int) -> list[slice]:
        most = self._transport.info.most(kind)
        return [slice(first, first + most) for first in range(0, count, most)]

    def _check(self, observation: npt.NDArray[Any]) -> None:
        super()._check(observation)
        if not np.can_cast(observation.dtype, self._dtype, "same_kind"):
            raise ValueError(
                f"observations are {observation.dtype}; the server takes {self._dtype}, which "
                f"cannot hold them; create the server with observation_dtype={observation.dtype}"
            )
