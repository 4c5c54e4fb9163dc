"""Server-side representation of a client's request, for both transports.

Shapes: `n` request batch size, `k` nodes.
"""

import threading
import time
from abc import ABC, abstractmethod

import numpy as np
import numpy.typing as npt

from mcts.base import IntArray
from mcts.jit import kernel
from muzero.inference.central.messages import (
    ANSWERED,
    LENGTH,
    MESSAGE_BYTES,
    REJECTED,
    STATUS,
    VERSION,
    Array,
    CallReply,
    CallRequest,
    Kind,
    ServerInfo,
    SlotArrays,
    check_room,
)
from muzero.inference.central.ring import ServerEnd, ServerLost


class Question(ABC):
    """A pending request."""

    kind: int
    num_rows: int
    """Number of rows, or number of nodes if the request accesses latents."""
    arrived: float
    """Arrival time in `time.monotonic` seconds."""
    arrays: list[Array]
    """Request arrays."""
    replies: list[Array]
    """Output arrays for the reply."""

    def __init__(self, client: int) -> None:
        self.client = client

    @abstractmethod
    def finish(self, version: int) -> None:
        """Notify the client that the reply has been written."""

    @abstractmethod
    def reject(self, reason: str) -> None:
        """Reject the request, so that the client raises ValueError with `reason`."""


class RingQuestion(Question):
    """The current request on a shared-memory channel. One object is reused per client."""

    def __init__(self, end: ServerEnd, info: ServerInfo) -> None:
        super().__init__(end.client)
        self.end, self._arrays = end, SlotArrays(end.slots, info)

    def read(self) -> None:
        """Read the request that has just arrived.

        Raises:
            ValueError: If its kind is unknown or its size is out of range.
        """
        kind, count, sent = self.end.slots.request_header[:3].tolist()
        self.arrays, self.replies = self._arrays.of(kind, count)
        self.kind, self.num_rows = kind, count
        # Use the client's send time, so that time spent in the socket counts as waiting. Clamp it
        # to the present.
        self.arrived = min(sent * 1e-9, time.monotonic())

    def finish(self, version: int) -> None:
        """Write the reply header and wake the client."""
        header = self.end.slots.reply_header
        header[STATUS], header[VERSION] = ANSWERED, version
        self.end.ring()

    def reject(self, reason: str) -> None:
        """Write the error message into the reply buffer and wake the client."""
        slots = self.end.slots
        message = reason.encode()[:MESSAGE_BYTES]
        slots.reply[: len(message)] = np.frombuffer(message, np.uint8)
        slots.reply_header[STATUS], slots.reply_header[LENGTH] = REJECTED, len(message)
        self.end.ring()


class CallQuestion(Question):
    """A request made through `InferenceServer.answer`, whose thread blocks until it is served.

    Raises:
        ValueError: If the arrays do not match the request kind or are too large.
    """

    def __init__(self, client: int, request: CallRequest, info: ServerInfo) -> None:
        super().__init__(client)
        self.kind, self.arrays = Kind(request.kind), list(request.arrays)
        count = 0
        if self.arrays and self.arrays[0].ndim > 0:
            is_by_column = self.kind in (Kind.RECURRENT, Kind.MOVE, Kind.READ, Kind.WRITE)
            count = self.arrays[0].shape[-1 if is_by_column else 0]
        check_room(info, self.kind, count)
        found = [(array.shape, array.dtype) for array in self.arrays]
        layouts = info.request_layout(self.kind, count)
        expected = [(shape, np.dtype(dtype)) for shape, dtype in layouts]
        if found != expected:
            raise ValueError(
                f"a request {self.kind.name} holds {found}; the server expects {expected}"
            )
        self.num_rows = count
        self.replies = [np.empty(*layout) for layout in info.reply_layout(self.kind, count)]
        self.arrived = time.monotonic()
        self._done = threading.Event()
        self._reply: CallReply | Exception | None = None

    def finish(self, version: int) -> None:
        """Pass the reply to the waiting thread."""
        self._end_with(CallReply(version, self.replies))

    def reject(self, reason: str) -> None:
        """Make the waiting thread raise ValueError."""
        self._end_with(ValueError(reason))

    def abandon(self) -> None:
        """Make the waiting thread raise `ServerLost`."""
        self._end_with(ServerLost("the inference server has ended"))

    def wait(self, timeout_seconds: float) -> CallReply:
        """Block until the request is served, then return the reply or raise its error."""
        self._done.wait(timeout_seconds)
        reply = self._reply
        if reply is None:
            raise ServerLost(
                f"the inference server has not answered within {timeout_seconds:g} seconds"
            )
        if isinstance(reply, Exception):
            raise reply
        return reply

    def _end_with(self, reply: CallReply | Exception) -> None:
        if not self._done.is_set():
            self._reply = reply
            self._done.set()


@kernel
def take_edges(
    edges: IntArray,
    first_row: int,
    num_rows: int,
    num_nodes: int,
    num_actions: int,
    start: int,
    together: IntArray,
) -> bool:
    """Copy a client's edges `[4, n]` into the batch at `start`, offsetting rows by `first_row`.

    Returns whether all indices are in range. Compiled networks do no bounds checks, and an invalid
    row would address another client's tree.
    """
    is_valid = True
    for i in range(edges.shape[1]):
        row, parent, action, node = edges[0, i], edges[1, i], edges[2, i], edges[3, i]
        is_valid &= 0 <= row < num_rows and 0 <= parent < num_nodes
        is_valid &= 0 <= action < num_actions and 0 <= node < num_nodes
        together[0, start + i] = first_row + row
        together[1, start + i] = parent
        together[2, start + i] = action
        together[3, start + i] = node
    return is_valid


def are_nodes(indices: npt.NDArray[np.int32], num_rows: int, num_nodes: int) -> bool:
    """Return whether the row and node indices `[2 or 3, k]` are in range."""
    rows, nodes = indices[0], indices[1:]
    if rows.size == 0:
        return True
    is_row = rows.min() >= 0 and rows.max() < num_rows
    return bool(is_row and nodes.min() >= 0 and nodes.max() < num_nodes)
