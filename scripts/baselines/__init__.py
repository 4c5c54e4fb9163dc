"""Other libraries and plain implementations that the benchmarks compare the trainer with."""

import json
import subprocess
from pathlib import Path
from typing import Any


def report_of(python: str, script: str, *arguments: object) -> dict[str, Any]:
    """Runs a script of this directory in the interpreter `python`, and returns its JSON result."""
    command = [python, str(Path(__file__).with_name(script)), *map(str, arguments)]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        raise SystemExit(done.returncode)
    report: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
    return report
