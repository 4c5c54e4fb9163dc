"""A child process of a local run, which serves one method call at a time."""

import importlib
import os
import signal
import socket
import struct
import subprocess
import sys
import traceback
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import Any, NamedTuple, Self

from muzero.config.schema import Config
from muzero.envs.gym.registered import share_registration
from muzero.host.advice import advice_of, with_advice
from muzero.host.second_process import import_path
from muzero.host.user_code import passed_through_user_code
from muzero.runtime.assembly.devices import configure_torch

_JOIN_SECONDS = 10.0
START_SECONDS = 120.0
"""Time that a child may take to start, on a busy machine."""
_COMMAND = (  # signals first: the last import takes seconds
    "from muzero.host.second_process import leave_signals_to_parent as leave; leave(); "
    "from muzero.host.garbage import spare_collections; spare_collections(); "
    "from muzero.runtime.child import serve; serve({}, {!r}, {})"
)


class ChildDied(RuntimeError):
    """A child has exited unexpectedly, or was killed because it stopped responding."""

    def __init__(self, reason: str, advice: str | None = None) -> None:
        super().__init__(f"{reason}; {advice}" if advice else reason)
        self.reason = reason
        """What has happened, without the advice, which is of no use if the child is restarted."""


class ChildTraceback(Exception):
    """The traceback of an error in a child, attached as the cause of the parent's exception."""

    def __str__(self) -> str:
        return f"\n{self.args[0]}"


class Child:
    """A process that hosts one object, whose methods the parent calls.

    Its first response, sent without a request, signals that it is ready. It exits when its pipe
    closes, however the parent ends.

    Args:
        module: Name of a module whose function `service(config)` creates the object. The object's
            `close` method, if it has one, is called at the end.
        who: The role of the process in error messages, such as "self-play".
        advice: What the user can do if it dies, for the error message.
        niceness: Added to its niceness only once it is ready, because the parent waits for it to
            start.
        timeout_seconds: It is killed if a message to or from it stalls for this long. The time that
            it takes to compute a response does not count.
    """

    def __init__(
        self,
        module: str,
        config: Config,
        *,
        who: str,
        advice: str,
        niceness: int = 0,
        timeout_seconds: float = 30.0,
    ) -> None:
        self._who, self._advice, self._is_ready = who, advice, False
        parent_end, child_end = socket.socketpair()
        # A new interpreter, because multiprocessing would import the user's main module again.
        command = _COMMAND.format(child_end.fileno(), module, niceness)
        environment = os.environ | import_path()
        self._process = subprocess.Popen(
            [sys.executable, "-c", command],
            pass_fds=[child_end.fileno()],
            env=environment,
            # A separate group keeps the terminal's Ctrl-C away, and lets its own children, such as
            # environments, be killed with it.
            process_group=0,
        )
        child_end.close()
        self._pipe: Connection[Any, Any] = Connection(os.dup(parent_end.fileno()))
        try:
            with parent_end:
                _set_timeout(parent_end, START_SECONDS)  # it reads only after its imports
                share_registration(config.env)
                self.send("config", config)
                _set_timeout(parent_end, timeout_seconds)
        except BaseException:
            self.close()
            raise

    @property
    def pid(self) -> int:
        """The process id."""
        return self._process.pid

    def get_ready(self) -> None:
        """Waits until the child is ready. If it fails to start, raises as `receive` does."""
        if not self._is_ready:
            try:
                self.receive()
            except BaseException:
                self.close()
                raise

    def ask(self, name: str, *arguments: Any) -> Any:
        """Calls a method and returns its result. Raises as `receive` does."""
        self.send(name, *arguments)
        return self.receive()

    def send(self, name: str, *arguments: Any) -> None:
        """Sends a method call, whose result `receive` returns. Raises ChildDied."""
        try:
            self._pipe.send((name, arguments))
        except OSError as error:
            raise self._died(error) from error

    def has_answered(self) -> bool:
        """Whether `receive` would return, or raise, without waiting."""
        return self._pipe.closed or self._pipe.poll()

    def wait(self, seconds: float | None = None) -> bool:
        """Waits up to `seconds` for a response and returns whether there is one."""
        return self._pipe.closed or self._pipe.poll(seconds)

    def receive(self) -> Any:
        """Waits for the next response and returns it.

        Raises:
            ChildDied: The child has died.
            ValueError: The child found invalid input; the message is unchanged.
            RuntimeError: The child failed in another way.
        """
        try:
            self._pipe.poll(None)  # the timeout applies from the answer's first byte
            failure, result = self._pipe.recv()
        except (EOFError, OSError) as error:
            raise self._died(error) from error
        self._is_ready = True
        if failure is not None:
            raise failure.as_error(self._who)
        return result

    def close(self, *, at_once: bool = False) -> None:
        """Stops the child after its current call; immediately with `at_once` or during startup."""
        self._end(at_once=at_once or not self._is_ready)

    def _end(self, *, at_once: bool) -> None:
        self._pipe.close()
        if at_once:
            self._kill()
        try:
            self._process.wait(_JOIN_SECONDS)
        except subprocess.TimeoutExpired:
            self._kill()
            self._process.wait()

    def _kill(self) -> None:
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)

    def _died(self, error: Exception) -> ChildDied:
        if isinstance(error, BlockingIOError):  # the socket's timeout
            self._end(at_once=True)
            return ChildDied(
                f"{self._who}'s process stopped responding and was killed", self._advice
            )
        self._end(at_once=False)
        code = self._process.returncode
        return ChildDied(f"{self._who}'s process died (exit code {code})", self._advice)


def _set_timeout(connection: socket.socket, seconds: float) -> None:
    """Makes a stalled read or write raise BlockingIOError within `seconds`.

    `settimeout` would make the descriptor non-blocking, which `Connection` does not support.
    """
    # A write that stalls first returns what it has sent; only the next one fails.
    whole, fraction = divmod(seconds / 2, 1)
    interval = struct.pack("ll", int(whole), max(1, int(fraction * 1e6)))
    for option in (socket.SO_SNDTIMEO, socket.SO_RCVTIMEO):
        connection.setsockopt(socket.SOL_SOCKET, option, interval)


class Failure(NamedTuple):
    """An error in the form that is sent to the parent."""

    is_user_error: bool
    text: str
    traceback: str
    advice: str | None

    @classmethod
    def of(cls, error: Exception) -> Self:
        """Captures the error that is being handled."""
        # A wrong setting needs no traceback; a decoding error or a fault in custom code does.
        is_user_error = type(error) is ValueError and not passed_through_user_code(error)
        text = str(error) if is_user_error else f"{type(error).__name__}: {error}"
        return cls(is_user_error, text, traceback.format_exc(), advice_of(error))

    def as_error(self, who: str) -> Exception:
        """Returns the exception to raise in the parent."""
        error: Exception = RuntimeError(f"{who}'s process failed: {self.text}")
        if self.is_user_error:
            error = ValueError(self.text)
        error.__cause__ = ChildTraceback(self.traceback)
        return with_advice(error, self.advice)


def serve(file_descriptor: int, module: str, niceness: int) -> None:
    """Main function of the child: serves calls until the pipe is closed."""
    pipe: Connection[Any, Any] = Connection(file_descriptor)
    try:
        _, (config,) = pipe.recv()
        configure_torch(config.runtime.learner_threads)
        service = importlib.import_module(module).service(config)
    except EOFError:
        return
    except Exception as error:
        with suppress(OSError):  # the parent has ended
            pipe.send((Failure.of(error), None))
        return
    os.nice(niceness)
    answer: tuple[Failure | None, Any] = (None, None)
    with suppress(EOFError, OSError):  # the parent has closed the pipe
        while True:
            pipe.send(answer)
            name, arguments = pipe.recv()
            try:
                answer = (None, getattr(service, name)(*arguments))
            except Exception as error:
                answer = (Failure.of(error), None)
    if hasattr(service, "close"):
        service.close()
