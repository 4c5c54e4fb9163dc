"""Writes checkpoints atomically, so that killing the process never leaves a partial one.

A checkpoint is written to `step_00001234.tmp` with every file synced and the manifest last, and
then renamed into place.
"""

import json
import logging
import operator
import os
import re
import shutil
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Self

from muzero.checkpoint.manifest import (
    MANIFEST,
    Manifest,
    ManifestFile,
    ManifestPart,
    UnknownFormatError,
    current_versions,
)
from muzero.checkpoint.parts import Part, PlannedFile, kind_of, plan
from muzero.checkpoint.reader import Checkpoint, CheckpointError
from muzero.host.durable import DISK_FULL, replace_file, sync_folder, write_synced

logger = logging.getLogger(__name__)

_BEST = "BEST.json"
_FOLDER = re.compile(r"step_(\d{8,})")
_TEMPORARY, _REPLACED = ".tmp", ".replaced"
_INTERIM = "interim"  # an empty part, which marks such a checkpoint
_INTERIM_KEPT = 2  # the newer one may be damaged, or hold what made the run fail


class CheckpointManager:
    """Keeps the `kept` newest checkpoints, the first of every `keep_interval` steps, and the best.

    An interim checkpoint, which the clock or an error caused, does not count as one of these. It is
    kept until a regular one, or two more interim ones, follow it.

    `owner=True` is for the one process that trains in the directory; it removes partial writes of a
    killed process. Readers, such as evaluation and play, use `owner=False`. They also get
    checkpoints that are only partly intact (`Checkpoint.salvage`), with a warning.
    """

    def __init__(self, folder: Path, kept: int = 1, keep_interval: int = 0, *, owner: bool = True):
        if kept < 1:
            raise ValueError(
                f"runtime.checkpoints_kept={kept}: keep at least 1, or the run could not be resumed"
            )
        if keep_interval < 0:
            raise ValueError(
                f"runtime.checkpoint_keep_interval={keep_interval}: use 0 (keep none permanently) "
                "or more"
            )
        self.folder = Path(folder)
        self._kept = kept
        self._keep_interval = keep_interval
        self._owner = owner
        self._intact: dict[int, bool] = {}
        self.awaited: frozenset[int] = frozenset()
        """Steps with a pending evaluation, which are kept because they may become the best.
        """
        self._writer: ThreadPoolExecutor | None = None
        self._pending: Future[None] | None = None
        self.on_written: Callable[[int, Path], None] = lambda step, path: None
        """Called by `announce` with each complete checkpoint, before a later save can remove it."""
        self._written: list[int] = []
        self._possibly_best: set[int] = set()  # the steps that existed when the mark was damaged
        self.began_at = time.monotonic()
        """When the latest save began, or else when this manager was created."""
        self.write_seconds = 0.0
        """How long the latest successful save took."""
        if owner:
            self.folder.mkdir(parents=True, exist_ok=True)
            self._recover()

    def save(
        self,
        step: int,
        parts: dict[str, Part],
        *,
        background: bool = False,
        best: bool = False,
        interim: bool = False,
    ) -> Path:
        """Writes a checkpoint, optionally marks it as the best, and removes expired ones.

        With `background`, a thread writes it, so the parts must be copies that are not modified.
        Its failure is raised by the next `save`, `wait` or `close`. A failed save leaves all older
        checkpoints intact. `interim` has no effect if the step already has a regular checkpoint.

        Raises:
            CheckpointError: The disk is full or fails.
            ValueError: A part does not consist of arrays, tensors or JSON.
        """
        if not self._owner:
            raise CheckpointError(f"{self.folder} was opened for reading only")
        self.wait()
        self.began_at = time.monotonic()
        if interim and (step not in self.steps() or self._is_interim(step)):
            parts = parts | {_INTERIM: {}}
        kinds = {name: kind_of(name, part) for name, part in parts.items()}
        plans = {name: plan(name, kinds[name], part) for name, part in parts.items()}
        path = self._path(step)
        write = partial(self._write, step, kinds, plans, best)
        if background:
            self._writer = self._writer or ThreadPoolExecutor(1, thread_name_prefix="checkpoint")
            self._pending = self._writer.submit(write)
        else:
            write()
        return path

    def wait(self) -> None:
        """Wait for a background save; its failure is raised here."""
        pending, self._pending = self._pending, None
        if pending is not None:
            pending.result()
        self.announce()

    def announce(self) -> None:
        """Call `on_written`, in this thread, for the checkpoints completed since the last call."""
        while self._written:
            step = self._written.pop(0)
            self.on_written(step, self._path(step))

    @property
    def is_writing(self) -> bool:
        """Whether a background save is in progress."""
        return self._pending is not None and not self._pending.done()

    def close(self) -> None:
        """Finish a background save and end its thread."""
        try:
            self.wait()
        finally:
            if self._writer is not None:
                self._writer.shutdown()
                self._writer = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def steps(self) -> list[int]:
        """List the learner steps of all checkpoints, damaged ones too, oldest first."""
        if not self.folder.is_dir():
            return []
        matches = (
            _FOLDER.fullmatch(entry.name) for entry in self.folder.iterdir() if entry.is_dir()
        )
        return sorted(int(match[1]) for match in matches if match)

    def newest_valid(self) -> Checkpoint | None:
        """Returns the newest intact checkpoint. Damaged ones are logged and skipped.

        An intact checkpoint of an unknown format is an error, because falling back to an older one
        would silently lose progress. If none is intact, a reader gets the least damaged one.
        """
        self.wait()
        tried: set[int] = set()
        skipped: dict[int, CheckpointError] = {}
        # A training process may save newer checkpoints meanwhile, and remove those being read.
        while untried := [step for step in self.steps() if step not in tried]:
            step = untried[-1]
            tried.add(step)
            try:
                found: Checkpoint | None = self._load(step)
                break
            except CheckpointError as error:
                if isinstance(error.__cause__, UnknownFormatError):
                    raise
                if self._path(step).is_dir():
                    skipped[step] = error
        else:
            found = None if self._owner else self._least_damaged(list(skipped))
        for step, reason in skipped.items():
            if found is None or step != found.step:
                logger.warning("Skipped a damaged checkpoint: %s", reason)
        return _reported(found) if found else None

    def load(self, step: int) -> Checkpoint:
        """Returns the verified checkpoint of a step. Raises CheckpointError if it is unusable."""
        self.wait()
        return _reported(self._load(step, salvage=not self._owner))

    @property
    def best_step(self) -> int | None:
        """The step that is marked as the best, if its checkpoint exists."""
        try:
            step = operator.index(json.loads((self.folder / _BEST).read_bytes())["step"])
        except FileNotFoundError:
            return None
        except (ValueError, KeyError, TypeError) as error:
            logger.warning(
                "%s cannot be read (%r): no checkpoint counts as the best, and the present ones "
                "are kept until one does",
                self.folder / _BEST,
                error,
            )
            self._possibly_best = self._possibly_best or set(self.steps())
            return None
        return step if self._path(step).is_dir() else None

    @property
    def prefers_best(self) -> bool:
        """Whether the best checkpoint has outplayed the one that is now the newest."""
        if self.best_step is None:
            return False
        mark = json.loads((self.folder / _BEST).read_bytes())
        return bool(mark.get("outplays") == max(self.steps()))

    def mark_best(self, step: int, *, outplays: int | None = None) -> None:
        """Marks a checkpoint as the best, which keeps it until another is marked.

        Args:
            outplays: A later step that it has beaten in new games.

        Raises:
            CheckpointError: The disk is full or fails, now or in a pending background save.
        """
        self.wait()
        if not self._path(step).is_dir():
            raise ValueError(
                f"{self.folder} has no checkpoint of step {step} to mark as best; it has "
                f"{self.steps()}"
            )
        try:
            self._mark(step, outplays)
        except OSError as error:
            raise CheckpointError(
                f"checkpoint of step {step} cannot be marked as the best in {self.folder}: {error}"
            ) from error

    def _mark(self, step: int, outplays: int | None = None) -> None:
        mark = {"step": step} | ({} if outplays is None else {"outplays": outplays})
        replace_file(self.folder / _BEST, json.dumps(mark).encode())
        self._possibly_best = set()

    def discard_after(self, step: int) -> None:
        """Removes checkpoints newer than `step`, for a run that resumes from an older one."""
        self.wait()
        for newer in self.steps():
            if newer > step:
                self._remove(newer)

    def _least_damaged(self, steps: list[int]) -> Checkpoint | None:
        """Returns the newest checkpoint that can be resumed, or else the newest with weights."""
        usable = []
        for step in steps:
            with suppress(CheckpointError):
                usable.append(self._load(step, salvage=True))
        return max(usable, key=lambda each: (len(each.parts) > 1, each.step), default=None)

    def _load(self, step: int, *, salvage: bool = False) -> Checkpoint:
        path = self._path(step)
        if not path.is_dir():
            raise CheckpointError(
                f"{self.folder} has no checkpoint of step {step}; it has {self.steps() or 'none'}"
            )
        try:
            checkpoint = Checkpoint(path)
            if salvage:
                checkpoint.salvage()
            else:
                checkpoint.verify()
            if checkpoint.step != step:
                raise CheckpointError(
                    f"checkpoint {path}: its manifest is of step {checkpoint.step}"
                )
        except CheckpointError:
            self._intact[step] = False
            raise
        self._intact[step] = checkpoint.damage is None
        return checkpoint

    def _path(self, step: int) -> Path:
        return self.folder / f"step_{step:08d}"

    def _write(
        self, step: int, kinds: dict[str, str], plans: dict[str, list[PlannedFile]], best: bool
    ) -> None:
        path = self._path(step)
        temporary = path.with_name(path.name + _TEMPORARY)
        needed = sum(file.estimated_bytes for files in plans.values() for file in files)
        free = shutil.disk_usage(self.folder).free
        if needed > free:
            raise CheckpointError(self._disk_full(step, needed, free))
        try:
            shutil.rmtree(temporary, ignore_errors=True)
            temporary.mkdir()
            parts = {
                name: ManifestPart(kinds[name], _write_files(temporary, files))
                for name, files in plans.items()
            }
            write_synced(temporary / MANIFEST, [Manifest(step, parts, current_versions()).encode()])
            for folder in (*(entry for entry in temporary.iterdir() if entry.is_dir()), temporary):
                sync_folder(folder)
            self._put_in_place(temporary, path)
            if best:
                self._mark(step)
        except BaseException as error:
            shutil.rmtree(temporary, ignore_errors=True)
            self._recover()
            if not isinstance(error, OSError):
                raise
            if error.errno in DISK_FULL:
                free = shutil.disk_usage(self.folder).free
                raise CheckpointError(self._disk_full(step, needed, free)) from error
            raise CheckpointError(
                f"checkpoint of step {step} cannot be written to {self.folder}: {error}"
            ) from error
        self._intact[step] = True
        self._retain(step)
        self.write_seconds = time.monotonic() - self.began_at
        self._written.append(step)

    def _put_in_place(self, temporary: Path, path: Path) -> None:
        replaced = path.with_name(path.name + _REPLACED)
        if path.exists():
            os.rename(path, replaced)
        os.rename(temporary, path)
        sync_folder(self.folder)
        shutil.rmtree(replaced, ignore_errors=True)

    def _recover(self) -> None:
        """Cleans up after an interrupted save, replacement or removal."""
        for entry in sorted(self.folder.iterdir()):
            if entry.name.endswith(_REPLACED):
                original = entry.with_name(entry.name.removesuffix(_REPLACED))
                if original.exists():
                    shutil.rmtree(entry)
                else:
                    os.rename(entry, original)
            elif entry.name.endswith(_TEMPORARY) and entry.is_dir():
                shutil.rmtree(entry)

    def _retain(self, saved: int) -> None:
        """Removes the unprotected checkpoints that enough newer intact ones have superseded."""
        steps = self.steps()
        interim = [step for step in steps if self._is_interim(step)]
        regular = [step for step in steps if step not in interim]
        expired = {
            *self._superseded(regular, by=regular, count=self._kept),
            *self._superseded(interim, by=regular, count=1),
            *self._superseded(interim, by=interim, count=_INTERIM_KEPT),
        }
        protected = {saved, self.best_step} | self.awaited | self._milestones(regular)
        for step in sorted(expired - protected - self._possibly_best):
            self._remove(step)

    def _superseded(self, steps: list[int], *, by: list[int], count: int) -> list[int]:
        """Returns those of `steps` that are older than `count` intact checkpoints among `by`."""
        newest = list(islice(filter(self._is_intact, reversed(by)), count))
        return [step for step in steps if len(newest) == count and step < newest[-1]]

    def _is_interim(self, step: int) -> bool:
        try:
            return _INTERIM in Checkpoint(self._path(step)).parts
        except CheckpointError:
            return False

    def _milestones(self, steps: list[int]) -> set[int]:
        """Returns the first saved step of each interval, which is rarely its exact start."""
        if self._keep_interval == 0:
            return set()
        first: dict[int, int] = {}
        for step in steps:
            first.setdefault(step // self._keep_interval, step)
        first.pop(0, None)
        return set(first.values())

    def _is_intact(self, step: int) -> bool:
        if step not in self._intact:
            try:
                self._load(step)
            except CheckpointError as error:
                logger.warning("A damaged checkpoint does not count as kept: %s", error)
        return self._intact[step]

    def _remove(self, step: int) -> None:
        path = self._path(step)
        # Rename first, so that an interrupted removal does not look like a damaged checkpoint.
        temporary = path.with_name(path.name + ".removed" + _TEMPORARY)
        try:
            os.rename(path, temporary)
            shutil.rmtree(temporary)
        except OSError as error:
            logger.warning("The old checkpoint %s cannot be removed: %s", path, error)
        self._intact.pop(step, None)

    def _disk_full(self, step: int, needed: int, free: int) -> str:
        return (
            f"disk full: the checkpoint of step {step} needs about {needed:,} bytes, {self.folder} "
            f"has {free:,} free. Older checkpoints ({self.steps() or 'none'}) are intact. Free "
            "some space, lower runtime.checkpoints_kept or replay.capacity, or set "
            "replay.save_with_checkpoint=false; then resume."
        )


def _reported(checkpoint: Checkpoint) -> Checkpoint:
    if checkpoint.damage is not None:
        logger.warning("Using a damaged %s", checkpoint.damage)
    return checkpoint


def _write_files(folder: Path, files: list[PlannedFile]) -> list[ManifestFile]:
    written = []
    for file in files:
        path = folder / file.path
        path.parent.mkdir(exist_ok=True)
        written.append(
            ManifestFile(file.path, write_synced(path, file.chunks()), file.array, file.raw_bytes)
        )
    return written
