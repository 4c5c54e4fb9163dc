"""Read access to a checkpoint on disk."""

import copy
import json
import re
from collections.abc import Callable, Mapping
from functools import cached_property
from pathlib import Path
from typing import Any, Self

import numpy as np
import torch

from muzero.checkpoint.manifest import ManifestFile, UnknownFormatError, read_manifest, verify_part
from muzero.checkpoint.parts import (
    ARRAYS,
    EMPTY,
    JSON,
    TENSORS,
    DamagedFileError,
    Part,
    parse_tensors,
    read_array,
    read_bytes,
)
from muzero.migration.parts import migrate_part
from muzero.migration.settings import migrate, version_of

_REPLAY_DATA = re.compile(r"replay(_\d+)?|reanalyze_queue(_state)?")
"""The parts that `replay.save_with_checkpoint=false` omits."""
_WEIGHTS = "acting"
_SETTINGS = "config"


class CheckpointError(RuntimeError):
    """A checkpoint cannot be written or read. The message gives the cause and the fix."""


class Checkpoint:
    """A checkpoint on disk with a validated manifest. Parts are read and verified on demand.

    Those that an earlier release saved are migrated as they are read (`muzero.migration`).
    """

    def __init__(self, path: Path):
        self.path = path
        self.damage: str | None = None
        """What is damaged and what can still be done, if `salvage` has dropped parts."""
        self._changes: dict[str, Part | Callable[[], Part] | None] = {}
        try:
            self._manifest = read_manifest(path)
        except (DamagedFileError, UnknownFormatError, OSError) as error:
            raise CheckpointError(f"checkpoint {path}: {error}") from error

    @property
    def step(self) -> int:
        """Learner step at which it was saved."""
        return self._manifest.step

    @property
    def parts(self) -> list[str]:
        """Names of its parts."""
        parts = self._manifest.parts | self._changes
        return [name for name, part in parts.items() if part is not None]

    @property
    def versions(self) -> dict[str, str]:
        """Versions of the packages that wrote it."""
        return dict(self._manifest.versions)

    def verify(self) -> None:
        """Verifies the checksums of all files. Raises CheckpointError at the first mismatch."""
        try:
            for part in self._manifest.parts.values():
                verify_part(self.path, part)
        except (DamagedFileError, OSError) as error:
            raise CheckpointError(f"checkpoint {self.path}: {error}") from error

    def salvage(self) -> None:
        """Verifies all files, and drops from `parts` whatever damage has made unusable.

        If only replay data are damaged, the result is a checkpoint that was saved without them.
        Otherwise only the acting weights remain, as in an exported agent. No file is changed.

        Raises:
            CheckpointError: The acting weights are damaged too.
        """
        parts, errors = self._manifest.parts, {}
        for name, part in parts.items():
            try:
                verify_part(self.path, part)
            except (DamagedFileError, OSError) as error:
                errors[name] = f"checkpoint {self.path}: {error}"
        if not errors:
            return
        essential = [name for name in errors if not _REPLAY_DATA.fullmatch(name)]
        if _WEIGHTS in errors or _WEIGHTS not in parts:
            raise CheckpointError(errors.get(_WEIGHTS) or next(iter(errors.values())))
        if essential:
            kept = {_WEIGHTS: parts[_WEIGHTS]}
            self.damage = (
                f"{errors[essential[0]]}. Its weights are intact, but training cannot resume from "
                f"it; a new run can start from them with init_from={self.path.parent.parent}"
            )
        else:
            kept = {name: x for name, x in parts.items() if not _REPLAY_DATA.fullmatch(name)}
            self.damage = (
                f"{next(iter(errors.values()))}. Only its replay buffer is lost, which a resumed "
                "run fills again"
            )
        self._manifest = self._manifest._replace(parts=kept)

    def with_parts(self, changes: Mapping[str, Part | Callable[[], Part] | None]) -> Self:
        """Returns a view in which parts are replaced, added or, with None, removed.

        A function computes its part whenever that is read, so large ones are not held in memory.
        """
        view = copy.copy(self)
        view._changes = {**self._changes, **changes}
        return view

    def arrays(self, name: str, *, only: str | None = None) -> dict[str, np.ndarray]:
        """Reads a part that consists of arrays. With `only`, the other arrays may be left out."""
        if name in self._changes:
            return self._changed(name)
        files = [file for file in self._files(name, ARRAYS) if only in (None, file.array)]
        try:
            arrays = {
                str(file.array): read_array(self.path / file.path, file.digest, file.raw_bytes)
                for file in files
            }
        except (DamagedFileError, OSError) as error:
            raise CheckpointError(f"checkpoint {self.path}: {error}") from error
        return self._migrated(name, arrays)

    def tensors(self, name: str) -> dict[str, torch.Tensor]:
        """Reads a part that consists of tensors, onto the CPU."""
        if name in self._changes:
            return self._changed(name)
        content = self._content(name, TENSORS)
        return {} if content is None else parse_tensors(content)

    def json(self, name: str) -> dict[str, Any]:
        """Reads a JSON part."""
        if name in self._changes:
            return copy.deepcopy(self._changed(name))
        content = self._content(name, JSON)
        return {} if content is None else self._migrated(name, json.loads(content))

    def part(self, name: str) -> dict[str, Any]:
        """Reads a part of any kind."""
        known = self._manifest.parts.get(name)
        kind = EMPTY if known is None else known.kind
        if kind == ARRAYS:
            return self.arrays(name)
        return self.tensors(name) if kind == TENSORS else self.json(name)

    def _migrated(self, name: str, part: dict[str, Any]) -> dict[str, Any]:
        """Returns a part as this release would have saved it."""
        if _SETTINGS not in self._manifest.parts:  # an exported agent has only weights
            return part
        version, settings = self._settings
        if name == _SETTINGS:
            return copy.deepcopy(settings)
        return migrate_part(name, part, version, settings, self.path)

    @cached_property
    def _settings(self) -> tuple[int, dict[str, Any]]:
        """The version of the saved settings, and those settings after their migration."""
        source = self.path / f"{_SETTINGS}.json"
        saved = json.loads(self._content(_SETTINGS, JSON) or "{}")
        return version_of(saved, source), migrate(saved, source)

    def _changed(self, name: str) -> dict[str, Any]:
        part = self._changes[name]
        if part is None:
            raise self._missing(name)
        return dict(part() if callable(part) else part)

    def _missing(self, name: str) -> CheckpointError:
        return CheckpointError(
            f"checkpoint {self.path} has no part {name!r}; it has {', '.join(self.parts)}"
        )

    def _content(self, name: str, kind: str) -> bytes | None:
        files = self._files(name, kind)
        if not files:
            return None
        try:
            return read_bytes(self.path / files[0].path, files[0].digest)
        except (DamagedFileError, OSError) as error:
            raise CheckpointError(f"checkpoint {self.path}: {error}") from error

    def _files(self, name: str, kind: str) -> list[ManifestFile]:
        part = self._manifest.parts.get(name)
        if part is None:
            raise self._missing(name)
        if part.kind not in (kind, EMPTY):
            raise CheckpointError(
                f"checkpoint {self.path}: part {name!r} holds {part.kind}, not {kind}"
            )
        return part.files
