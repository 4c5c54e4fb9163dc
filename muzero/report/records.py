"""Reads and writes the small JSON files that hold what a run measures after its last step."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path

from muzero.host.durable import replace_file


def read_record[Record](path: Path, build: Callable[..., Record]) -> Record | None:
    """Calls `build` with the file's fields. Returns None if there is no file.

    Raises:
        ValueError: The file is damaged.
    """
    if not path.is_file():
        return None
    try:
        return build(**json.loads(path.read_bytes()))
    except (TypeError, ValueError) as error:
        raise ValueError(
            f"{path} is damaged ({error}); delete it, and resume the run to repeat the measurement"
        ) from error


def write_record(path: Path, fields: Mapping[str, object]) -> None:
    """Replaces the file atomically."""
    replace_file(path, json.dumps(fields, indent=2).encode())
