"""Parses and formats GTP commands and responses, independently of the game."""

import re
from typing import NamedTuple

BLACK, WHITE = 0, 1
"""OpenSpiel's player numbers in all three games."""
COLOURS = ("black", "white")

_CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f]")  # all but tab and line feed
_RESPONSE = re.compile(r"([=?])[0-9]*(?:\s(.*))?", re.DOTALL)


class Command(NamedTuple):
    """A command from the controller."""

    id: str
    """The number that the response must repeat; empty if there is none."""
    name: str
    arguments: tuple[str, ...]


class Response(NamedTuple):
    """An engine's response to a command."""

    success: bool
    text: str


def clean(text: str) -> str:
    """Removes control characters other than line feeds, and converts tabs to spaces."""
    return _CONTROL.sub("", text).replace("\t", " ")


def parse_command(line: str) -> Command | None:
    """Parses one line. Returns None for a blank line or a comment, which gets no response."""
    words = [word for word in re.split("[ \n]", clean(line).partition("#")[0]) if word]
    if not words:
        return None
    number = words.pop(0) if words[0].isascii() and words[0].isdigit() else ""
    return Command(number, words[0] if words else "", tuple(words[1:]))


def format_response(response: Response, command_id: str = "") -> str:
    """Formats a response. Blank lines are dropped from its text, since one would end it."""
    first, *others = clean(response.text).split("\n")
    text = "\n".join([first, *(line for line in others if line.strip())])
    return f"{'=' if response.success else '?'}{command_id} {text}\n\n"


def split_response(received: str) -> tuple[Response, str] | None:
    """Returns the first response in an engine's output and the rest; None if it is incomplete.

    Raises:
        ValueError: The output is not GTP.
    """
    text = clean(received).lstrip()
    block, end, rest = text.partition("\n\n")
    found = _RESPONSE.fullmatch(block)
    if found is None and "\n" in text:
        first_line = text.partition("\n")[0]
        raise ValueError(f"{first_line[:200]!r} is not a GTP response")
    if found is None or not end:
        return None
    return Response(found[1] == "=", (found[2] or "").strip()), rest


def parse_colour(text: str) -> int:
    """Returns `BLACK` or `WHITE`. Raises ValueError for any other text."""
    for player, name in enumerate(COLOURS):
        if text.lower() in (name, name[0]):
            return player
    raise ValueError(f"{text!r} is not a colour")
