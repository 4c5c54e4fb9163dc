"""Reads Portable Game Notation (PGN): tags, followed by moves that may span several lines."""

import re
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

from muzero.data.accounting import Cause, Change, InvalidRecord
from muzero.data.board_game import BoardGame
from muzero.data.episode import Episode
from muzero.data.move_text import MAX_GAME_BYTES, MoveText
from muzero.data.text import read_lines

# The limit on a value keeps the search linear in a line of unclosed tags.
_TAG = re.compile(r'\ufeff?\[\s*(\w+)\s*"((?:[^\\]|\\.){0,4096}?)"\s*\]')
_TAG_OR_COMMENT = re.compile(_TAG.pattern + r"|\{[^}]*\}?|;.*")
# A parenthesis directly after a name, as in `x(1,1)`, is part of that name.
_MARKUP = re.compile(r"\{|\$\d+|[!?]+|(?<=\w)\([\d,]+\)|[()]")
_STANDARD_CHESS = ("", "?", "standard", "chess", "normal", "classical", "from position")


@dataclass(slots=True)
class _Game:
    """The text of one game."""

    first_line: int
    tags: dict[str, str] = field(default_factory=dict)
    lines: list[str] = field(default_factory=list)
    """All lines from the first on, without tags and comments."""
    size: int = 0
    has_moves: bool = False

    def add(self, text: str) -> None:
        """Appends text to the last line."""
        self.lines[-1] += text
        self.has_moves |= bool(text.strip())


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
    """Splits a file where a tag outside comments follows moves or is repeated."""
    game: _Game | None = None
    for number, line, code in _with_code(read_lines(path, MAX_GAME_BYTES)):
        if game is None and code.strip()[:1] in ("", "#"):
            continue
        game = game or _Game(number)
        game.lines.append("")
        end = 0
        for tag in _TAG.finditer(code):
            game.add(code[end : tag.start()])
            if game.has_moves or tag[1].lower() in game.tags:
                yield game
                game = _Game(number, lines=[""])
            game.tags[tag[1].lower()] = tag[2].strip()
            end = tag.end()
        game.add(code[end:])
        game.size += len(line) + 1
        if game.size > MAX_GAME_BYTES:
            raise ValueError(
                f"{path}, line {game.first_line}: the PGN game is longer than {MAX_GAME_BYTES:,} "
                'bytes; start each game with a tag such as [Event "?"]'
            )
    if game is not None:
        yield game


def _with_code(lines: Iterator[tuple[int, str]]) -> Iterator[tuple[int, str, str]]:
    """Adds to each numbered line its text without comments. An unclosed comment leaves its `{`."""
    ahead: deque[tuple[int, str]] = deque()
    is_in_comment = False
    is_damaged = False  # until the next tag, so that no line is read ahead again and again
    while numbered := ahead.popleft() if ahead else next(lines, None):
        number, line = numbered
        text = "{" * is_in_comment + line.rstrip("\x1a")
        code = "" if text.startswith("%") else _TAG_OR_COMMENT.sub(_without_comment, text)
        is_damaged = is_damaged and not _TAG.search(code)
        if is_damaged or not code.endswith("{"):
            is_in_comment = False
        elif "}" in line or not is_in_comment:
            is_in_comment = _is_closed(ahead, lines)
            is_damaged = not is_in_comment
        yield number, line, code.removesuffix("{") if is_in_comment else code


def _without_comment(found: re.Match[str]) -> str:
    text = found[0]
    if found[1]:  # the name of a tag
        return text
    return "{" if text[0] == "{" and text[-1] != "}" else " "


def _is_closed(ahead: deque[tuple[int, str]], lines: Iterator[tuple[int, str]]) -> bool:
    """Reads ahead to the end of a comment, so that an unclosed one swallows no other game."""
    read = []
    size = 0
    has_tags = False
    is_closed = False
    while not is_closed and (numbered := ahead.popleft() if ahead else next(lines, None)):
        read.append(numbered)
        text, brace, _ = numbered[1].partition("}")
        size += len(text) + 1
        has_tags |= _TAG.search(text) is not None
        if size > MAX_GAME_BYTES or (has_tags and "{" in text):  # a comment of the next game
            break
        is_closed = bool(brace)
    ahead.extendleft(reversed(read))
    return is_closed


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
    """Blanks annotations and variations. Also returns whether there were variations."""
    parts, end, depth, has_variations = [], 0, 0, False
    for found in _MARKUP.finditer(text):
        between, markup, end = text[end : found.start()], found[0], found.end()
        parts.append(_blank(between) if depth else between)
        is_name = len(markup) > 1 and markup[0] == "("
        parts.append(markup if is_name and not depth else _blank(markup))
        depth += (markup == "(") - (markup == ")")
        has_variations |= markup == "("
        if markup == "{":
            raise ValueError("a comment is not closed: a '}' is missing")
        if depth < 0:
            raise ValueError("a ')' closes no variation")
    if depth:
        raise ValueError("a variation is not closed: a ')' is missing")
    return "".join(parts) + text[end:], has_variations


def _blank(text: str) -> str:
    return re.sub(r".", " ", text)
