"""The record of which checkpoint an exported agent holds.

Uploading or copying an export over an earlier one replaces this file, but leaves the earlier
checkpoint in place, and that may be of a higher step.
"""

import json
from pathlib import Path

from muzero.host.durable import replace_file

RECORD = "checkpoints/EXPORT.json"


def record_step(folder: Path, step: int) -> None:
    """Records the learner step of the agent in `folder`."""
    replace_file(folder / RECORD, json.dumps({"step": step}).encode())


def exported_step(folder: Path) -> int | None:
    """Returns the recorded step; None for a training run or an older export.

    Raises:
        ValueError: The record is damaged.
    """
    try:
        step = json.loads((folder / RECORD).read_bytes())["step"]
    except FileNotFoundError, NotADirectoryError:
        return None
    except ValueError, LookupError, TypeError, RecursionError:
        step = None
    if type(step) is not int:
        raise ValueError(f"{folder / RECORD} names no learner step; export the agent again")
    return step
