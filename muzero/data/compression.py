"""Opens compressed files as streams."""

import bz2
import gzip
import lzma
import zlib
from collections.abc import Callable
from compression import zstd
from pathlib import Path
from typing import Any, BinaryIO

ERRORS = (OSError, zlib.error, lzma.LZMAError, zstd.ZstdError)
"""What reading a missing or damaged file raises. A truncated one raises EOFError."""

_OPENERS: dict[str, Callable[[Path], Any]] = {
    ".gz": gzip.GzipFile,
    ".bz2": bz2.BZ2File,
    ".xz": lzma.LZMAFile,
    ".zst": zstd.ZstdFile,
}


def open_decompressed(path: Path) -> BinaryIO:
    """Opens a file for reading, and decompresses it according to its suffix."""
    opener = _OPENERS.get(path.suffix.lower())
    return opener(path) if opener else path.open("rb")


def content_suffix(path: Path) -> str:
    """Returns the lower-case suffix that a file has after decompression."""
    return Path(path.stem if path.suffix.lower() in _OPENERS else path.name).suffix.lower()
