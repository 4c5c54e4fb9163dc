"""Plays the moves of one game from text, as it appears in move lists and PGN."""

import re

from muzero.data.accounting import Cause, Change, RecordError
from muzero.data.board_game import BoardGame, Playthrough
from muzero.data.episode import Episode
from muzero.data.go_scores import parse_result
from muzero.envs.open_spiel.games.chess_moves import parse_move
from muzero.envs.open_spiel.games.fen import without_claimable_draw
from muzero.envs.states import State

MAX_GAME_BYTES = 1 << 22
_SEPARATOR = r"""\s,;|"'\[\]“”‘’\u200b\x1a"""
# Separators and move numbers such as `12.` or `12...`
_GAP = re.compile(rf"(?:[{_SEPARATOR}]+|\d+\.+(?!\d))*")
_END = re.compile(rf"[{_SEPARATOR}]|$")
WORD = re.compile(rf"[^{_SEPARATOR}]+")
_EMPTY_CELL = re.compile(r"(?:^|[,;]) *[,;]")
_RESULT = re.compile(r"(\d{1,4})[-–:](\d{1,4})|1/2-1/2|½-½|\*|[bw]\+[\w.]*|draw", re.IGNORECASE)
_POINT = re.compile(
    r"(?:([bw])\s+)?([a-z]\d{1,2}(?!\d)|pass|swap(?:-pieces)?|resign|pa|ps|--)", re.IGNORECASE
)
_NUMBER = re.compile(r"([0-9]+)(?:\.0)?")  # pandas writes floats if games differ in length
_LONGEST_ID = 9


class MoveText:
    """Plays a game from left to right, since the position determines what a name means."""

    def __init__(self, line: str, game: BoardGame, notation: str) -> None:
        self._line, self._game, self._notation = line, game, notation
        self._played = Playthrough(game)
        self._outcome: int | None = None
        self._is_first = True
        self._after_draw: State | None = None
        self.at = 0
        """Offset of the text that is being read."""

    def episode(self, where: str, declared_result: str = "") -> Episode:
        """Raises ValueError at the first text that is not a legal move or a final result.

        Args:
            declared_result: A result from outside the text, such as a PGN tag.
        """
        while word := self._next_word(self.at):
            if _EMPTY_CELL.search(self._line, self.at, word.start()):
                raise ValueError("a move is missing between two separators")
            self.at = word.start()
            try:
                self.at = self._read(word)
            except ValueError as error:
                word = WORD.match(self._line, self.at) or word
                raise ValueError(f"{word[0][:12]!r}: {error}") from error
            self._is_first = False
        outcomes = {self._outcome}
        if declared_result not in ("", "?"):
            if not (result := _RESULT.fullmatch(declared_result.replace(" ", ""))):
                raise ValueError(
                    f"the result {declared_result!r} is not valid; write 1-0, 34-30, 1/2-1/2 or *"
                )
            outcomes.add(self._parse_result(result))
        outcomes.discard(None)
        if len(outcomes) > 1:
            raise ValueError(f"the result {declared_result!r} contradicts the one after the moves")
        return self._played.episode(where, next(iter(outcomes), None))

    def _next_word(self, start: int) -> re.Match[str] | None:
        gap = _GAP.match(self._line, start)
        assert gap is not None
        return WORD.match(self._line, gap.end())

    def _read(self, word: re.Match[str]) -> int:
        """Reads the moves or the result that start at `word`, and returns where they end."""
        game, number = self._game, _NUMBER.fullmatch(word[0])
        if number and game.name == "connect_four":
            return self._read_columns(word, number[1])
        if game.notation is not None and (point := _POINT.match(self._line, self.at)):
            return self._read_point(point)
        if game.is_chess and self._play_chess(word[0]):
            return word.end()
        named = None
        if game.notation is None and not (number and self._notation == "ids"):
            named = self._longest_name()
        if number and self._notation != "names" and len(number[1]) <= _LONGEST_ID:
            if named is None:
                named = int(number[1]), word.end()
            elif named[1] == word.end() and named[0] != int(number[1]):
                raise _ambiguous("the name of a move")
            elif "," in self._line[self.at : named[1]] and self._has_only_numbers():
                raise _ambiguous("the start of a name")
        if named is not None:
            self._played.play(named[0])
            return named[1]
        if (result := _RESULT.fullmatch(word[0])) and game.spec.num_players == 2:
            return self._finish(self._parse_result(result), word.end())
        state = self._played.state
        if state.is_terminal():
            raise ValueError("the game is already over")
        examples = ", ".join(state.action_to_string(each) for each in state.legal_actions()[:4])
        raise ValueError(f"this is not a legal move of {game.name}, such as {examples}")

    def _play_chess(self, text: str) -> bool:
        """Plays `text` if it is a legal move. Those after an unclaimed draw are only checked."""
        state = without_claimable_draw(self._after_draw or self._played.state)
        if (action := parse_move(state, text)) is None:
            return False
        if state is self._played.state:
            self._played.play(action)
        else:
            self._after_draw = state.child(action)
            self._played.changes.add(Change.DRAWN_EARLY)
        return True

    def _has_only_numbers(self) -> bool:
        """Whether the line is numbers with one kind of separator, so that pairs do not show."""
        return re.search(r"\d\s+\d|\d[;|\"']|,\s", self._line) is None

    def _read_columns(self, word: re.Match[str], number: str) -> int:
        """Reads Connect Four's digit strings, which number the columns from 1."""
        following = self._next_word(word.end())
        is_alone = self._is_first and not (following and _NUMBER.fullmatch(following[0]))
        if self._notation == "auto" and not is_alone:
            raise _ambiguous("a column counted from 1")
        first, columns = int(self._notation != "ids"), self._game.spec.num_actions
        is_wide = first + columns > 10
        for digits in [number[:_LONGEST_ID]] if is_wide else number:
            if not 0 <= int(digits) - first < columns:
                reason = f"the columns are {first} to {first + columns - 1}"
                if int(digits) < first:
                    hint = "set data.notation=ids if they start at 0"
                    raise RecordError(Cause.SETTING, f"{reason}; {hint}")
                raise ValueError(reason)
            self._played.play(int(digits) - first)
            self.at += len(digits)
        return word.end()

    def _read_point(self, point: re.Match[str]) -> int:
        game, move = self._game, point[2].lower()
        assert game.notation is not None
        colour = None if point[1] is None else "bw".index(point[1].lower())
        if move == "resign":
            loser = self._played.next_colour if colour is None else colour
            return self._finish(None if loser < 0 else (-1, 1)[loser], point.end())
        action = game.notation.action("pass" if move in ("pa", "ps", "--") else move)
        if action is None:
            size = f"{game.notation.num_columns}x{game.notation.num_rows}"
            reason = f"this is not a move of {game.name} on the run's {size} board"
            raise RecordError(Cause.OTHER_GAME, reason)
        self._played.play_point(action, colour)
        return point.end()

    def _longest_name(self) -> tuple[int, int] | None:
        """Returns the legal action whose OpenSpiel name starts here, and where that name ends."""
        state, line, at = self._played.state, self._line, self.at
        matches = []
        for action in state.legal_actions():
            name = state.action_to_string(action).strip()
            text = line[at : at + len(name)]
            if name and text.lower() == name.lower() and _END.match(line, at + len(name)):
                matches.append((len(name), text == name, action))  # case matters in chess
        if not matches:
            return None
        best = max(matches)
        if sum(match[:2] == best[:2] for match in matches) > 1:
            raise ValueError("several legal moves have this name; write action ids instead")
        return best[2], at + best[0]

    def _parse_result(self, result: re.Match[str]) -> int | None:
        """Returns the outcome for player 0."""
        text = result[0].lower()
        if text[0] in "bw":
            if self._game.notation is None:
                raise ValueError("write the result as 1-0, 0-1 or 1/2-1/2")
            return parse_result(text)
        if result[1] is None:
            return None if text == "*" else 0
        lead = int(result[1]) - int(result[2])
        return ((lead > 0) - (lead < 0)) * (1, -1)[self._played.first_player]

    def _finish(self, outcome: int | None, end: int) -> int:
        if self._next_word(end):
            raise ValueError("the result must be the last entry of the line")
        self._outcome = outcome
        return end


def _ambiguous(meaning: str) -> RecordError:
    return RecordError(
        Cause.SETTING,
        f"this number could be {meaning} or an action id counted from 0; set data.notation=names "
        "or data.notation=ids",
    )
