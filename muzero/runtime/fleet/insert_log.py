"""An on-disk log of inserts, from which a restarted shard recovers data since its checkpoint.

A log is a directory with one numbered file per checkpoint; a file's number is called its cut. Each
record has a header (length and checksum) and a body in the safetensors format. Reading a file stops
at the first truncated or damaged record.
"""

import logging
import os
import struct
import time
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
from safetensors import SafetensorError
from safetensors.numpy import load, save

from muzero.migration.parts import segment_columns
from muzero.replay.segment_block import SegmentBlock

logger = logging.getLogger(__name__)

SYNC_SECONDS = 5.0
"""Interval between calls of fsync. Older records also survive a power failure."""
_HEADER = struct.Struct("<4sQI")
_MAGIC = b"MZIL"
_STAMP = "stamp"


class Stamp(NamedTuple):
    """Identifies an insert, so that duplicates can be detected."""

    worker: int
    incarnation: int
    sequence: int


class InsertLog:
    """Appends one shard's inserts.

    Writes are unbuffered, so they survive a killed process. They are synced every five seconds.

    Args:
        folder: Created if it does not exist. Old files remain until `forget_before`.
        cut: Number of the first file to write, above all existing ones.
    """

    def __init__(self, folder: Path, cut: int, clock: Callable[[], float] = time.monotonic) -> None:
        self.folder, self._clock = folder, clock
        folder.mkdir(parents=True, exist_ok=True)
        self.cut = cut
        self._file = open(_path(self.folder, cut), "ab", buffering=0)  # noqa: SIM115
        self._synced = clock()

    def append(self, stamp: Stamp, block: SegmentBlock) -> None:
        """Write an insert. Raises OSError if the disk is full or fails."""
        arrays = {name: np.ascontiguousarray(array) for name, array in block.arrays.items()}
        body = save({**arrays, _STAMP: np.array(stamp, np.int64)})
        start = self._file.tell()
        rest = memoryview(_HEADER.pack(_MAGIC, len(body), zlib.crc32(body)) + body)
        try:
            while rest:  # a filling disk accepts a partial write and fails on the next
                rest = rest[self._file.write(rest) :]
        except OSError:
            self._file.truncate(start)  # a partial record would hide all later ones
            self._file.seek(start)
            raise
        if self._clock() - self._synced >= SYNC_SECONDS:
            os.fsync(self._file.fileno())
            self._synced = self._clock()

    def rotate(self) -> int:
        """Starts the file for the inserts after a checkpoint, and returns its number."""
        self._file.close()
        self.cut += 1
        self._file = open(_path(self.folder, self.cut), "ab", buffering=0)  # noqa: SIM115
        return self.cut

    def forget_before(self, cut: int) -> None:
        """Removes the files before number `cut`, whose inserts are now in a checkpoint."""
        for number in cuts(self.folder):
            if number < cut:
                _path(self.folder, number).unlink(missing_ok=True)

    def close(self) -> None:
        """Sync and close."""
        if not self._file.closed:
            os.fsync(self._file.fileno())
            self._file.close()


def cuts(folder: Path) -> list[int]:
    """Returns the numbers of a log's files in ascending order."""
    return sorted(int(path.stem.partition("_")[2]) for path in folder.glob("inserts_*.log"))


def read_log(
    folder: Path, cut: int, before: int | None = None
) -> Iterator[tuple[Stamp, SegmentBlock]]:
    """Yields the inserts of the files from `cut` up to `before`, oldest first.

    A damaged record ends its file, with a warning.
    """
    for number in cuts(folder):
        if number >= cut and (before is None or number < before):
            yield from _read_file(_path(folder, number))


def _read_file(path: Path) -> Iterator[tuple[Stamp, SegmentBlock]]:
    with open(path, "rb") as file:
        size = os.fstat(file.fileno()).st_size
        while header := file.read(_HEADER.size):
            body = None
            if len(header) == _HEADER.size:
                magic, length, checksum = _HEADER.unpack(header)
                if magic == _MAGIC and length <= size - file.tell():
                    body = file.read(length)
            if body is None or zlib.crc32(body) != checksum:
                logger.warning("%s ends in an incomplete record", path)
                return
            try:
                arrays = load(body)
                stamp = Stamp(*(int(part) for part in arrays.pop(_STAMP)))
            except (SafetensorError, KeyError, TypeError, ValueError) as error:
                logger.warning("%s holds a record that cannot be read: %r", path, error)
                return
            yield stamp, SegmentBlock(segment_columns(arrays))


def _path(folder: Path, cut: int) -> Path:
    return folder / f"inserts_{cut:06d}.log"
