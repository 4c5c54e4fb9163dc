"""Runs commands in the test's process, because a new process takes seconds to import.

Tests of signals, kills and import order need real processes.
"""

import contextlib
import importlib
import io
import json
import logging
import os
import re
import signal
import sys
import tomllib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

PROJECT = Path(__file__).resolve().parents[1] / "pyproject.toml"
COMMANDS = tomllib.loads(PROJECT.read_text(encoding="utf-8"))["project"]["scripts"]
TIMED_LINE = re.compile(r"^.+( \([\d,]+ random moves so far\)|\d:\d\d:\d\d so far)\n", re.MULTILINE)


def without_timed_lines(text: str) -> str:
    """Removes progress lines that appear after some seconds, and thus only on a slow machine."""
    return TIMED_LINE.sub("", text)


@dataclass(frozen=True, slots=True)
class Printed:
    """A command's standard output and standard error."""

    out: str
    err: str

    @property
    def all(self) -> str:
        """Both streams."""
        return self.out + self.err

    @property
    def result(self) -> Any:
        """The last line of output, which many commands print as JSON."""
        return json.loads(self.out.splitlines()[-1])


def type_command(
    program: str, *arguments: str, folder: Path, keys: str = "", status: int = 0
) -> Printed:
    """Runs a command such as `muzero-train` in `folder`, with `keys` as its standard input."""
    module, _, function = COMMANDS[program].partition(":")

    def main() -> None:
        getattr(importlib.import_module(module), function)()

    return run_as_command(main, program, *arguments, folder=folder, keys=keys, status=status)


def run_as_command(
    main: Callable[[], object],
    program: str,
    *arguments: str,
    folder: Path,
    keys: str = "",
    status: int = 0,
) -> Printed:
    """Calls `main` as a command would and checks its exit status. Unexpected errors are raised."""
    out, err, left = io.StringIO(), io.StringIO(), 0
    with (
        _kept_state(),
        contextlib.chdir(folder),
        contextlib.redirect_stdout(out),
        contextlib.redirect_stderr(err),
        _absl_follows(),
    ):
        sys.argv, sys.stdin = [program, *arguments], io.StringIO(keys)
        try:
            main()
        except SystemExit as leaving:
            left = leaving.code if isinstance(leaving.code, int) else int(leaving.code is not None)
    printed = Printed(out.getvalue(), without_timed_lines(err.getvalue()))
    assert left == status, printed.all
    assert "Traceback" not in printed.all, printed.all
    return printed


@contextlib.contextmanager
def _absl_follows() -> Iterator[None]:
    """Points absl's log at the current stderr.

    Hydra closes all log handlers, and absl's would then close any other stream, such as pytest's.
    """
    if "absl.logging" not in sys.modules:
        yield
        return
    handler = sys.modules["absl.logging"].get_absl_handler().python_handler
    before = handler.stream
    handler.setStream(sys.stderr)
    try:
        yield
    finally:
        handler.setStream(before)


@contextlib.contextmanager
def _kept_state() -> Iterator[None]:
    """Restores the arguments, paths, environment, signal handlers, logging and Hydra's state."""
    argv, stdin, path, environment = sys.argv, sys.stdin, list(sys.path), dict(os.environ)
    numbers = (signal.SIGINT, signal.SIGTERM)
    handlers = {number: signal.getsignal(number) for number in numbers}
    root = logging.getLogger()
    level, log_handlers = root.level, list(root.handlers)
    try:
        yield
    finally:
        sys.argv, sys.stdin, sys.path[:] = argv, stdin, path
        os.environ.clear()
        os.environ.update(environment)
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for added in set(root.handlers) - set(log_handlers):
            added.close()
        root.handlers[:] = log_handlers
        root.setLevel(level)
        if "hydra" in sys.modules:
            from hydra.core.global_hydra import GlobalHydra

            GlobalHydra.instance().clear()
        if "torch" in sys.modules:
            sys.modules["torch"].set_flush_denormal(False)
