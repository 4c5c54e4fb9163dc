"""Shared-memory channel between two processes: message passing and disconnect detection."""

import contextlib
import gc
import itertools
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from muzero.inference.central import ring
from muzero.inference.central.ring import ClientRing, Listener, ServerLost, Ticket

SIZE = 1000
LONG = 60.0
"""Timeout in seconds after which a wait counts as a failure."""

# Child processes load only this file, because importing the package would import torch.
CHILD = f"""
import importlib.util, itertools, json, sys
spec = importlib.util.spec_from_file_location("ring", {str(Path(ring.__file__))!r})
ring = importlib.util.module_from_spec(spec)
sys.modules["ring"] = ring
spec.loader.exec_module(ring)
"""
SERVER = (
    CHILD
    + """
numbers = itertools.count()
listener = ring.Listener(request_bytes=1000, reply_bytes=1000, take_place=lambda: next(numbers))
ticket = listener.ticket
print(json.dumps([ticket.address, ticket.token.hex()]), flush=True)
while True:
    for end in listener.poll(60.0).asked:
        if end.slots.request_header[0] == 1:
            print("asked", flush=True)
            continue  # never answers
        end.slots.reply[:] = end.slots.request
        end.ring()
"""
)
CLIENT = (
    CHILD
    + """
address, token = json.loads(sys.argv[1])
ticket = ring.Ticket(address, bytes.fromhex(token), 1000, 1000)
client = ring.ClientRing(ticket, timeout_seconds=60.0)
client.call()
print("answered", flush=True)
client.call()
"""
)


@contextlib.contextmanager
def child(code: str, *arguments: str) -> Iterator[subprocess.Popen]:
    process = subprocess.Popen(
        [sys.executable, "-c", code, *arguments], stdout=subprocess.PIPE, text=True
    )
    try:
        yield process
    finally:
        process.kill()
        process.wait()
        process.stdout.close()


class Echo:
    """Server thread that replies to every request unless header field 0 is negative."""

    def __init__(self) -> None:
        self.asked = threading.Semaphore(0)
        numbers = itertools.count()
        self.listener = Listener(
            request_bytes=SIZE, reply_bytes=SIZE, take_place=lambda: next(numbers)
        )
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def _run(self) -> None:
        while not self._stop.is_set():
            for end in self.listener.poll(LONG).asked:
                if end.slots.request_header[0] >= 0:
                    end.ring()
                self.asked.release()
        self.listener.close()

    def stop(self) -> None:
        self._stop.set()
        self.listener.wake()
        self._thread.join(LONG)
        assert not self._thread.is_alive()

    def __enter__(self) -> "Echo":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def test_two_threads_wait_concurrently():
    with Echo() as echo:
        silent, lively = (ClientRing(echo.listener.ticket, timeout_seconds=LONG) for _ in range(2))
        failures: list[BaseException] = []

        def wait() -> None:
            silent.slots.request_header[0] = -1
            try:
                silent.call()
            except ServerLost as failure:
                failures.append(failure)

        thread = threading.Thread(target=wait)
        thread.start()
        assert echo.asked.acquire(timeout=LONG)
        for _ in range(50):
            lively.call()
        assert thread.is_alive() and not failures
        echo.stop()
        thread.join(LONG)
        assert len(failures) == 1 and "has ended" in str(failures[0])
        lively.close()


def test_timeout_raises_server_lost():
    with Echo() as echo:
        client = ClientRing(echo.listener.ticket, timeout_seconds=0.05)
        client.slots.request_header[0] = -1
        with pytest.raises(ServerLost, match=r"not answered within 0\.05 seconds"):
            client.call()
        # A late reply to the first request must not be returned for the second.
        with pytest.raises(ServerLost, match="has ended"):
            client.call()


def test_interrupted_call_closes_the_channel():
    class Interrupt(Exception):
        pass

    def interrupt(*_: object) -> None:
        raise Interrupt

    with Echo() as echo:
        client = ClientRing(echo.listener.ticket, timeout_seconds=LONG)
        client.slots.request_header[0] = -1
        before = signal.signal(signal.SIGALRM, interrupt)
        try:
            signal.setitimer(signal.ITIMER_REAL, 0.05)
            with pytest.raises(Interrupt):
                client.call()
        finally:
            signal.signal(signal.SIGALRM, before)
        with pytest.raises(ServerLost):
            client.call()


def test_invalid_token_is_rejected():
    with Echo() as echo:
        ticket = echo.listener.ticket
        for token in (bytes(16), b"short"):
            with pytest.raises(ServerLost):
                ClientRing(Ticket(ticket.address, token, SIZE, SIZE), timeout_seconds=LONG)
        ClientRing(ticket, timeout_seconds=LONG).close()
    with pytest.raises(ServerLost, match="cannot connect to the inference server"):
        ClientRing(ticket, timeout_seconds=LONG)
    with pytest.raises(ValueError, match="timeout_seconds is 0"):
        ClientRing(ticket, timeout_seconds=0.0)


def test_killed_server_is_detected_and_leaks_nothing():
    with child(SERVER) as server:
        address, token = json.loads(server.stdout.readline())
        ticket = Ticket(address, bytes.fromhex(token), SIZE, SIZE)
        client = ClientRing(ticket, timeout_seconds=LONG)
        client.slots.request[:] = 7
        client.call()
        assert (client.slots.reply == 7).all()
        assert leftovers(ticket)  # confirms that a leak would be detected
        client.slots.request_header[0] = 1
        killer = threading.Thread(target=lambda: (server.stdout.readline(), server.kill()))
        killer.start()
        with pytest.raises(ServerLost, match="the inference server has ended"):
            client.call()
        killer.join(LONG)
        assert (client.slots.reply == 7).all()  # the memory stays mapped while it is referenced
        del client
    assert leftovers(ticket) == []
    with pytest.raises(ServerLost):
        ClientRing(ticket, timeout_seconds=LONG)


def test_client_killed_during_a_request_is_detected_and_leaks_nothing():
    numbers = itertools.count()
    listener = Listener(request_bytes=SIZE, reply_bytes=SIZE, take_place=lambda: next(numbers))
    ticket = listener.ticket
    with child(CLIENT, json.dumps([ticket.address, ticket.token.hex()])) as client:
        (end,) = wait_for(listener, "asked")
        end.ring()
        assert client.stdout.readline() == "answered\n"
        (end,) = wait_for(listener, "asked")
        client.kill()
        client.wait()
        end.ring()  # the client is gone
        assert wait_for(listener, "left") == [0]
    listener.close()
    del end
    assert leftovers(ticket) == []


def wait_for(listener: Listener, name: str) -> list:
    for _ in range(100):
        if found := getattr(listener.poll(LONG), name):
            return found
    raise AssertionError(f"no poll reported a client in {name!r}")


def leftovers(ticket: Ticket) -> list[str]:
    """Return this channel's files and sockets, and this process's descriptors of its memory."""
    name = ticket.address.strip("\0")
    folders = [Path("/dev/shm"), Path(tempfile.gettempdir())]
    found = [str(path) for folder in folders for path in folder.glob(f"*{Path(name).name}*")]
    sockets = Path("/proc/net/unix")
    gc.collect()  # tracebacks from earlier tests keep shared memory alive
    if sockets.exists():
        found += [line for line in sockets.read_text().splitlines() if name in line]
        for link in Path("/proc/self/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                target = os.readlink(link)
                found += [target] if "muzero-ring" in target else []
    return found
