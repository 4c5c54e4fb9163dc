"""Trains and evaluates small runs in the test's process."""

import json
from pathlib import Path
from typing import Any

import pytest

from muzero.cli.arguments import parse_arguments
from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.config.store import save_config
from tests.runtime.runs import make_run


def train(folder: Path, recipe: str, *settings: str, stop_after: int | None = None) -> Path:
    """Trains a recipe with the smoke profile and `settings`, or resumes an existing run."""
    is_new = not folder.exists()
    runtime = make_run(folder, recipe, *settings)
    if is_new:
        save_config(runtime.config, folder)
    if stop_after is not None:
        runtime.stop_after(stop_after)
    runtime.train()
    return folder


def report(
    run_dir: Path, capsys: pytest.CaptureFixture[str], *arguments: str
) -> tuple[dict[str, Any], str]:
    """The last line of `muzero-evaluate` as JSON, and all that it printed."""
    parsed, overrides = parse_arguments(
        [f"run={run_dir}", *arguments], EvaluateArguments, program="muzero-evaluate"
    )
    evaluate(parsed, overrides)
    printed = capsys.readouterr().out
    return json.loads(printed.splitlines()[-1]), printed
