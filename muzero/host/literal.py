"""Folders and files as people name them: taken literally from the command line, and printed so that a shell takes them back."""

import re
import shlex

_FOLDERS = ("run_dir", "resume", "init_from")
_QUOTED = re.compile(r"""(['"]).*\1""", re.DOTALL)
_ITEM = re.compile(r"""\s*('(?:\\'|[^'])*'|"(?:\\"|[^"])*"|[^,]*)\s*(?:,|$)""")


def command_line(program: str, **settings: object) -> str:
    """A command that can be pasted into a shell, whatever characters the values have."""
    return shlex.join([program, *(f"{name}={value}" for name, value in settings.items())])


def is_quoted(value: str) -> bool:
    """Whether a value is written in quotes of its own, which the shell has left."""
    return len(value) > 1 and _QUOTED.fullmatch(value) is not None


def quote_folder(argument: str) -> str:
    """`run_dir=` and `resume=` with a value that hydra takes literally; other arguments as they are."""
    name, _, value = argument.partition("=")
    if name not in _FOLDERS or value in ("", "null") or is_quoted(value):
        return argument
    return f"{name}={quote(value)}"


def quote(text: str) -> str:
    """Text as hydra's grammar quotes it: a backslash counts before a quote only."""
    escaped = re.sub(r"(\\*)('|$)", lambda m: m[1] * 2 + m[2].replace("'", "\\'"), text)
    return f"'{escaped}'"


def split_list(value: str) -> list[str]:
    """The items of `[a.txt,b (2).txt]`, each still in its quotes."""
    return [item.strip() for item in _ITEM.findall(value[1:-1])[:-1]]  # an empty one ends them
