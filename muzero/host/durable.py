"""Atomic file writes that survive a crash or power loss: write, fsync, then rename."""

import errno
import hashlib
import os
import secrets
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

CHUNK_BYTES = 4 << 20
DISK_FULL = (errno.ENOSPC, errno.EDQUOT)
"""Error numbers that indicate a full disk or an exceeded quota."""
_UNSUPPORTED = (errno.EINVAL, errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP)


class FileDigest(NamedTuple):
    """Size and checksum of a file, as stored in a manifest."""

    size: int
    """File size in bytes."""
    sha256: str
    """Hexadecimal SHA-256 digest."""


def write_synced(path: Path, chunks: Iterable[bytes | memoryview]) -> FileDigest:
    """Write `chunks` to a new file and fsync it. The digest is computed from the input data."""
    digest = hashlib.sha256()
    size = 0
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
    try:
        for chunk in chunks:
            view = memoryview(chunk)
            digest.update(view)
            size += view.nbytes
            while view.nbytes:
                view = view[os.write(descriptor, view) :]
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
    return FileDigest(size, digest.hexdigest())


def digest_of(path: Path) -> FileDigest:
    """Compute the size and checksum of a file on disk."""
    with path.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256")
        return FileDigest(file.tell(), digest.hexdigest())


def replace_file(path: Path, content: bytes | Iterable[bytes]) -> None:
    """Atomically replace a file's content, so a crash leaves either the old or the new content."""
    temporary = path.with_name(path.name + ".tmp")
    temporary.unlink(missing_ok=True)
    try:
        write_synced(temporary, [content] if isinstance(content, bytes) else content)
    except BaseException:
        # Free the space on a full disk, and leave no partial file after Ctrl-C.
        temporary.unlink(missing_ok=True)
        raise
    os.replace(temporary, path)
    sync_folder(path.parent)


def create_file(path: Path, content: bytes) -> None:
    """Atomically create a new file, never overwriting an existing one.

    Raises:
        FileExistsError: If `path` already exists.
    """
    temporary = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
    try:
        write_synced(temporary, [content])
        try:
            os.link(temporary, path)  # unlike a rename, a link never overwrites
        except FileExistsError:
            raise
        except OSError:  # exFAT, many network shares and mounted buckets have no hard links
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644))
            os.replace(temporary, path)  # replaces only the empty file that reserved the name
    finally:
        temporary.unlink(missing_ok=True)
    sync_folder(path.parent)


def sync_folder(folder: Path) -> None:
    """Fsync a directory so that changes to its entries are durable, where that is supported."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno not in _UNSUPPORTED:
            raise
    finally:
        os.close(descriptor)
