"""Parses the names of external opponents: `gtp:<command>`, `uci:<command>` and `gnubg`."""

import os
import re
import shlex
import shutil
import zlib
from pathlib import Path

GTP = "gtp:"
UCI = "uci:"
PREFIXES = (GTP, UCI)
"""These are followed by a command line, which starts without a shell."""
PYTHON = "python:"
"""Is followed by `<module>:<function>`."""
GNUBG = "gnubg"
_GNUBG_PLIES = ("0", "1", "2", "3", "4")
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
        words = shlex.split(name.partition(":")[2])
    except ValueError as error:
        raise ValueError(f"the opponent {name!r} cannot be parsed: {error}") from error
    if not words:
        raise ValueError(
            f"the opponent {name!r} names no program; write, for example, "
            '"gtp:gnugo --mode gtp" or "uci:stockfish", including the quotes'
        )
    return words


def find_program(program: str) -> str | None:
    """Returns the path of an installed program; None if there is none."""
    return shutil.which(os.path.expanduser(program)) or shutil.which(program, path=_GAMES_DIRECTORY)


def find_command(name: str) -> list[str]:
    """Returns the path of the program, followed by its arguments.

    Raises:
        ValueError: The command is invalid, or the program is not installed.
    """
    program, *arguments = split_command(name)
    path = find_program(program)
    if path is None:
        raise ValueError(
            f"the opponent {name!r} needs the program {program!r}, which was not found or is not "
            "executable; install it or give its full path (on Debian and Ubuntu, the package gnugo "
            "provides gnugo, grhino provides gtp-rhino, and stockfish provides stockfish)"
        )
    return [path, *arguments]


def is_gnubg(name: str) -> bool:
    """Returns whether an opponent's name selects GNU Backgammon."""
    return name.partition(":")[0] == GNUBG


def gnubg_plies(name: str) -> int:
    """Returns the search depth of `gnubg` or `gnubg:<plies>`. Raises ValueError if invalid."""
    plies = "0" if name == GNUBG else name.partition(":")[2]
    if plies not in _GNUBG_PLIES:
        raise ValueError(
            f"the opponent {name!r} must be gnubg, or gnubg:<plies> with 0 to {_GNUBG_PLIES[-1]} "
            "plies, such as gnubg:2"
        )
    return int(plies)


def engine_label(name: str) -> str:
    """Returns a short name for metrics and files, such as `gtp_gnugo-mode-gtp`."""
    words = " ".join(Path(word).name for word in split_command(name))
    label = re.sub(r"[^A-Za-z0-9]+", "-", words).strip("-")
    if len(label) > _MAX_LABEL:
        label = f"{label[:_MAX_LABEL]}-{zlib.crc32(label.encode()):08x}"
    return f"{name.partition(':')[0]}_{label}"
