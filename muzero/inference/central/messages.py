"""Messages between clients and the inference server.

Messages contain only arrays, and have the same layout over shared memory and over remote calls.

Shapes: `n` request batch size, `k` nodes, `A` actions, `*O` observation shape, `*M` latent shape on
the server.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import IntEnum
from math import prod
from typing import Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from muzero.inference.central.ring import Bytes, ServerLost, Slots, Ticket, align
from muzero.inference.masks import input_shape
from muzero.network.base import NetworkSpec

Array = npt.NDArray[Any]


class Kind(IntEnum):
    """Type of a request."""

    HELLO = 0
    """Handshake that returns only the weights version."""
    ROOTS = 1
    """Roots `[n, *O]` of the first `n` trees -> logits `[n, A]`, value `[n]`."""
    PREDICT = 2
    """Observations `[n, *O]` -> logits `[n, A]`, value `[n]`. Trees are unchanged."""
    RECURRENT = 3
    """Row, parent, action, node `[4, n]` -> logits `[n, A]`; value, reward, discount `[3, n]`."""
    MOVE = 4
    """Row, source node and target node `[3, k]`. Copies latents within each tree."""
    READ = 5
    """Row and node `[2, k]` -> latents `[k, *M]`."""
    WRITE = 6
    """Row and node `[2, k]`, latents `[k, *M]`."""


JOINABLE = (Kind.ROOTS, Kind.PREDICT, Kind.RECURRENT)
"""Request kinds that the server batches across clients."""


class Layout(NamedTuple):
    """Shape and dtype of one array in a message."""

    shape: tuple[int, ...]
    dtype: npt.DTypeLike


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerInfo:
    """Server properties that a client needs. They are the same for all clients of a run."""

    spec: NetworkSpec
    rows_per_client: int
    """Number of trees per client."""
    num_nodes: int
    """Number of nodes per tree."""
    discount: float
    """Discount per step, gamma."""
    observation_dtype: str
    """Dtype in which observations are sent."""
    latent_format: str
    """Memory layout of the latents, as in `LocalModel.latent_format`."""
    latent_shape: tuple[int, ...]
    """Shape `*M` of one stored latent."""
    latent_dtype: str

    def request_layout(self, kind: int, count: int) -> list[Layout]:
        """Return the array layouts of a request for `count` rows or nodes."""
        match kind:
            case Kind.ROOTS | Kind.PREDICT:
                return [Layout((count, *input_shape(self.spec)), self.observation_dtype)]
            case Kind.RECURRENT:
                return [Layout((4, count), np.int32)]
            case Kind.MOVE:
                return [Layout((3, count), np.int32)]
            case Kind.READ:
                return [Layout((2, count), np.int32)]
            case Kind.WRITE:
                latents = Layout((count, *self.latent_shape), self.latent_dtype)
                return [Layout((2, count), np.int32), latents]
        return []

    def reply_layout(self, kind: int, count: int) -> list[Layout]:
        """Return the array layouts of the reply to a request for `count` rows or nodes."""
        logits = Layout((count, self.spec.num_actions), np.float32)
        match kind:
            case Kind.ROOTS | Kind.PREDICT:
                return [logits, Layout((count,), np.float32)]
            case Kind.RECURRENT:
                return [logits, Layout((3, count), np.float32)]
            case Kind.READ:
                return [Layout((count, *self.latent_shape), self.latent_dtype)]
        return []

    def most(self, kind: int) -> int:
        """Return the maximum number of rows or nodes in a request of this kind."""
        if kind in JOINABLE:
            return self.rows_per_client
        if kind == Kind.MOVE:
            return self.rows_per_client * self.num_nodes
        latent_bytes = prod(self.latent_shape) * np.dtype(self.latent_dtype).itemsize
        return max(1, _LATENT_BYTES // latent_bytes)

    @property
    def request_bytes(self) -> int:
        """Buffer size that fits any request."""
        return max(size_of(self.request_layout(kind, self.most(kind))) for kind in Kind)

    @property
    def reply_bytes(self) -> int:
        """Buffer size that fits any reply; at least `MESSAGE_BYTES`, for error messages."""
        sizes = [size_of(self.reply_layout(kind, self.most(kind))) for kind in Kind]
        return max(MESSAGE_BYTES, *sizes)


# Header fields of a shared-memory channel.
KIND, COUNT, SENT = 0, 1, 2
STATUS, VERSION, LENGTH = 0, 1, 2
ANSWERED, REJECTED = 0, 1

MESSAGE_BYTES = 1024
_LATENT_BYTES = 1 << 16  # latent bytes read or written per request


def size_of(layouts: Sequence[Layout]) -> int:
    """Return the total bytes of the arrays, with each aligned to a cache line."""
    return sum(align(prod(shape) * np.dtype(dtype).itemsize) for shape, dtype in layouts)


def arrays_in(memory: Bytes, layouts: Sequence[Layout]) -> list[Array]:
    """Return consecutive array views into `memory`.

    Raises:
        ValueError: If the arrays do not fit.
    """
    arrays: list[Array] = []
    start = 0
    for shape, dtype in layouts:
        size = prod(shape) * np.dtype(dtype).itemsize
        if start + size > len(memory):
            raise ValueError(
                f"a message of {size_of(layouts)} bytes does not fit into a slot of "
                f"{len(memory)} bytes; send fewer rows per request, or increase the server's "
                "rows_per_client"
            )
        arrays.append(memory[start : start + size].view(dtype).reshape(shape))
        start += align(size)
    return arrays


class SlotArrays:
    """Array views of the messages in a shared-memory channel, used by both ends."""

    def __init__(self, slots: Slots, info: ServerInfo) -> None:
        self._slots, self._info = slots, info
        self._known: dict[tuple[int, int], tuple[list[Array], list[Array]]] = {}

    def of(self, kind: int, count: int) -> tuple[list[Array], list[Array]]:
        """Return the request arrays and the reply arrays.

        Raises:
            ValueError: If the kind is unknown or `count` is out of range.
        """
        known = self._known.get((kind, count))
        if known is None:
            kind, info = Kind(kind), self._info
            check_room(info, kind, count)
            known = (
                arrays_in(self._slots.request, info.request_layout(kind, count)),
                arrays_in(self._slots.reply, info.reply_layout(kind, count)),
            )
            if kind in JOINABLE:  # these come in few sizes, so the cache stays small
                self._known[kind, count] = known
        return known


@dataclass(frozen=True, slots=True)
class RingTicket:
    """Connection details for a client on the server's host. Small and picklable."""

    ring: Ticket
    info: ServerInfo


class CallRequest(NamedTuple):
    """A request sent as a function call."""

    kind: int
    arrays: list[Array]


class CallReply(NamedTuple):
    """The reply to a `CallRequest`."""

    version: int
    """Version of the weights that produced the reply."""
    arrays: list[Array]


Call = Callable[[CallRequest], CallReply]
"""Forwards one client's request to `InferenceServer.answer` and returns the reply.

Must raise `ServerLost` if the server is gone or times out, and propagate the server's ValueErrors.
"""


class Transport(Protocol):
    """Carries one client's requests to the server, one at a time."""

    info: ServerInfo

    def prepare(self, kind: Kind, count: int) -> list[Array]:
        """Return the request arrays to fill in. Raise ValueError if the request is too large."""

    def ask(self, kind: Kind, count: int) -> tuple[int, list[Array]]:
        """Send the prepared request and return the weights version and the reply arrays.

        The arrays are valid until the next call.

        Raises:
            ServerLost: If the server is gone or times out.
            ValueError: If the server rejects the request.
        """

    def close(self) -> None:
        """Disconnect from the server."""


class CallTransport:
    """Transport over function calls, for clients on a different host than the server.

    Example:
        >>> info = server.attach("worker 3")  # on the server's side
        >>> call = lambda request: server.answer("worker 3", request)
        >>> model = RemoteModel(CallTransport(call, info))
    """

    def __init__(self, call: Call, info: ServerInfo) -> None:
        self.info = info
        self._call = call
        self._arrays: list[Array] = []

    def prepare(self, kind: Kind, count: int) -> list[Array]:
        """Allocate new request arrays, because the call may read them asynchronously."""
        check_room(self.info, kind, count)
        self._arrays = [np.empty(*layout) for layout in self.info.request_layout(kind, count)]
        return self._arrays

    def ask(self, kind: Kind, count: int) -> tuple[int, list[Array]]:
        """Send the prepared request and check the shapes and dtypes of the reply."""
        reply = self._call(CallRequest(int(kind), self._arrays))
        shapes = [(array.shape, array.dtype) for array in reply.arrays]
        expected = [
            (shape, np.dtype(dtype)) for shape, dtype in self.info.reply_layout(kind, count)
        ]
        if shapes != expected:
            raise ServerLost(f"expected a reply of {expected}, got {shapes}: the server changed")
        return reply.version, list(reply.arrays)

    def close(self) -> None:
        """Do nothing. The caller of `InferenceServer.attach` is responsible for `detach`."""


def check_room(info: ServerInfo, kind: int, count: int) -> None:
    """Raise ValueError if a request is too large or empty."""
    most = info.most(kind)
    if count > most:
        raise ValueError(
            f"a request for {count} rows or nodes exceeds this server's limit of {most} per "
            "client; send fewer per request, or increase the server's rows_per_client"
        )
    if count < 1 and kind != Kind.HELLO:
        raise ValueError(f"a request for {count} rows; the count must be at least 1")
