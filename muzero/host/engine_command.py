"""Parses the name of a GTP opponent, `gtp:<command line>`, without a shell."""

import os
import re
import shlex
import shutil
import zlib
from pathlib import Path

PREFIX = "gtp:"
_GAMES_DIRECTORY = "/usr/games"  # Debian installs engines here, and omits it from root's PATH
_MAX_LABEL = 60


class EngineError(ValueError):
    """A running engine crashed, timed out, or violated the protocol or the rules."""


def split_command(name: str) -> list[str]:
    """Returns the program and its arguments, split at spaces outside of quotes.

    Raises:
        ValueError: The command is empty or has an unclosed quote.
    """
    try:
        words = shlex.split(name.removeprefix(PREFIX))
    except ValueError as error:
        raise ValueError(f"the opponent {name!r} cannot be parsed: {error}") from error
    if not words:
        raise ValueError(
            f"the opponent {name!r} names no program; write, for example, "
            '"gtp:gnugo --mode gtp", including the quotes'
        )
    return words


def find_command(name: str) -> list[str]:
    """Returns the path of the program, followed by its arguments.

    Raises:
        ValueError: The command is invalid, or the program is not installed.
    """
    program, *arguments = split_command(name)
    path = shutil.which(os.path.expanduser(program)) or shutil.which(program, path=_GAMES_DIRECTORY)
    if path is None:
        raise ValueError(
            f"the opponent {name!r} needs the program {program!r}, which was not found or is not "
            "executable; install it or give its full path (on Debian and Ubuntu, the package gnugo "
            "provides gnugo, and grhino provides gtp-rhino)"
        )
    return [path, *arguments]


def engine_label(name: str) -> str:
    """Returns a short name for metrics and files, such as `gtp_gnugo-mode-gtp`."""
    words = " ".join(Path(word).name for word in split_command(name))
    label = re.sub(r"[^A-Za-z0-9]+", "-", words).strip("-")
    if len(label) > _MAX_LABEL:
        label = f"{label[:_MAX_LABEL]}-{zlib.crc32(label.encode()):08x}"
    return f"gtp_{label}"
