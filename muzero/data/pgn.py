"""Reads Portable Game Notation (PGN): tags, followed by moves that may span several lines."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

from muzero.data.accounting import Cause, Change, InvalidRecord
from muzero.data.board_game import BoardGame
from muzero.data.episode import Episode
from muzero.data.move_text import MAX_GAME_BYTES, MoveText
from muzero.data.text import read_lines

_TAG = re.compile(r'\s*\[\s*(\w+)\s*"((?:[^\\]|\\.)*?)"\s*\]')
# A parenthesis directly after a name, as in `x(1,1)`, is part of that name.
_MARKUP = re.compile(r"\{[^}]*\}?|;.*|\$\d+|[!?]+|(?<=\w)\([\d,]+\)|[()]")
_STANDARD_CHESS = ("", "?", "standard", "chess", "normal", "classical", "from position")


@dataclass(slots=True)
class _Game:
    """The text of one game."""

    first_line: int
    tags: dict[str, str] = field(default_factory=dict)
    lines: list[str] = field(default_factory=list)
    """All lines from the first on, with blanks in place of the tags."""
    size: int = 0
    has_moves: bool = False


def read_pgn(path: Path, game: BoardGame, notation: str) -> Iterator[Episode | InvalidRecord]:
    """Yields the main line of each game in a file.

    Raises:
        ValueError: The file cannot be read.
    """
    number = 0
    for number, record in enumerate(_games(path), 1):
        yield _episode(record, f"{path}, game {number}", game, notation)
    if number == 0:
        yield InvalidRecord(str(path), "the file has no PGN game")


def _games(path: Path) -> Iterator[_Game]:
    """Splits a file where a tag follows moves or is repeated."""
    game: _Game | None = None
    for number, line in read_lines(path, MAX_GAME_BYTES):
        line = "" if line.startswith("%") else line.rstrip("\x1a")
        if game is None and (not line.strip() or line.lstrip().startswith((";", "#"))):
            continue
        game, end = game or _Game(number), 0
        while tag := _TAG.match(line, end):
            if game.has_moves or tag[1].lower() in game.tags:
                yield game
                game = _Game(number)
            game.tags[tag[1].lower()], end = tag[2].strip(), tag.end()
        game.lines.append(" " * end + line[end:])
        game.has_moves |= line[end:].strip()[:1] not in ("", ";")
        game.size += len(line) + 1
        if game.size > MAX_GAME_BYTES:
            raise ValueError(
                f"{path}, line {game.first_line}: the PGN game is longer than {MAX_GAME_BYTES:,} "
                'bytes; start each game with a tag such as [Event "?"]'
            )
    if game is not None:
        yield game


def _episode(record: _Game, name: str, game: BoardGame, notation: str) -> Episode | InvalidRecord:
    where = f"{name} (line {record.first_line})"
    if "fen" in record.tags and record.tags["fen"] != str(game.game.new_initial_state()):
        reason = "it starts from a FEN position, but only the game's initial position is supported"
        return InvalidRecord(where, reason, Cause.OTHER_GAME)
    variant = record.tags.get("variant", "")
    if game.is_chess and variant.lower() not in _STANDARD_CHESS:
        return InvalidRecord(where, f"it is a game of {variant[:40]!r}", Cause.OTHER_GAME)
    try:
        text, has_variations = _main_line("\n".join(record.lines))
    except ValueError as error:
        return InvalidRecord(where, str(error))
    if "termination" in record.tags and text.strip() == record.tags.get("result"):
        return InvalidRecord(where, "the game has no moves", Cause.UNPLAYED)
    moves = MoveText(text, game, notation)
    try:
        episode = moves.episode(where, record.tags.get("result", ""))
    except ValueError as error:
        line = record.first_line + text.count("\n", 0, moves.at)
        return InvalidRecord.from_error(f"{name}, line {line}", error)
    if has_variations:
        return replace(episode, changes=episode.changes | {Change.VARIATIONS})
    return episode


def _main_line(text: str) -> tuple[str, bool]:
    """Blanks comments, annotations and variations. Also returns whether there were variations."""
    parts, end, depth, has_variations = [], 0, 0, False
    for found in _MARKUP.finditer(text):
        between, markup, end = text[end : found.start()], found[0], found.end()
        parts.append(_blank(between) if depth else between)
        is_name = len(markup) > 1 and markup[0] == "("
        parts.append(markup if is_name and not depth else _blank(markup))
        depth += (markup == "(") - (markup == ")")
        has_variations |= markup == "("
        if markup[0] == "{" and markup[-1] != "}":
            raise ValueError("a comment is not closed: a '}' is missing")
        if depth < 0:
            raise ValueError("a ')' closes no variation")
    if depth:
        raise ValueError("a variation is not closed: a ')' is missing")
    return "".join(parts) + text[end:], has_variations


def _blank(text: str) -> str:
    return re.sub(r".", " ", text)
