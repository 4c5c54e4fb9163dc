"""Opens compressed files as streams."""

import bz2
import gzip
import io
import lzma
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any, BinaryIO

import zstandard

ERRORS = (OSError, EOFError, zlib.error, lzma.LZMAError, zstandard.ZstdError)
"""What reading a missing, damaged or truncated file raises."""
_INPUT_BYTES = 1 << 10
"""These expand to at most 32 MB."""


class _ZstandardReader(io.RawIOBase):
    """Reads all frames of a file. The library's reader takes a truncated one for complete."""

    def __init__(self, file: io.BufferedReader) -> None:
        self._file = file
        self._decompressor = zstandard.ZstdDecompressor()
        self._frame = self._decompressor.decompressobj()
        self._output = io.BytesIO()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        while not (count := self._output.readinto(buffer)):
            data = self._frame.unused_data or self._file.read(_INPUT_BYTES)
            if self._frame.eof:
                if not data:
                    return 0
                self._frame = self._decompressor.decompressobj()
            elif not data:
                raise EOFError("it is truncated; data.max_steps reads only its start")
            self._output = io.BytesIO(self._frame.decompress(data))
        return count

    def close(self) -> None:
        self._file.close()
        super().close()


_OPENERS: dict[str, Callable[[Path], Any]] = {
    ".gz": gzip.GzipFile,
    ".bz2": bz2.BZ2File,
    ".xz": lzma.LZMAFile,
    ".zst": lambda path: io.BufferedReader(_ZstandardReader(path.open("rb"))),
}


def open_decompressed(path: Path) -> BinaryIO:
    """Opens a file for reading, and decompresses it according to its suffix."""
    opener = _OPENERS.get(path.suffix.lower())
    return opener(path) if opener else path.open("rb")


def content_suffix(path: Path) -> str:
    """Returns the lower-case suffix that a file has after decompression."""
    return Path(path.stem if path.suffix.lower() in _OPENERS else path.name).suffix.lower()
