"""MANIFEST.json, which lists the contents of a checkpoint.

It is written last, so a directory without a valid manifest is not a checkpoint.
"""

import hashlib
import importlib.metadata
import json
import platform
import re
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

from muzero.checkpoint.parts import ARRAYS, EMPTY, KINDS, DamagedFileError
from muzero.host.durable import FileDigest, digest_of
from muzero.host.version import __version__

MANIFEST = "MANIFEST.json"
FORMAT_VERSION = 1
_PACKAGES = ("numpy", "torch", "numba", "safetensors")


class UnknownFormatError(Exception):
    """The manifest is intact, but this version cannot read its format."""


class ManifestFile(NamedTuple):
    """One file of a checkpoint part."""

    path: str
    """Path relative to the checkpoint directory."""
    digest: FileDigest
    array: str | None
    """Name of the stored array, if the part consists of arrays."""
    raw_bytes: int
    """Size of that array in memory."""


class ManifestPart(NamedTuple):
    """A part and its files."""

    kind: str
    """`arrays`, `tensors`, `json` or `empty`."""
    files: list[ManifestFile]


class Manifest(NamedTuple):
    """The verified content of a MANIFEST.json."""

    step: int
    """Learner step."""
    parts: dict[str, ManifestPart]
    versions: dict[str, str]
    """Versions of the packages that wrote it."""

    def encode(self) -> bytes:
        """Returns the file's content, with a checksum over all other fields."""
        fields: dict[str, Any] = {
            "format_version": FORMAT_VERSION,
            "step": self.step,
            "parts": {name: _part_fields(part) for name, part in self.parts.items()},
            "versions": self.versions,
        }
        return json.dumps({"sha256": _checksum(fields), **fields}, indent=1).encode()


def current_versions() -> dict[str, str]:
    """Returns the versions of Python, muzero and the packages that affect reading checkpoints."""
    versions = {"python": platform.python_version(), "muzero": __version__}
    for package in _PACKAGES:
        try:
            versions[package] = importlib.metadata.version(package)
        except importlib.metadata.PackageNotFoundError:
            continue
    return versions


def read_manifest(folder: Path) -> Manifest:
    """Parses and validates a manifest. Raises DamagedFileError or UnknownFormatError."""
    try:
        fields = json.loads((folder / MANIFEST).read_bytes())
    except FileNotFoundError:
        raise DamagedFileError(f"{MANIFEST} is missing") from None
    except ValueError as error:
        raise DamagedFileError(f"{MANIFEST} is not JSON: {error}") from error
    if not isinstance(fields, dict) or fields.pop("sha256", None) != _checksum(fields):
        raise DamagedFileError(f"{MANIFEST} does not match its own checksum")
    version = fields.get("format_version")
    if version != FORMAT_VERSION:
        raise UnknownFormatError(
            f"its format is version {version}, this muzero reads version {FORMAT_VERSION}; "
            f"it was written with {fields.get('versions')}"
        )
    try:
        return Manifest(
            fields["step"],
            {name: _parse_part(name, part) for name, part in fields["parts"].items()},
            fields["versions"],
        )
    except (KeyError, TypeError, AttributeError) as error:
        raise DamagedFileError(f"{MANIFEST} lacks a field: {error!r}") from error


def verify_part(folder: Path, part: ManifestPart) -> None:
    """Verifies a part's files. Raises DamagedFileError at the first mismatch."""
    for file in part.files:
        path = folder / file.path
        if not path.is_file():
            raise DamagedFileError(f"{file.path} is missing")
        # A checkpoint from elsewhere must not make us read other files of this machine.
        if path.is_symlink() and not _is_hub_blob(folder, path):
            raise DamagedFileError(
                f"{file.path} is a symbolic link; if you trust it, copy the run with `cp -rL`"
            )
        size = path.stat().st_size
        if size != file.digest.size:
            raise DamagedFileError(f"{file.path} has {size} bytes instead of {file.digest.size}")
        if digest_of(path) != file.digest:
            raise DamagedFileError(f"{file.path} does not match its checksum")


def _is_hub_blob(folder: Path, link: Path) -> bool:
    """Whether a link is how Hugging Face's cache stores a file of the checkpoint in `folder`.

    The cache links `models--OWNER--NAME/snapshots/REVISION/FILE` to that repository's `blobs`. A
    blob may in turn be a link into a store that all repositories share.
    """
    snapshots = folder.resolve().parent.parent.parent
    repository = snapshots.parent
    return (
        snapshots.name == "snapshots"
        and repository.name.startswith("models--")
        and (link.parent / link.readlink()).parent.resolve() == repository / "blobs"
    )


def _checksum(fields: dict[str, Any]) -> str:
    canonical = json.dumps(fields, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(canonical.encode()).hexdigest()


def _part_fields(part: ManifestPart) -> dict[str, Any]:
    return {"kind": part.kind, "files": [_file_fields(file) for file in part.files]}


def _file_fields(file: ManifestFile) -> dict[str, Any]:
    fields: dict[str, Any] = {"path": file.path, **file.digest._asdict()}
    if file.array is not None:
        fields |= {"array": file.array, "raw_bytes": file.raw_bytes}
    return fields


def _parse_part(name: str, fields: dict[str, Any]) -> ManifestPart:
    kind = fields["kind"]
    files = [_parse_file(file) for file in fields["files"]]
    complete = (
        all(file.array is not None for file in files)
        if kind == ARRAYS
        else len(files) == (kind != EMPTY)
    )
    if kind not in KINDS or not complete:
        raise DamagedFileError(f"{MANIFEST}: part {name!r} of kind {kind!r} has the wrong files")
    return ManifestPart(kind, files)


def _parse_file(fields: dict[str, Any]) -> ManifestFile:
    path, size, digest = fields["path"], fields["size"], fields["sha256"]
    raw_bytes = fields.get("raw_bytes", 0)
    if not _is_inside(path):
        raise DamagedFileError(
            f"{MANIFEST} names {path!r}, which is not a path inside the checkpoint"
        )
    if type(size) is not int or type(raw_bytes) is not int or min(size, raw_bytes) < 0:
        raise DamagedFileError(f"{MANIFEST}: {path} has an invalid size")
    return ManifestFile(path, FileDigest(size, str(digest)), fields.get("array"), raw_bytes)


def _is_inside(path: Any) -> bool:
    if not isinstance(path, str) or not re.fullmatch(r"[A-Za-z0-9_.\-/]+", path):
        return False
    return not PurePosixPath(path).is_absolute() and ".." not in PurePosixPath(path).parts
