"""Same-host channel between a client and the server: shared memory plus a socket for signals.

A client has at most one request in flight, so a channel has one request buffer and one reply
buffer. The waiting side blocks on the socket with the GIL released. If the other process dies for
any reason, the socket closes and the wait ends.

The memory is anonymous. The server creates it and passes the file descriptor over the socket, so no
kind of exit leaks it. Outside Linux, sockets need a path, and a killed server leaves an empty
socket file in the temporary directory.
"""

import hmac
import mmap
import os
import secrets
import select
import socket
import struct
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

ALIGNMENT = 64
NUM_FIELDS = 8
"""Number of int64 fields in a header. Callers define their meaning."""

Bytes = npt.NDArray[np.uint8]
_SIGNAL = b"\0"
_TOKEN_BYTES = 16
_HANDSHAKE = struct.Struct("<q")  # the client's index, or _FULL
_FULL = -1
_FD_SETSIZE = 1024


class ServerLost(ConnectionError):
    """The inference server stopped or timed out.

    Its latents are lost, so searches in progress must restart.
    """


@dataclass(frozen=True, slots=True)
class Ticket:
    """Connection details for clients on this host. Any number of clients may share a ticket."""

    address: str
    token: bytes
    """Secret that authenticates the client, since any local user can connect to the address."""
    request_bytes: int
    reply_bytes: int


SPIN_SECONDS = 1e-4
"""How long either side busy-polls before blocking: about one small forward pass."""


class Slots:
    """Views of a channel's memory: two headers, the request buffer and the reply buffer."""

    def __init__(self, descriptor: int, request_bytes: int, reply_bytes: int) -> None:
        header = NUM_FIELDS * 8
        start = 2 * header
        middle = start + align(request_bytes)
        memory = np.frombuffer(mmap.mmap(descriptor, middle + align(reply_bytes)), np.uint8)
        self.request_header: npt.NDArray[np.int64] = memory[:header].view(np.int64)
        self.reply_header: npt.NDArray[np.int64] = memory[header:start].view(np.int64)
        self.request: Bytes = memory[start : start + request_bytes]
        self.reply: Bytes = memory[middle : middle + reply_bytes]


def align(size: int) -> int:
    """Round `size` up to a whole number of cache lines."""
    return -(-size // ALIGNMENT) * ALIGNMENT


class ClientRing:
    """Client end of a channel.

    Fill `slots.request` and its header, invoke `call`, then read `slots.reply` and its header. An
    instance is not thread-safe, but a process may have several.

    Args:
        timeout_seconds: Timeout for each wait on the server.

    Raises:
        ServerLost: If no server accepts the connection in time.
        ValueError: If the server already has `max_clients` clients.
    """

    def __init__(self, ticket: Ticket, *, timeout_seconds: float = 10.0) -> None:
        if not timeout_seconds > 0.0:
            raise ValueError(f"timeout_seconds is {timeout_seconds}; it must be above 0")
        self._timeout = timeout_seconds
        self._socket = socket.socket(socket.AF_UNIX)
        try:
            self._socket.settimeout(timeout_seconds)
            self._socket.connect(ticket.address)
            self._socket.sendall(ticket.token)
            message, descriptors, *_ = socket.recv_fds(self._socket, _HANDSHAKE.size, 1)
        except OSError as failure:
            self._socket.close()
            raise ServerLost(
                f"cannot connect to the inference server ({failure}): it has ended, or runs on "
                "another host or in another container"
            ) from failure
        if len(message) < _HANDSHAKE.size or not descriptors:
            self._socket.close()
            if len(message) == _HANDSHAKE.size:
                raise ValueError(
                    "the inference server has no room for another client; raise its max_clients"
                )
            raise ServerLost("the inference server closed the connection during the handshake")
        (self.client,) = _HANDSHAKE.unpack(message)
        try:
            self.slots = Slots(descriptors[0], ticket.request_bytes, ticket.reply_bytes)
        finally:
            os.close(descriptors[0])
        # Let the OS enforce the timeout: Python's own would cost a second system call per wait.
        seconds = int(timeout_seconds)
        microseconds = max(1, int((timeout_seconds - seconds) * 1e6))
        self._socket.settimeout(None)
        self._socket.setsockopt(
            socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("@ll", seconds, microseconds)
        )

    def call(self) -> None:
        """Signal the server and wait for the reply. Any exception closes the channel.

        Raises:
            ServerLost: If the server is gone or times out.
        """
        try:
            self._socket.send(_SIGNAL)
            if self._spin_for_reply() or self._socket.recv(1):
                return
        except BlockingIOError as failure:
            self.close()
            raise ServerLost(
                f"the inference server has not answered within {self._timeout:g} seconds"
            ) from failure
        except OSError as failure:
            self.close()
            raise ServerLost(f"the inference server has ended ({failure})") from failure
        except BaseException:
            self.close()  # a late reply must not be mistaken for the next request's
            raise
        self.close()
        raise ServerLost("the inference server has ended")

    def _spin_for_reply(self) -> bool:
        """Busy-poll briefly for the reply: waking an idle core takes longer than most replies."""
        deadline = time.perf_counter() + SPIN_SECONDS
        while time.perf_counter() < deadline:
            os.sched_yield()  # yield the core, in particular to the server
            try:
                return bool(self._socket.recv(1, socket.MSG_DONTWAIT))
            except BlockingIOError:
                continue
        return False

    def close(self) -> None:
        """Disconnect, which frees the client's index on the server.

        The memory is released with the last array that refers to it.
        """
        self._socket.close()


class ServerEnd:
    """Server end of one client's channel."""

    def __init__(self, client: int, connection: socket.socket, slots: Slots) -> None:
        self.client, self.slots = client, slots
        self._connection = connection

    def ring(self) -> None:
        """Signal that the reply is ready. `Listener.poll` reports disconnected clients."""
        try:
            self._connection.send(_SIGNAL)
        except OSError:
            return


class Polled(NamedTuple):
    """Events since the last poll."""

    asked: list[ServerEnd]
    """Clients that sent a request."""
    left: list[int]
    """Indices of the clients that disconnected. These can be reused."""


class Listener:
    """Server side of all channels. Only `wake` may be called from another thread.

    Args:
        take_place: Returns an index for a new client, or None if the server is full.
    """

    def __init__(
        self, *, request_bytes: int, reply_bytes: int, take_place: Callable[[], int | None]
    ) -> None:
        name = f"muzero-{secrets.token_hex(8)}"
        self._path: Path | None = None
        if sys.platform == "linux":
            address = "\0" + name  # abstract socket, with no file
        else:
            self._path = Path(tempfile.gettempdir()) / name
            address = str(self._path)
        token = secrets.token_bytes(_TOKEN_BYTES)
        self.ticket = Ticket(address, token, request_bytes, reply_bytes)
        self._take_place = take_place
        self._listening = socket.socket(socket.AF_UNIX)
        self._listening.bind(address)
        self._listening.listen(128)
        self._wake_reader, self._wake_writer = socket.socketpair()
        self._connections: dict[int, socket.socket] = {}  # keyed by file descriptor, like `_ends`
        self._ends: dict[int, ServerEnd] = {}
        self._poll = select.poll()
        for each in (self._listening, self._wake_reader, self._wake_writer):
            each.setblocking(False)
        for each in (self._listening, self._wake_reader):
            self._poll.register(each.fileno(), select.POLLIN)

    def poll(self, timeout_seconds: float) -> Polled:
        """Wait up to the timeout for events, and handle connections and disconnections."""
        asked: list[ServerEnd] = []
        left: list[int] = []
        for descriptor, _ in self._wait(timeout_seconds):
            connection = self._connections.get(descriptor)
            if connection is None:
                self._accept_or_wake(descriptor)
                continue
            end = self._ends.get(descriptor)
            try:
                message = connection.recv(_TOKEN_BYTES)
            except BlockingIOError:
                continue
            except OSError:
                message = b""
            if end is None:
                self._authenticate(descriptor, message)
            elif message == _SIGNAL:
                asked.append(end)
            else:  # disconnected, or sent more than one request at a time
                self._drop(descriptor)
                left.append(end.client)
        return Polled(asked, left)

    def wake(self) -> None:
        """Interrupt a blocked `poll`. Thread-safe."""
        try:
            self._wake_writer.send(_SIGNAL)
        except OSError:
            return  # earlier wake-ups fill the buffer, or it is closed

    def close(self) -> None:
        """Disconnect all clients."""
        for descriptor in list(self._connections):
            self._drop(descriptor)
        for each in (self._listening, self._wake_reader, self._wake_writer):
            each.close()
        if self._path is not None:
            self._path.unlink(missing_ok=True)

    def _wait(self, seconds: float) -> list[tuple[int, int]]:
        if self._ends:  # busy-poll first, as in `ClientRing._spin_for_reply`
            deadline = time.perf_counter() + min(SPIN_SECONDS, seconds)
            while time.perf_counter() < deadline:
                if events := self._poll.poll(0):
                    return events
                os.sched_yield()
        if 0.0 < seconds < 0.005:
            # poll() has millisecond resolution, and a forward pass may be shorter than that.
            descriptors = [self._listening.fileno(), self._wake_reader.fileno(), *self._connections]
            if max(descriptors) < _FD_SETSIZE:
                ready, _, _ = select.select(descriptors, [], [], seconds)
                return [(descriptor, select.POLLIN) for descriptor in ready]
        return self._poll.poll(seconds * 1000.0)

    def _accept_or_wake(self, descriptor: int) -> None:
        if descriptor == self._wake_reader.fileno():
            self._wake_reader.recv(4096)
            return
        try:
            connection, _ = self._listening.accept()
        except OSError:
            return  # the client has already disconnected
        connection.setblocking(False)
        self._connections[connection.fileno()] = connection
        self._poll.register(connection.fileno(), select.POLLIN)

    def _authenticate(self, descriptor: int, token: bytes) -> None:
        """Check a new client's token, then send it an index and its shared memory."""
        if not hmac.compare_digest(token, self.ticket.token):
            self._drop(descriptor)
            return
        connection = self._connections[descriptor]
        client = self._take_place()
        if client is None:
            _send_quietly(connection, _HANDSHAKE.pack(_FULL), [])
            self._drop(descriptor)
            return
        sizes = (self.ticket.request_bytes, self.ticket.reply_bytes)
        memory = _make_memory(2 * NUM_FIELDS * 8 + align(sizes[0]) + align(sizes[1]))
        try:
            self._ends[descriptor] = ServerEnd(client, connection, Slots(memory, *sizes))
            # If the client has disconnected in the meantime, the next poll reports it.
            _send_quietly(connection, _HANDSHAKE.pack(client), [memory])
        finally:
            os.close(memory)

    def _drop(self, descriptor: int) -> None:
        self._poll.unregister(descriptor)
        self._connections.pop(descriptor).close()
        self._ends.pop(descriptor, None)


def _send_quietly(connection: socket.socket, message: bytes, descriptors: list[int]) -> None:
    try:
        if descriptors:
            socket.send_fds(connection, [message], descriptors)
        else:
            connection.send(message)
    except OSError:
        return


def _make_memory(size: int) -> int:
    """Return a file descriptor for `size` bytes of anonymous memory."""
    if hasattr(os, "memfd_create"):
        descriptor = os.memfd_create("muzero-ring")
        try:
            os.posix_fallocate(descriptor, 0, size)  # fail now, not with a bus error later
        except BaseException:
            os.close(descriptor)
            raise
        return descriptor
    with tempfile.TemporaryFile() as file:
        file.truncate(size)
        return os.dup(file.fileno())
