"""The content of files that a run directory of an earlier release lacks."""

from pathlib import Path


def unsaved_wandb_id(run_dir: Path, name: str) -> str | None:
    """Returns the W&B id of a run that has no file for it; None if it has never logged to W&B."""
    return name if (run_dir / "wandb").is_dir() else None
