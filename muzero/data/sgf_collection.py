"""Splits an SGF file into games without holding all of it in memory. sgfmill parses each game."""

import codecs
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from sgfmill import sgf_grammar

from muzero.data.accounting import InvalidRecord
from muzero.data.text import read_chunks

Node = dict[str, list[bytes]]
"""The raw values of each property."""

MAX_GAME_BYTES = 1 << 25
"""Limit for one game with its comments and variations."""
_FIRST_WINDOW = 1 << 12
_LOOKAHEAD = 256  # longer than any token that is not a value
_START = re.compile(rb"\(\s*;")
_ROOT = re.compile(rb"\(\s*;(?=[^;()]{0,200}?(?<![A-Z])(?:GM|FF|SZ)\s*\[)")
_MOVE = re.compile(rb";\s*[BW]\s*\[")
_CHARSET = re.compile(rb"(?<![A-Z])CA\s*\[([\w -]+)\]")
# In these character sets, the second byte of a character can equal `\` or `]`. A `]` before a
# property always ends its value, so that a broken character cannot hide a move or the result.
_NOT_THE_END = rb"(?!\][\s;()]*[A-Z]+\[)"
_JAPANESE = re.compile(rb"[\x81-\x9f\xe0-\xfc]" + _NOT_THE_END + rb"[\x40-\xfc]")
_CHINESE = re.compile(rb"[\x81-\xfe]" + _NOT_THE_END + rb"[\x40-\xfe]")
_DOUBLE_BYTES = {
    **dict.fromkeys(("shift_jis", "cp932", "shift_jis_2004", "shift_jisx0213"), _JAPANESE),
    **dict.fromkeys(("gb2312", "gbk", "gb18030", "big5", "cp950", "big5hkscs"), _CHINESE),
}


class SgfGame(NamedTuple):
    """The main line of a game."""

    where: str
    nodes: list[Node]
    has_variations: bool


def read_collection(path: Path) -> Iterator[SgfGame | InvalidRecord]:
    """Yields each game. Text between games is ignored."""
    stream, number = _Stream(path), 0
    while True:
        skipped_moves = stream.skip_to(_START)
        if skipped_moves is not None:
            yield InvalidRecord(f"{path}, line {skipped_moves}", "a move is outside of any game")
        if not stream.peek(1):
            break
        number += 1
        where = f"{path}, game {number} (line {stream.line})"
        try:
            tree = sgf_grammar.parse_sgf_game(_next_game(stream))
            nodes = list(sgf_grammar.main_sequence_iter(tree))
        except _SyntaxError as error:
            yield InvalidRecord(where, str(error))
            stream.advance(1)
            stream.skip_to(_ROOT)
        except ValueError as error:
            if stream.has_failed:
                raise
            yield InvalidRecord(where, f"invalid SGF: {error}")
        else:
            while len(tree.children) == 1:  # some servers nest every move
                tree = tree.children[0]
            yield SgfGame(where, nodes, has_variations=bool(tree.children))
    if number == 0:
        yield InvalidRecord(str(path), "the file has no SGF game, which would start with '(;'")


class _SyntaxError(ValueError):
    """The end of a game cannot be found."""


class _Stream:
    """A file with lookahead and a line counter."""

    def __init__(self, path: Path) -> None:
        self._chunks, self._buffer, self._at = read_chunks(path), b"", 0
        self.line = 1
        self.has_failed = False
        """Whether reading the file raised an error."""

    def peek(self, size: int) -> bytes:
        """Returns the next `size` bytes; fewer only at the end of the file."""
        missing = size - (len(self._buffer) - self._at)
        if missing > 0:
            parts, self.has_failed = [self._buffer[self._at :]], True
            while missing > 0 and (chunk := next(self._chunks, b"")):
                parts.append(chunk)
                missing -= len(chunk)
            self._buffer, self._at, self.has_failed = b"".join(parts), 0, False
        return self._buffer[self._at : self._at + size]

    def advance(self, size: int) -> None:
        self.line += self._buffer.count(b"\n", self._at, self._at + size)
        self._at += size

    def skip_to(self, pattern: re.Pattern[bytes]) -> int | None:
        """Advances to `pattern` or the end. Returns the line of the first move skipped, if any."""
        line = None
        while True:
            window = self.peek(_FIRST_WINDOW)
            found, is_last = pattern.search(window), len(window) < _FIRST_WINDOW
            end = found.start() if found else len(window) - (0 if is_last else _LOOKAHEAD)
            if line is None and (move := _MOVE.search(window, 0, end)):
                line = self.line + window.count(b"\n", 0, move.start())
            self.advance(end)
            if found or is_last:
                return line


def _next_game(stream: _Stream) -> bytes:
    """Returns the game that starts at the stream's position, and advances past it."""
    size = _FIRST_WINDOW
    while True:
        window = stream.peek(size)
        text = _without_double_bytes(window)
        tokens, end = sgf_grammar.tokenise(text)
        if tokens.count(("D", b"(")) == tokens.count(("D", b")")):
            stream.advance(end)
            return text[:end]
        rest = text[end:].lstrip()
        has_next_root = any(tokens.count(("I", name)) > 1 for name in (b"GM", b"FF", b"SZ"))
        may_continue = rest.startswith(b"[") or len(rest) < _LOOKAHEAD
        if has_next_root or (len(window) < size and rest[:1] in (b"", b"[")):
            raise _SyntaxError("the game is not closed: a ']' or ')' is missing")
        if len(window) < size or not may_continue:
            line = stream.line + text.count(b"\n", 0, len(text) - len(rest))
            raise _SyntaxError(f"invalid SGF in line {line}, at {rest[:20].decode('latin-1')!r}")
        if size >= MAX_GAME_BYTES:
            raise _SyntaxError(f"the game is longer than {MAX_GAME_BYTES:,} bytes")
        size *= 2


def _without_double_bytes(window: bytes) -> bytes:
    """Blanks the characters that would confuse a bytewise parser, keeping all offsets."""
    move = _MOVE.search(window)
    declared = _CHARSET.search(window, 0, move.start() if move else len(window))
    if declared is None or window.isascii():
        return window
    try:
        pattern = _DOUBLE_BYTES.get(codecs.lookup(declared[1].decode()).name)
    except LookupError:  # only comments and names depend on it
        return window
    return window if pattern is None else pattern.sub(b"??", window)
