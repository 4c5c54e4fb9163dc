"""Answers GTP commands with an agent's moves."""

import inspect
import logging
import math
import time
from collections.abc import Callable, Iterable, Sequence
from typing import TextIO

from muzero.envs.open_spiel.games.go_scoring import stones_of
from muzero.evaluation.gtp.boards import ILLEGAL, Game, GoBoard, State, empty_board, handicap_points
from muzero.evaluation.gtp.notation import Notation
from muzero.evaluation.gtp.protocol import (
    BLACK,
    Command,
    Response,
    format_response,
    parse_colour,
    parse_command,
)
from muzero.host.version import __version__
from muzero.play.gtp.clock import Clock

logger = logging.getLogger(__name__)

Choose = Callable[[State, Sequence[int], float], int]
"""Takes a state, the allowed actions and a time limit in seconds, and returns an action."""

_SYNTAX = "syntax error"
_MIN_EXPECTED_MOVES = 10
_MAX_DIGITS = 10


class Engine:
    """A GTP engine for one game and board size.

    Raises:
        ValueError: GTP does not support the game.
    """

    def __init__(
        self, game: Game, choose: Choose, now: Callable[[], float] = time.monotonic
    ) -> None:
        self._game, self._choose, self._now = game, choose, now
        self._notation = Notation(game)
        self._komi: float = game.get_parameters().get("komi", 0.0)
        self._time_settings: tuple[float, float, int] = (math.inf, 0.0, 0)
        self._clear_board()
        # A handler takes the command's arguments, and raises ValueError for a failure response.
        self._handlers: dict[str, Callable[..., str | None]] = {
            "protocol_version": lambda: "2",
            "name": lambda: "muzero-trainer",
            "version": lambda: __version__,
            "known_command": lambda name: str(name in self._handlers).lower(),
            "list_commands": lambda: "\n".join(self._handlers),
            "quit": lambda: None,
            "list_games": lambda: self._notation.game_name,
            "set_game": self._set_game,
            "boardsize": self._boardsize,
            "clear_board": self._clear_board,
            "komi": self._set_komi,
            "play": self._play,
            "genmove": self._genmove,
            "reg_genmove": lambda colour: self._generate(_colour(colour)),
            "undo": self._undo,
            "time_settings": self._set_time,
            "time_left": self._time_left,
            "final_score": lambda: self._boards[-1].score(),
            "showboard": lambda: f"\n{self._boards[-1].diagram()}",
        }
        if self._notation.game_name == "Go":
            self._handlers |= {
                "fixed_handicap": self._fixed_handicap,
                "place_free_handicap": self._place_free_handicap,
                "set_free_handicap": self._set_free_handicap,
                "final_status_list": self._final_status_list,
            }

    def serve(self, lines: Iterable[str], output: TextIO) -> None:
        """Answers commands until `quit` or the end of the input."""
        for line in lines:
            if (command := parse_command(line)) is None:
                continue
            response = self.respond(command)
            output.write(format_response(response, command.id))
            output.flush()
            if command.name == "quit" and response.success:
                return

    def respond(self, command: Command) -> Response:
        """Executes a command. One that fails changes nothing."""
        handler = self._handlers.get(command.name)
        if handler is None:
            return Response(False, "unknown command")
        try:
            inspect.signature(handler).bind(*command.arguments)
        except TypeError:
            return Response(False, _SYNTAX)
        try:
            return Response(True, handler(*command.arguments) or "")
        except ValueError as error:
            return Response(False, str(error))

    def _set_game(self, *words: str) -> None:
        if " ".join(words) != self._notation.game_name:
            raise ValueError("unsupported game")

    def _boardsize(self, width: str, height: str | None = None) -> None:
        size = _integer(width), _integer(height or width)
        if size != (self._notation.num_columns, self._notation.num_rows):
            logger.warning("This agent only plays with boardsize %s.", self._notation.size)
            raise ValueError("unacceptable size")
        self._clear_board()

    def _clear_board(self) -> None:
        self._handicap: list[int] = []
        self._moves: list[tuple[int, int]] = []
        self._replay()
        self._reset_clocks()

    def _replay(self) -> None:
        """Recomputes the position after the handicap and after each move."""
        board = empty_board(self._game, self._komi)
        for point in self._handicap:
            board = board.play(BLACK, point)
        self._boards = [board]
        for move in self._moves:
            self._boards.append(self._boards[-1].play(*move))

    def _set_komi(self, text: str) -> None:
        komi, trained = _number(text), self._game.get_parameters().get("komi")
        if trained is not None and komi not in (trained, self._komi):
            logger.warning(
                "The agent was trained with komi %g. It counts with %g before it passes, but its "
                "network still estimates positions for its own komi.",
                trained,
                komi,
            )
        self._komi = komi
        self._replay()

    def _play(self, colour: str, move: str) -> None:
        player = _colour(colour)
        if move.lower() == "resign":  # HexGui reports resignations as moves
            return
        action = self._notation.action(move)
        if action is None:
            raise ValueError(ILLEGAL)
        self._boards.append(self._boards[-1].play(player, action))
        self._moves.append((player, action))

    def _genmove(self, colour: str) -> str:
        start, player = self._now(), _colour(colour)
        move = self._generate(player)
        self._play(colour, move)
        self._clocks[player].spend(self._now() - start)
        return move

    def _generate(self, player: int) -> str:
        board, notation = self._boards[-1], self._notation
        state = board.state_for(player)
        if state is None:
            return "resign" if notation.game_name == "Hex" else "pass"
        choices = board.choices(state)
        if len(choices) == 1:
            return notation.move(choices[0])
        expected = max((notation.num_points - len(self._moves)) // 2, _MIN_EXPECTED_MOVES)
        return notation.move(self._choose(state, choices, self._clocks[player].budget(expected)))

    def _undo(self) -> None:
        if not self._moves:
            raise ValueError("cannot undo")
        self._moves.pop()
        self._boards.pop()

    def _set_time(self, main: str, period: str, stones: str) -> None:
        settings = _number(main), _number(period), _integer(stones)
        if min(settings) < 0:
            raise ValueError(_SYNTAX)
        self._time_settings = settings
        self._reset_clocks()

    def _reset_clocks(self) -> None:
        self._clocks = [Clock.start(*self._time_settings) for _ in range(2)]

    def _time_left(self, colour: str, seconds: str, stones: str) -> None:
        clock = self._clocks[_colour(colour)]
        clock.seconds_left, clock.stones_left = _number(seconds), _integer(stones)

    def _fixed_handicap(self, count: str) -> str:
        return self._place(handicap_points(self._notation.num_rows, _integer(count)))

    def _place_free_handicap(self, count: str) -> str:
        """Lets the agent choose the stones, one at a time."""
        number, board = _integer(count), self._boards[-1]
        if not 2 <= number < self._notation.num_points:
            raise ValueError("invalid number of stones")
        self._require_empty()
        points: list[int] = []
        for _ in range(number):
            state = board.state_for(BLACK)
            assert state is not None
            choices = [point for point in board.choices(state) if point < self._notation.num_points]
            points.append(self._choose(state, choices, self._clocks[BLACK].budget(10 * number)))
            board = board.play(BLACK, points[-1])
        return self._place(points)

    def _set_free_handicap(self, *moves: str) -> None:
        limit = self._notation.num_points
        points = {point for move in moves if (point := self._notation.action(move)) is not None}
        if len(points) < len(moves) or limit in points or not 2 <= len(points) < limit:
            raise ValueError("bad vertex list")
        self._place(sorted(points))

    def _place(self, handicap: list[int]) -> str:
        self._require_empty()
        self._handicap, self._moves = handicap, []
        self._replay()
        return " ".join(map(self._notation.move, handicap))

    def _require_empty(self) -> None:
        if self._stones():
            raise ValueError("board not empty")

    def _final_status_list(self, status: str) -> str:
        if status not in ("alive", "dead", "seki"):
            raise ValueError(_SYNTAX)
        return "\n".join(map(self._notation.move, self._stones())) if status == "alive" else ""

    def _stones(self) -> list[int]:
        board = self._boards[-1]
        assert isinstance(board, GoBoard)
        black, white = stones_of(board.state)
        return sorted(black | white)


def _colour(text: str) -> int:
    try:
        return parse_colour(text)
    except ValueError:
        raise ValueError(_SYNTAX) from None


def _integer(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= _MAX_DIGITS):
        raise ValueError(_SYNTAX)
    return int(text)


def _number(text: str) -> float:
    try:
        number = float(text)
    except ValueError:
        number = math.nan
    if not math.isfinite(number):
        raise ValueError(_SYNTAX)
    return number
