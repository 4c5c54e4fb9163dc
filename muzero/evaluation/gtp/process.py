"""Runs a GTP engine as a child process that never outlives this one."""

import os
import selectors
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from typing import NoReturn

from muzero.evaluation.gtp.protocol import Response, clean, split_response
from muzero.host.engine_command import EngineError, find_command

# Leads the engine's process group, and kills the group when its input closes. That also happens if
# this process is killed, when a busy engine would not notice the end of its own input.
_WATCHDOG = "import os, signal; os.read(0, 1); os.killpg(0, signal.SIGKILL)"
_MAX_RESPONSE = 1 << 16
_ERROR_TAIL_BYTES = 600
_EXIT_SECONDS = 1.0


class EngineProcess:
    """A running engine. Every failure stops it and raises an EngineError that names it.

    Args:
        name: `gtp:<command line>`.
        timeout: Seconds to wait for each response.
    """

    def __init__(self, name: str, timeout: float) -> None:
        self._name, self._timeout = name, timeout
        self._received = ""
        command = find_command(name)
        with ExitStack() as held:
            self._errors = held.enter_context(tempfile.TemporaryFile())
            watchdog = held.enter_context(
                subprocess.Popen(
                    [sys.executable, "-I", "-S", "-c", _WATCHDOG],
                    stdin=subprocess.PIPE,
                    process_group=0,
                )
            )
            try:
                self._process = held.enter_context(
                    subprocess.Popen(
                        command,
                        stdin=subprocess.PIPE,
                        stdout=subprocess.PIPE,
                        stderr=self._errors,
                        bufsize=0,
                        process_group=watchdog.pid,
                    )
                )
            except OSError as error:
                raise ValueError(
                    f"the engine {name!r} cannot be started: {error.strerror}"
                ) from error
            held.callback(self._kill, watchdog.pid)
            assert self._process.stdin is not None and self._process.stdout is not None
            self._input, self._output = self._process.stdin.fileno(), self._process.stdout.fileno()
            os.set_blocking(self._input, False)
            self._selector = held.enter_context(selectors.DefaultSelector())
            self._selector.register(self._output, selectors.EVENT_READ)
            self._held: ExitStack | None = held.pop_all()

    def send(self, command: str) -> Response:
        """Sends a command and returns the response, which may be a failure."""
        try:
            os.write(self._input, f"{command}\n".encode())
        except BrokenPipeError:
            pass  # reading reports the exit, or whatever the engine printed before it
        except BlockingIOError:
            self.fail("does not read its input")
        deadline = time.monotonic() + self._timeout
        while (parsed := self._parse(command)) is None:
            remaining = deadline - time.monotonic()
            if remaining <= 0:
                self.fail(
                    f"did not answer {command!r} within {self._timeout:g} seconds; check that the "
                    "command starts it in GTP mode, or raise evaluation.engine_timeout_seconds"
                )
            if self._selector.select(min(remaining, 60.0)):  # `select` rejects huge timeouts
                chunk = os.read(self._output, _MAX_RESPONSE)
                if not chunk:
                    self.fail(f"{self._exit_description()} before it answered {command!r}")
                self._received += chunk.decode(errors="replace")
        response, self._received = parsed
        return response

    def require(self, command: str) -> str:
        """Sends a command that must succeed, and returns the response's text."""
        response = self.send(command)
        if not response.success:
            self.fail(
                f"rejected {command!r} ({response.text}); check that it supports this game, board "
                "size and rules"
            )
        return response.text

    def fail(self, problem: str) -> NoReturn:
        """Stops the engine and raises an EngineError that includes the end of its error output."""
        size = os.fstat(self._errors.fileno()).st_size
        tail = os.pread(self._errors.fileno(), _ERROR_TAIL_BYTES, max(size - _ERROR_TAIL_BYTES, 0))
        self.close(at_once=True)
        printed = clean(tail.decode(errors="replace")).strip()
        output = f"\nIts error output ended with:\n{printed}" if printed else ""
        raise EngineError(f"the engine {self._name!r} {problem}{output}")

    def close(self, *, at_once: bool = False) -> None:
        """Asks the engine to quit, then kills it and its child processes. Safe to call again."""
        held, self._held = self._held, None
        if held is None:
            return
        with held:
            if not at_once:
                with suppress(OSError, subprocess.TimeoutExpired):
                    os.write(self._input, b"quit\n")
                    self._process.wait(_EXIT_SECONDS)

    def _parse(self, command: str) -> tuple[Response, str] | None:
        try:
            parsed = split_response(self._received)
        except ValueError as error:
            problem = str(error)
        else:
            if parsed is not None or len(self._received) <= _MAX_RESPONSE:
                return parsed
            problem = "its response does not end"
        self.fail(
            f"did not answer {command!r} in GTP: {problem}; check that the command starts it in "
            "GTP mode (GNU Go needs --mode gtp)"
        )

    def _exit_description(self) -> str:
        try:
            status = self._process.wait(_EXIT_SECONDS)
        except subprocess.TimeoutExpired:
            return "closed its output"
        return f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"

    def _kill(self, group: int) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(group, signal.SIGKILL)
        self._process.kill()  # it may have left the group
