"""Read access to a checkpoint on disk."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import torch

from muzero.checkpoint.manifest import ManifestFile, UnknownFormatError, read_manifest, verify_files
from muzero.checkpoint.parts import (
    ARRAYS,
    EMPTY,
    JSON,
    TENSORS,
    DamagedFileError,
    parse_tensors,
    read_array,
    read_bytes,
)


class CheckpointError(RuntimeError):
    """A checkpoint cannot be written or read. The message gives the cause and the fix."""


class Checkpoint:
    """A checkpoint on disk with a validated manifest. Parts are read and verified on demand."""

    def __init__(self, path: Path):
        self.path = path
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
        return list(self._manifest.parts)

    @property
    def versions(self) -> dict[str, str]:
        """Versions of the packages that wrote it."""
        return dict(self._manifest.versions)

    def verify(self) -> None:
        """Verifies the checksums of all files. Raises CheckpointError at the first mismatch."""
        try:
            verify_files(self.path, self._manifest)
        except (DamagedFileError, OSError) as error:
            raise CheckpointError(f"checkpoint {self.path}: {error}") from error

    def arrays(self, name: str) -> dict[str, np.ndarray]:
        """Reads a part that consists of arrays."""
        files = self._files(name, ARRAYS)
        try:
            return {
                str(file.array): read_array(self.path / file.path, file.digest, file.raw_bytes)
                for file in files
            }
        except (DamagedFileError, OSError) as error:
            raise CheckpointError(f"checkpoint {self.path}: {error}") from error

    def tensors(self, name: str) -> dict[str, torch.Tensor]:
        """Reads a part that consists of tensors, onto the CPU."""
        content = self._content(name, TENSORS)
        return {} if content is None else parse_tensors(content)

    def json(self, name: str) -> dict[str, Any]:
        """Reads a JSON part."""
        content = self._content(name, JSON)
        return {} if content is None else json.loads(content)

    def part(self, name: str) -> dict[str, Any]:
        """Reads a part of any kind."""
        known = self._manifest.parts.get(name)
        kind = EMPTY if known is None else known.kind
        if kind == ARRAYS:
            return self.arrays(name)
        return self.tensors(name) if kind == TENSORS else self.json(name)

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
            raise CheckpointError(
                f"checkpoint {self.path} has no part {name!r}; it has {', '.join(self.parts)}"
            )
        if part.kind not in (kind, EMPTY):
            raise CheckpointError(
                f"checkpoint {self.path}: part {name!r} holds {part.kind}, not {kind}"
            )
        return part.files
