"""Runs the baseline scripts, `rival_*.py`, in a subprocess and possibly another interpreter."""

import json
import subprocess
from pathlib import Path
from typing import Any


def report_of(python: str, script: str, *arguments: object) -> dict[str, Any]:
    """Returns a script's JSON result. Exits if the script fails; it prints its own error."""
    command = [python, str(Path(__file__).with_name(script)), *map(str, arguments)]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        raise SystemExit(done.returncode)
    report: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
    return report
