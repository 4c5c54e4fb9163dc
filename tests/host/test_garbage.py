"""GC tuning applies to commands but not to imports, and loses no buffered output."""

import subprocess
import sys

PROGRAM = """
import atexit, gc, sys, weakref

atexit.register(lambda: print("frozen", gc.get_freeze_count() > 10_000))  # runs last
before = gc.get_threshold()
import muzero
from muzero.cli.command import reporting_errors
print("changed by import", gc.get_threshold() != before)
with reporting_errors():
    print("changed by command", gc.get_threshold() != before)

class Circle: ...
circle = Circle()
circle.itself, watched = circle, weakref.ref(circle)
del circle
kept = [[] for _ in range(50_000)]
print("collected", watched() is None)

log = open(sys.argv[1], "w")
log.write("never closed")
"""


def test_command_tunes_gc_but_import_does_not(tmp_path):
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, tmp_path / "log"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.splitlines() == [
        "changed by import False",
        "changed by command True",
        "collected True",
        "frozen True",
    ]
    assert (tmp_path / "log").read_text() == "never closed"
