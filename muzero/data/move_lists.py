"""Reads move lists: text files with one game per line."""

import re
from collections import deque
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from muzero.data.accounting import InvalidRecord
from muzero.data.board_game import BoardGame
from muzero.data.episode import Episode
from muzero.data.move_text import MAX_GAME_BYTES, WORD, MoveText
from muzero.data.text import read_lines

# Spreadsheets write `sep=;` as a first line, and `#N/A` or `#REF!` in place of a move.
_COMMENT = re.compile(r"(?:^|\s)#(?!N/A|[A-Z/0]+[!?]).*|^sep=.$")
_MOVE_NUMBER = re.compile(r"(?<!\S)(\d{1,4})\.(?!\d)")
_MAX_HELD = 8
"""Unfinished games that are held back, in case a later line turns out to continue them."""
_NUM_STUBS = 4
"""A file has a line per turn if this many first lines have one or two moves and form a game."""


class _Line(NamedTuple):
    number: int
    text: str
    record: Episode | InvalidRecord


def read_move_lists(
    path: Path, game: BoardGame, notation: str
) -> Iterator[Episode | InvalidRecord]:
    """Yields the game of each line. Blank lines and comments after `#` are ignored.

    Raises:
        ValueError: The file cannot be read, or a game spans several lines. Skipping the invalid
            lines of such a file would leave the openings as if they were games.
    """
    held: deque[_Line] = deque()
    count = 0
    for count, line in enumerate(_lines(path, game, notation), 1):
        first = _continued(held, line, game, notation)
        start = [*held, line] if count == _NUM_STUBS == len(held) + 1 else []
        if start and all(map(_is_stub, start)) and _is_one_game(start, game, notation):
            first = held[0]
        if first is not None:
            raise ValueError(
                f"{path}, lines {first.number} to {line.number} look like parts of one game. "
                'Write one game per line, or start each game with a PGN tag such as [Event "?"]'
            )
        held.append(line)
        while len(held) > (_MAX_HELD if _is_unfinished(line) else 0):
            yield held.popleft().record
    yield from (line.record for line in held)
    if count == 0:
        yield InvalidRecord(str(path), "the file has no games")


def _lines(path: Path, game: BoardGame, notation: str) -> Iterator[_Line]:
    for number, text in read_lines(path, MAX_GAME_BYTES):
        text = _COMMENT.sub("", text)
        if not WORD.search(text):
            continue
        moves, where = MoveText(text, game, notation), f"{path}, line {number}"
        record: Episode | InvalidRecord
        try:
            record = moves.episode(where)
        except ValueError as error:
            record = InvalidRecord.from_error(f"{where}, column {moves.at + 1}", error)
        yield _Line(number, text, record)


def _is_unfinished(line: _Line) -> bool:
    return isinstance(line.record, Episode) and line.record.lacks_final_value


def _is_stub(line: _Line) -> bool:
    record = line.record
    return isinstance(record, Episode) and record.lacks_final_value and record.segment.count <= 2


def _continued(held: Sequence[_Line], line: _Line, game: BoardGame, notation: str) -> _Line | None:
    """Returns the earlier line whose game `line` evidently continues, if there is one."""
    if not held:
        return None
    if number := _MOVE_NUMBER.match(line.text.lstrip()):
        before = _MOVE_NUMBER.findall(held[-1].text)
        if len(before) > 1 and int(number[1]) == int(before[-1]) + 1:  # one number labels a game
            return held[-1]
    if isinstance(line.record, InvalidRecord):
        lines = [*held, line]
        for index, first in enumerate(held):
            if _is_one_game(lines[index:], game, notation):
                return first
    return None


def _is_one_game(lines: Sequence[_Line], game: BoardGame, notation: str) -> bool:
    try:
        MoveText(" ".join(line.text for line in lines), game, notation).episode("")
    except ValueError:
        return False
    return True
