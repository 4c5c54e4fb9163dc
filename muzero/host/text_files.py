"""Reading of user-written text files, with the encodings and line endings that editors produce."""

import codecs
from pathlib import Path

_MARKS = {
    codecs.BOM_UTF8: "utf-8-sig",
    codecs.BOM_UTF32_LE: "utf-32",  # starts with the UTF-16 BOM, so it must be checked first
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}


def read_text(path: Path) -> str:
    """Read a text file as UTF-8, or as the encoding given by its byte order mark.

    All line endings are converted to line feeds.

    Raises:
        ValueError: If the file cannot be read or decoded. The message names the file and, for a
            decoding error, the line.
    """
    try:
        content = path.read_bytes()
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from error
    encoding = next((name for mark, name in _MARKS.items() if content.startswith(mark)), "utf-8")
    try:
        text = content.decode(encoding)
        wrong = text.find("\0")  # NUL bytes indicate UTF-16 without a byte order mark
    except UnicodeDecodeError as error:
        text, wrong = content[: error.start].decode(encoding, "ignore"), error.start
    if wrong >= 0:
        line = text[:wrong].count("\n") + 1
        raise ValueError(
            f"{path} cannot be read: line {line} is no UTF-8 text, and no byte order mark "
            "identifies its encoding; save it as UTF-8"
        )
    return text.replace("\r\n", "\n").replace("\r", "\n")
