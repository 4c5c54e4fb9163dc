"""Shared helpers of the scripts: option parsing and quiet training runs."""

import json
import logging
import os
import subprocess
import sys
import tempfile
import time
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import muzero
from muzero.runs import Run
from muzero.runtime.signals import was_asked_to_end


def options_of(usage: str | None, **defaults: str) -> dict[str, str]:
    """Parses `name=value` arguments over their defaults. Exits with the usage on unknown ones."""
    given = dict(argument.partition("=")[::2] for argument in sys.argv[1:])
    if unknown := given.keys() - defaults.keys():
        raise SystemExit(f"unknown options: {', '.join(unknown)}; usage: {usage}")
    return defaults | given


def train_to_end(*settings: str, **arguments: Any) -> Run:
    """Like `muzero.train`, but exits after Ctrl-C or SIGTERM, so that no partial run is scored."""
    run = muzero.train(*settings, **arguments)
    if was_asked_to_end():
        raise SystemExit("the run was interrupted, so it has no result")
    return run


def last(metric: str, *settings: str) -> float:
    """Trains in a temporary directory and returns the last value of a metric."""
    logging.basicConfig(level=logging.WARNING)
    logging.getLogger().handlers[0].setLevel(logging.WARNING)
    with tempfile.TemporaryDirectory() as folder:
        run = train_to_end(*settings, f"run_dir={Path(folder) / 'run'}")
        return float(run.metrics[metric][-1])


def run_command(program: str, *arguments: str) -> dict[str, Any]:
    """Runs a command and returns its JSON result. It can import modules from scripts/."""
    command = [str(Path(sys.executable).with_name(program)), *arguments]
    path = os.pathsep.join([str(Path(__file__).parent), os.environ.get("PYTHONPATH", "")])
    done = subprocess.run(
        command, env=os.environ | {"PYTHONPATH": path}, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise SystemExit(f"{' '.join(command)}\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    result: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
    return result


def cpu_clock() -> AbstractContextManager[object]:
    """Makes `runtime.minutes` count this process's CPU time, which other jobs cannot use up."""
    from muzero.learner.pace import Pace  # imports torch, which is slow

    return patch("muzero.learner.learner.Pace", partial(Pace, clock=time.process_time))
