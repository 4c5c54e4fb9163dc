"""Marked processes end with the process that started them, and no others do."""

import subprocess
import sys
from contextlib import suppress

import psutil
import pytest

from tests.runtime.runs import until

PARENT = """
import os, subprocess, sys
from muzero.host.reaper import Reaper
reaper = Reaper()
for variables in (reaper.variables, {}):
    # The shell ends at once, so its child is an orphan in another session.
    command = "sleep 60 >/dev/null & echo $!"
    subprocess.run(command, shell=True, env=os.environ | variables, start_new_session=True)
input()
reaper.close()
"""


def is_alive(process: psutil.Process) -> bool:
    with suppress(psutil.NoSuchProcess):
        return process.status() != psutil.STATUS_ZOMBIE
    return False


@pytest.mark.parametrize("is_killed", [True, False])
def test_marked_orphans_are_killed(is_killed):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", PARENT], **pipes) as parent:
        marked, other = (psutil.Process(int(parent.stdout.readline())) for _ in range(2))
        try:
            assert is_alive(marked)
            if is_killed:
                parent.kill()
            parent.communicate(b"\n")
            until(lambda: not is_alive(marked))
            assert is_alive(other)
        finally:
            other.kill()
