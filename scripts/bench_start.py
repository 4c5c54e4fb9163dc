"""Measures `--help` and `debug=smoke` in CPU seconds, with child processes, and elapsed seconds.

The first smoke run has an empty kernel cache. `--checkouts` compares several checkouts.
"""

import argparse
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path


def seconds(checkout: Path, folder: str, *arguments: str) -> str:
    """Runs `muzero-train` in `folder`, which also holds its kernel cache."""
    environment = os.environ | {"PYTHONPATH": str(checkout), "NUMBA_CACHE_DIR": folder}
    command = [sys.executable, "-m", "muzero.train", *arguments]
    before, start = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    subprocess.run(command, cwd=folder, env=environment, check=True, stdout=subprocess.DEVNULL)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return f"{cpu:5.1f} ({time.monotonic() - start:4.1f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--checkouts", nargs="+", type=Path, default=[Path(__file__).parents[1]])
    parser.add_argument("settings", nargs="*", help="further settings of the smoke runs")
    arguments = parser.parse_args()
    print(" cold (wall)   warm (wall)   help (wall)  checkout")
    for checkout in map(Path.resolve, arguments.checkouts):
        with tempfile.TemporaryDirectory() as folder:
            smoke = ("debug=smoke", *arguments.settings)
            cold = seconds(checkout, folder, *smoke, "run_dir=cold")
            warm = seconds(checkout, folder, *smoke, "run_dir=warm")
            help_seconds = seconds(checkout, folder, "--help")
        print(f"{cold}  {warm}  {help_seconds}  {checkout}")


if __name__ == "__main__":
    main()
