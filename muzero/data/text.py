"""Streams game records, which may be compressed. All line endings become line feeds."""

import io
from collections.abc import Callable, Iterator
from pathlib import Path

from muzero.data.compression import ERRORS, open_decompressed

CHUNK_BYTES = 1 << 16


def read_lines(path: Path, max_length: int) -> Iterator[tuple[int, str]]:
    """Yields each line of a UTF-8 file with its number, from 1.

    Undecodable bytes are replaced. Moves are ASCII, so that affects only names and comments.

    Raises:
        ValueError: The file cannot be read, is not text, or has a line longer than `max_length`.
    """
    lines = _read(path, "utf-8-sig", lambda file: file.readline(max_length + 1))
    for number, line in enumerate(lines, 1):
        line = line.removesuffix("\n")
        if len(line) > max_length:
            raise ValueError(
                f"{path}, line {number} is longer than {max_length:,} characters; write one game "
                "per line"
            )
        yield number, line.removeprefix("\ufeff")  # concatenated files have one mark each


def read_chunks(path: Path) -> Iterator[bytes]:
    """Yields a file in undecoded pieces, since each SGF game declares its own character set.

    Raises:
        ValueError: The file cannot be read, or is not text.
    """
    # Latin-1 maps each byte to one character and back.
    for chunk in _read(path, "latin-1", lambda file: file.read(CHUNK_BYTES)):
        yield chunk.encode("latin-1")


def _read(path: Path, encoding: str, read: Callable[[io.TextIOBase], str]) -> Iterator[str]:
    try:
        with io.TextIOWrapper(open_decompressed(path), encoding, errors="replace") as file:
            while text := read(file):
                if "\0" in text:
                    raise ValueError(
                        f"{path} is binary or UTF-16. Recorded data must be SGF, PGN, move lists, "
                        "Minari datasets or runs; save text as UTF-8"
                    )
                yield text
    except EOFError as error:
        raise ValueError(
            f"{path} cannot be read: it is truncated; data.max_steps reads only its start"
        ) from error
    except ERRORS as error:
        reason = getattr(error, "strerror", None) or error
        raise ValueError(f"{path} cannot be read: {reason}") from error
