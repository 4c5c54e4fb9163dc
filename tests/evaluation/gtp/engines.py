"""Scripted and installed engines for the GTP tests."""

import shlex
import sys
import time
from pathlib import Path

import psutil
import pytest

from muzero.host.engine_command import find_command

GNUGO = "gtp:gnugo --mode gtp"
RHINO = "gtp:gtp-rhino --level=1"


def needs(name: str) -> pytest.MarkDecorator:
    try:
        find_command(name)
    except ValueError as error:
        return pytest.mark.skip(reason=str(error))
    return pytest.mark.skipif(False, reason="installed")


def scripted(log: Path, *script: str) -> str:
    engine = Path(__file__).with_name("scripted_engine.py")
    return "gtp:" + shlex.join([sys.executable, "-I", "-S", str(engine), str(log), *script])


def commands(log: Path) -> list[str]:
    return [line for line in log.read_text().splitlines() if not line.startswith("pid ")]


def wait_until(condition, seconds: float = 30.0) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def assert_stopped(log: Path) -> None:
    def has_stopped(pid: int) -> bool:
        try:
            return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    pids = [int(line[4:]) for line in log.read_text().splitlines() if line.startswith("pid ")]
    assert pids
    wait_until(lambda: all(map(has_stopped, pids)))
