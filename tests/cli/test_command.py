"""Ctrl-C ends every command with one line, also while it still loads its libraries."""

import contextlib
import signal
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from muzero.cli.command import reporting_errors
from muzero.host.interrupt import raise_if_interrupted
from muzero.runtime.base import Runtime

ROOT = Path(__file__).resolve().parents[2]
COMMANDS = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"][
    "scripts"
]

# Runs a command as its installed script does, and sends SIGINT at the first import of a library.
INTERRUPTED = """
import os, signal, sys

class CtrlC:
    def find_spec(name, path=None, target=None):
        if name == {library!r}:
            print("interrupted at", name, flush=True)
            try:
                os.kill(os.getpid(), signal.SIGINT)
            except KeyboardInterrupt as error:
                raise {raised}

signal.signal(signal.SIGINT, signal.default_int_handler)
sys.meta_path.insert(0, CtrlC)
from {module} import main
sys.argv = {arguments!r}
sys.exit(main())
"""


def interrupted(
    command: str, library: str, *arguments: str, raised: str = ""
) -> subprocess.CompletedProcess:
    module, _, function = COMMANDS[command].partition(":")
    assert function == "main"
    code = INTERRUPTED.format(
        raised=raised, module=module, library=library, arguments=[command, *arguments]
    )
    return subprocess.run(
        [sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, timeout=120
    )


@pytest.mark.parametrize("library", ["omegaconf", pytest.param("hydra", marks=pytest.mark.slow)])
@pytest.mark.parametrize("command", sorted(COMMANDS))
def test_ctrl_c_while_libraries_are_loaded(command: str, library: str) -> None:
    done = interrupted(command, library, "env=tictactoe")
    assert (done.returncode, done.stderr) == (130, "stopped\n")
    assert done.stdout.splitlines()[-1] == f"interrupted at {library}"


@pytest.mark.parametrize(
    ("command", "arguments"),
    [
        ("muzero-evaluate", ["atari", "runs=[a]"]),
        ("muzero-evaluate", ["run=builtin:connect_four"]),
        ("muzero-check-env", ["env=tictactoe"]),
    ],
)
def test_ctrl_c_while_a_command_runs(command: str, arguments: list[str]) -> None:
    done = interrupted(command, "numpy", *arguments)
    assert (done.returncode, done.stderr) == (130, "stopped\n")
    assert done.stdout.splitlines()[-1] == "interrupted at numpy"


@pytest.mark.medium
@pytest.mark.parametrize("command", ["muzero-train", "muzero-check-env"])
def test_ctrl_c_wrapped_in_another_exception_is_unwrapped(command: str, tmp_path: Path) -> None:
    """pybind11 wraps any exception that is raised while one of its modules initializes."""
    folder = [f"run_dir={tmp_path / 'run'}"] if command == "muzero-train" else []
    raised = "ImportError('initialization failed') from error"
    done = interrupted(command, "pyspiel", "env=tictactoe", *folder, raised=raised)
    assert (done.returncode, done.stderr) == (130, "stopped\n")
    assert "interrupted at pyspiel" in done.stdout


def test_swallowed_ctrl_c_ends_the_command_before_training(
    capsys: pytest.CaptureFixture[str],
) -> None:
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(SystemExit) as ended, reporting_errors():
            with contextlib.suppress(KeyboardInterrupt):
                signal.raise_signal(signal.SIGINT)
            Runtime.train(None)
        raise_if_interrupted()  # the interrupt is forgotten when the command ends
    finally:
        signal.signal(signal.SIGINT, before)
    assert (ended.value.code, capsys.readouterr().err) == (130, "stopped\n")
