"""Answers UCI commands with an agent's moves."""

import math
import re
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TextIO

from muzero.envs.open_spiel.games.chess_moves import WHITE, parse_move
from muzero.envs.open_spiel.games.fen import (
    drawn_moves,
    state_from_fen,
    without_claimable_draw,
    without_stale_rights,
)
from muzero.envs.states import State
from muzero.evaluation.play_search import MAX_SIMULATIONS
from muzero.host.version import __version__
from muzero.play.uci.limits import Limits
from muzero.play.uci.search import NO_MOVE, Analyse, MoveSearch, Request

DEFAULT_SIMULATIONS = 800
_DEFAULT_OVERHEAD = 20
_RANGES = {"Simulations": (1, MAX_SIMULATIONS), "Move Overhead": (0, 60_000)}
_WITHOUT_EFFECT = {
    "Ponder": "check default false",
    "Threads": "spin default 1 min 1 max 1024",
    "Hash": "spin default 16 min 1 max 33554432",
    "SyzygyPath": "string default <empty>",
    "UCI_ShowWDL": "check default false",
}
"""Controllers such as lichess-bot set these, and give up if they are not declared."""
_MAX_MESSAGE = 300


class Engine:
    """A UCI engine. An invalid command gets an `info string`, and the engine continues.

    Args:
        start: The initial position of chess.
        warm_up: Prepares `analyse` for a number of simulations; see `Analyst.warm_up`.
        num_simulations: The default of the option `Simulations`, which limits each search.
        is_anytime: See `Analyst.is_anytime`.
        seconds: The time of a move for which the controller gives no limit.
        uses_clock: Whether a time replaces `Simulations`, until the controller sets that option.
    """

    def __init__(
        self,
        start: State,
        analyse: Analyse,
        warm_up: Callable[[int], None],
        num_simulations: int,
        output: TextIO,
        *,
        is_anytime: bool = False,
        seconds: float = math.inf,
        uses_clock: bool = False,
    ) -> None:
        self._is_anytime = is_anytime
        self._uses_clock = uses_clock and is_anytime
        self._seconds = seconds
        self._start = start
        self._analyse = analyse
        self._prepare = warm_up
        self._output = output
        self._writing = threading.Lock()
        self._options = {"Simulations": num_simulations, "Move Overhead": _DEFAULT_OVERHEAD}
        self._state: State | None = start
        self._thread = ThreadPoolExecutor(1)
        self._search: MoveSearch | None = None
        self._running: Future[None] | None = None
        self._handlers: dict[str, Callable[[list[str]], None]] = {
            "uci": lambda _: self._introduce(),
            "isready": lambda _: self._send("readyok"),
            "debug": lambda _: None,
            "register": lambda _: None,
            "setoption": self._set_option,
            "ucinewgame": lambda _: self._set_position(["startpos"]),
            "position": self._set_position,
            "go": self._go,
            "ponderhit": lambda _: self._ponderhit(),
            "stop": lambda _: self._finish(MoveSearch.stop),
        }

    def serve(self, lines: Iterable[str]) -> None:
        """Answers commands until `quit`, or until the input and the last search have ended."""
        with self._thread:
            self._warm_up()
            try:
                for words in map(str.split, lines):
                    if words[:1] == ["quit"]:
                        return
                    if words:
                        self._execute(words[0], words[1:])
                self._finish(MoveSearch.stop_waiting)
            finally:
                self._finish(MoveSearch.stop)

    def _execute(self, command: str, arguments: list[str]) -> None:
        if command not in self._handlers:
            self._warn(f"unknown command {command!r}; use {', '.join(self._handlers)} or quit")
            return
        try:
            self._handlers[command](arguments)
        except ValueError as error:
            self._warn(str(error))

    def _send(self, line: str) -> None:
        with self._writing:
            self._output.write(f"{line}\n")
            self._output.flush()

    def _warn(self, message: str) -> None:
        self._send(f"info string {' '.join(message.split())[:_MAX_MESSAGE]}")

    def _warm_up(self) -> None:
        """Loads the kernels and allocates the model, which must not happen on the game's clock."""
        self._thread.submit(self._prepare, self._options["Simulations"]).result()

    def _introduce(self) -> None:
        self._send(f"id name muzero-trainer {__version__}")
        self._send("id author The muzero-trainer authors")
        for name, (low, high) in _RANGES.items():
            default = self._options[name]
            self._send(f"option name {name} type spin default {default} min {low} max {high}")
        for name, declaration in _WITHOUT_EFFECT.items():
            self._send(f"option name {name} type {declaration}")
        self._send("uciok")

    def _set_option(self, words: list[str]) -> None:
        found = re.fullmatch(r"name (.+?)(?: value ?(.*))?", " ".join(words))
        if found is None:
            raise ValueError("write setoption name NAME value VALUE")
        given, value = found.groups("")
        names = {name.lower(): name for name in (*_RANGES, *_WITHOUT_EFFECT)}
        if (name := names.get(given.lower())) is None:
            raise ValueError(f"unknown option {given!r}; use {', '.join(names.values())}")
        if name in _WITHOUT_EFFECT:
            return

        low, high = _RANGES[name]
        if not (re.fullmatch(r"[0-9]{1,9}", value) and low <= int(value) <= high):
            raise ValueError(f"{name} must be an integer from {low} to {high}, not {value!r}")
        self._options[name] = int(value)
        if name == "Simulations":
            self._uses_clock = False
            self._finish(MoveSearch.stop_waiting)
            self._warm_up()

    def _set_position(self, words: list[str]) -> None:
        self._state = None  # after an error, a move for the previous position would be wrong
        end = words.index("moves") if "moves" in words else len(words)
        if words[:end] == ["startpos"]:
            state = self._start.clone()
        elif words[:1] == ["fen"]:
            given = " ".join(words[1:end])
            if (fen := without_stale_rights(given)) != given:
                self._warn(f"ignoring impossible castling or en passant rights; using {fen}")
            state = state_from_fen(self._start.get_game(), fen)
        else:
            raise ValueError("write position startpos or position fen FEN, and then moves e2e4 ...")

        for move in words[end + 1 :]:
            if state.is_terminal() and (following := drawn_moves(state).get(move)):
                state = state_from_fen(state.get_game(), following)
                continue
            if (action := parse_move(state, move)) is None:
                raise ValueError(f"illegal move {move!r} in the position {state}")
            state.apply_action(action)
            state = without_claimable_draw(state)
        self._state = state

    def _go(self, words: list[str]) -> None:
        self._finish(MoveSearch.stop_waiting)
        limits = Limits.parse(words)
        if limits.ignored:
            self._warn(f"ignoring these arguments of go: {' '.join(limits.ignored)}")
        state = self._start if self._state is None else self._state
        is_white = state.current_player() == WHITE
        # The controller decides when a game is drawn. Until then, any legal move is as good.
        drawn = sorted(drawn_moves(state), key=lambda move: move not in limits.moves)
        seconds = limits.seconds(is_white=is_white, overhead=self._options["Move Overhead"])
        if seconds == math.inf and not limits.numbers:
            seconds = self._seconds

        is_analysis = self._uses_clock and "infinite" in limits.flags
        is_timed = seconds < math.inf or is_analysis
        most = MAX_SIMULATIONS if is_timed and self._uses_clock else self._options["Simulations"]
        simulations = limits.numbers.get("nodes", most)
        if not 1 <= simulations <= MAX_SIMULATIONS:
            simulations = min(max(simulations, 1), MAX_SIMULATIONS)
            self._warn(f"nodes must be from 1 to {MAX_SIMULATIONS}; using {simulations}")

        request = Request(
            state,
            [] if drawn else self._allowed(limits.moves),
            simulations,
            seconds,
            limits.numbers.get("depth", math.inf),
            waits=bool(limits.flags & {"infinite", "ponder"}),
            default_move=drawn[0] if drawn else NO_MOVE,
            is_anytime=self._is_anytime and is_timed,
        )
        self._search = MoveSearch(self._analyse, request, self._send)
        self._running = self._thread.submit(self._search.run)

    def _allowed(self, moves: list[str]) -> list[int]:
        """Returns the actions to choose from, and says why if there are none."""
        state = self._state
        if state is None or state.is_terminal():
            self._warn("the last position was invalid" if state is None else "the game is over")
            return []
        actions = []
        for move in moves:
            if (action := parse_move(state, move)) is None:
                self._warn(f"ignoring the illegal move {move!r} of searchmoves")
            else:
                actions.append(action)
        if moves and not actions:
            self._warn("searchmoves has no legal move")
        return actions if moves else state.legal_actions()

    def _ponderhit(self) -> None:
        if self._search is not None:
            self._search.release()

    def _finish(self, end: Callable[[MoveSearch], None]) -> None:
        """Applies `end` to the last search, waits for its move, and raises any error of it."""
        running = self._running
        if self._search is None or running is None:
            return
        end(self._search)
        error = running.exception()
        self._running = None
        if error is not None:
            raise RuntimeError(f"the search failed: {error}") from error
