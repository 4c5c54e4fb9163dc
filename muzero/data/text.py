"""Streams text files, with the encodings and line endings that editors produce."""

import codecs
from collections.abc import Iterator
from pathlib import Path

from muzero.data.compression import ERRORS, open_decompressed

CHUNK_BYTES = 1 << 16
_WIDE_ENCODINGS = {
    codecs.BOM_UTF32_LE: "utf-32",  # starts with the UTF-16 BOM, so it must be checked first
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}


def read_chunks(path: Path) -> Iterator[bytes]:
    """Yields a file in pieces, in an ASCII-compatible encoding and with line feeds as line ends.

    Moves are ASCII in every format, so other characters need not be decoded. Compressed files
    are decompressed.

    Raises:
        ValueError: The file cannot be read, or is not text.
    """
    after_return = False
    try:
        for chunk in _decoded(path):
            if b"\0" in chunk:
                raise ValueError(
                    f"{path} is not a text file, or is UTF-16 without a byte order mark. Recorded "
                    "data must be SGF, PGN, move lists, Minari datasets or runs; save text as "
                    "UTF-8"
                )
            rest = chunk.removeprefix(b"\n") if after_return else chunk
            after_return = chunk.endswith(b"\r")
            if rest:
                yield rest.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
    except (*ERRORS, UnicodeDecodeError) as error:
        reason = getattr(error, "strerror", None) or error
        raise ValueError(f"{path} cannot be read: {reason}") from error


def read_lines(path: Path, max_bytes: int) -> Iterator[tuple[int, str]]:
    """Yields each line with its number, from 1.

    Raises:
        ValueError: As `read_chunks` does, and if a line is longer than `max_bytes`.
    """
    number, pending = 0, b""
    for chunk in read_chunks(path):
        *lines, pending = (pending + chunk).split(b"\n")
        for line in lines:
            number += 1
            yield number, _text(line)
        if len(pending) > max_bytes:
            raise ValueError(
                f"{path}, line {number + 1} is longer than {max_bytes:,} bytes; write one game "
                "per line"
            )
    if pending:
        yield number + 1, _text(pending)


def _text(line: bytes) -> str:
    try:
        return line.decode("utf-8-sig")  # concatenated files have a mark at the start of each
    except UnicodeDecodeError:
        return line.decode("latin-1")


def _decoded(path: Path) -> Iterator[bytes]:
    with open_decompressed(path) as file:
        chunk = file.read(CHUNK_BYTES)
        name = next((name for mark, name in _WIDE_ENCODINGS.items() if chunk.startswith(mark)), "")
        decoder = codecs.getincrementaldecoder(name)() if name else None
        while chunk:
            yield chunk if decoder is None else decoder.decode(chunk).encode()
            chunk = file.read(CHUNK_BYTES)
        if decoder is not None:
            decoder.decode(b"", final=True)
