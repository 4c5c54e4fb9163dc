"""Measures the CPU seconds of `--help` and of `debug=smoke`, including child processes.

The first smoke run has an empty kernel cache. `--checkouts` compares several checkouts.
"""

import argparse
import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path


def cpu_seconds(checkout: Path, folder: str, *arguments: str) -> float:
    """Runs `muzero-train` in `folder`, which also holds its kernel cache."""
    environment = os.environ | {"PYTHONPATH": str(checkout), "NUMBA_CACHE_DIR": folder}
    command = [sys.executable, "-m", "muzero.train", *arguments]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, cwd=folder, env=environment, check=True, stdout=subprocess.DEVNULL)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--checkouts", nargs="+", type=Path, default=[Path(__file__).parents[1]])
    parser.add_argument("settings", nargs="*", help="further settings of the smoke runs")
    arguments = parser.parse_args()
    print(" cold   warm   help  checkout")
    for checkout in map(Path.resolve, arguments.checkouts):
        with tempfile.TemporaryDirectory() as folder:
            smoke = ("debug=smoke", *arguments.settings)
            cold = cpu_seconds(checkout, folder, *smoke, "run_dir=cold")
            warm = cpu_seconds(checkout, folder, *smoke, "run_dir=warm")
            help_seconds = cpu_seconds(checkout, folder, "--help")
        print(f"{cold:5.1f}  {warm:5.1f}  {help_seconds:5.1f}  {checkout}")


if __name__ == "__main__":
    main()
