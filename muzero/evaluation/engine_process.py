"""Runs another program's engine as a child process that never outlives this one."""

import os
import selectors
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import NoReturn

from muzero.evaluation.gtp.protocol import clean
from muzero.host.engine_command import EngineError

# Leads the engine's process group, and kills the group when its input closes. That also happens if
# this process is killed, when a busy engine would not notice the end of its own input.
_WATCHDOG = "import os, signal; os.read(0, 1); os.killpg(0, signal.SIGKILL)"
_CHUNK_BYTES = 1 << 16
_ERROR_TAIL_BYTES = 600
_EXIT_SECONDS = 1.0


class ChildEngine:
    """A running engine. Every failure stops it and raises an EngineError that names it.

    Args:
        name: The opponent's name, for messages.
        command: The program and its arguments. No shell is used.
        timeout: Seconds to wait for each response.
        environment: The engine's environment variables; None passes on those of this process.
        resources: Taken over, and released after the engine has stopped.
    """

    timeout_advice = "raise"
    """The words before the name of the timeout setting in the error for a late response."""

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        timeout: float,
        *,
        environment: Mapping[str, str] | None = None,
        resources: ExitStack | None = None,
    ) -> None:
        self._name, self._timeout = name, timeout
        with ExitStack() as held:
            if resources is not None:
                held.push(resources.pop_all())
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
                        env=environment,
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

    def exchange(self, text: str, label: str | None = None) -> Iterator[str]:
        """Sends lines of text, and returns an iterator over the engine's output as it arrives.

        The iterator never ends, but fails at the timeout or if the engine exits.

        Args:
            label: Stands for `text` in messages.
        """
        try:
            os.write(self._input, f"{text}\n".encode())
        except BrokenPipeError:
            pass  # reading reports the exit, or whatever the engine printed before it
        except BlockingIOError:
            self.fail("does not read its input")
        return self._read(label or text)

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

    def _read(self, command: str) -> Iterator[str]:
        deadline = time.monotonic() + self._timeout  # from the first read
        while (remaining := deadline - time.monotonic()) > 0:
            if self._selector.select(min(remaining, 60.0)):  # `select` rejects huge timeouts
                chunk = os.read(self._output, _CHUNK_BYTES)
                if not chunk:
                    self.fail(f"{self._exit_description()} before it answered {command!r}")
                yield chunk.decode(errors="replace")
        self.fail(
            f"did not answer {command!r} within {self._timeout:g} seconds; {self.timeout_advice} "
            "evaluation.engine_timeout_seconds"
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
