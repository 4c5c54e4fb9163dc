"""Reads the text files that users write."""

from pathlib import Path


def read_text(path: Path) -> str:
    """Returns the text of a UTF-8 file, without a byte order mark and with line feeds.

    Raises:
        ValueError: The file cannot be read, or is not UTF-8. The message names the file.
    """
    wrong_encoding = f"{path} is not UTF-8 text; save it as UTF-8"
    try:
        text = path.read_text(encoding="utf-8-sig")
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise ValueError(wrong_encoding) from error
    if "\0" in text:  # UTF-16 without a byte order mark is valid UTF-8
        raise ValueError(wrong_encoding)
    return text
