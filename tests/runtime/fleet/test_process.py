"""The process of a fleet role."""

import signal
import subprocess
import sys

import pytest

HANGS_AT_EXIT = """
import atexit, time
from muzero.config.schema import Config
from muzero.runtime.fleet import process

atexit.register(time.sleep, 600)
process.EXIT_SECONDS = 1
process.prepare_process(Config())
"""


@pytest.mark.slow
def test_process_that_hangs_at_exit_is_terminated():
    done = subprocess.run([sys.executable, "-c", HANGS_AT_EXIT], timeout=60, check=False)
    assert done.returncode == -signal.SIGALRM
