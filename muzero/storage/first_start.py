"""The folder of a run that begins: a start that fails gives it back, so that the mended command finds it free."""

import contextlib
import os
import shutil
from pathlib import Path

from muzero.config.store import CONFIG_FILE
from muzero.storage.lock import LOCK_FILE

_OURS = (
    CONFIG_FILE,
    "train.log",
    "metrics.jsonl",
    "checkpoints",
    "evaluation",
    "tensorboard",
    "replay_log",
    "league",
)
_HEADER = "# muzero-train"
_SWEEP = "multirun.yaml"  # hydra's, in the folder above its jobs'


def check_writable(folder: Path) -> None:
    """Raises ValueError if a new folder cannot be made there; hydra, which makes it, would answer with a traceback."""
    folder = folder.absolute()
    there = next(path for path in (folder, *folder.parents) if path.exists())
    if not (there.is_dir() and os.access(there, os.W_OK | os.X_OK)):
        raise ValueError(
            f"{folder} cannot be made: {there} cannot be written to; go to a folder of your own, or name one with run_dir=..."
        )


class FirstStart:
    """What a start has made, until there is a checkpoint or a row of metrics to lose.

    Args:
        is_named: Whether the user has named the folder; one that we have named goes with those above it that are empty.
    """

    def __init__(self, run_dir: Path, *, is_named: bool) -> None:
        self._run_dir, self._is_named = run_dir, is_named
        self._foreign = {entry.name for entry in run_dir.iterdir()} if run_dir.is_dir() else set()

    @property
    def has_begun(self) -> bool:
        """Whether the folder holds anything that training has made."""
        metrics = self._run_dir / "metrics.jsonl"
        has_rows = metrics.is_file() and metrics.stat().st_size > 0
        return has_rows or any(self._run_dir.glob("checkpoints/step_*"))

    def clear(self) -> None:
        """Make room where a start was killed before it had anything to lose."""
        config = self._run_dir / CONFIG_FILE
        if self.has_begun or not config.is_file():
            return
        if config.read_bytes().startswith(_HEADER.encode()):
            config.unlink()
            self._foreign -= set(_OURS)

    def take_back(self) -> None:
        """Remove what this start has made, if it has not begun."""
        # A lock is another process's, which refused this one: what is new here is its work.
        if self.has_begun or (self._run_dir / LOCK_FILE).exists():
            return
        for name in set(_OURS) - self._foreign:
            path = self._run_dir / name
            if path.is_dir():
                shutil.rmtree(path, ignore_errors=True)
            else:
                path.unlink(missing_ok=True)
        _remove_if_empty(self._run_dir, with_parents=not self._is_named)


def remove_empty_sweep(folder: Path) -> None:
    """Removes the directory of a sweep in which no run has started."""
    if folder.is_dir() and [path.name for path in folder.iterdir()] == [_SWEEP]:
        (folder / _SWEEP).unlink()
        _remove_if_empty(folder, with_parents=True)


def _remove_if_empty(folder: Path, *, with_parents: bool) -> None:
    with contextlib.suppress(OSError):  # not empty
        folder.rmdir()
        here = Path.cwd()
        for parent in folder.absolute().parents if with_parents else ():
            if parent == here or parent in here.parents:
                break
            parent.rmdir()
