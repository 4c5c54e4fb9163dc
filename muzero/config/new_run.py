"""Turns advice that a saved run cannot follow into the command of a new run."""

import re
import shlex
from collections.abc import Sequence
from pathlib import Path

from muzero.config.schema import VARIANTS

_PROGRAM = "muzero-train"
_OTHER_NETWORK = (
    *("env", "env.seats", "env.num_players", "network"),
    *("algorithm", "paper", "experiment"),
)
"""After a change of one of these, the saved weights need not fit."""


def new_run_command(run: Path, history: Sequence[str], overrides: Sequence[str]) -> str | None:
    """Returns the run's first command with `overrides`, and with its weights if they can be used.

    Args:
        history: The comments of the run's config file. Without a command there, returns None.
    """
    try:
        program, *arguments = shlex.split(history[0])
    except IndexError, ValueError:  # the file has been edited
        return None
    if program != _PROGRAM:
        return None
    overrides = [each for each in overrides if _key(each) != "resume"]
    changed = set(map(_key, overrides))
    if changed.intersection(_OTHER_NETWORK):
        changed.add("init_from")
    elif any(run.glob("checkpoints/step_*[0-9]/")):
        overrides = [*overrides, f"init_from={run}"]
        changed.add("init_from")
    # Another environment, backbone or runtime may lack the settings of the earlier one.
    replaced = changed.intersection(VARIANTS)
    kept = [
        each
        for each in arguments
        if _key(each) not in {"run_dir", *changed} and _section(each) not in replaced
    ]
    return shlex.join([program, *kept, *overrides])


def _section(override: str) -> str:
    return re.split(r"[./]", _key(override))[0]


def _key(override: str) -> str:
    return override.partition("=")[0].lstrip("+~")
