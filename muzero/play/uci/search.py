"""The search for one move, which runs on a thread while the engine reads commands."""

import math
import threading
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

from mcts.base import ROOT_INDEX
from muzero.envs.open_spiel.games.chess_moves import uci_move
from muzero.envs.states import State
from muzero.play.analysis import Analysis
from muzero.play.errors import RequestError

NO_MOVE = "0000"
FIRST_SIMULATIONS = 16
GROWTH = 8
"""Each search has up to this many times the simulations of the last, and sends an `info` line."""
FIRST_INTERVAL, LONGEST_INTERVAL = 0.05, 1.0
"""Seconds between the `info` lines of a search that can stop at any time."""
TIME_MARGIN = 0.8
MAX_VARIATION = 32
MAX_VALUE = 0.9999


class Analyse(Protocol):
    """`Analyst.analyse` with a fixed checkpoint."""

    def __call__(
        self,
        seen: State,
        *,
        num_simulations: int,
        is_cancelled: Callable[[], bool] = ...,
        allowed: Sequence[int] | None = ...,
        seconds: float = ...,
        is_due: Callable[[], bool] = ...,
        is_timed: bool = ...,
    ) -> Analysis:
        """Searches a position."""
        ...


class Request(NamedTuple):
    """A position, and the limits of its search."""

    state: State
    allowed: Sequence[int]
    simulations: int
    seconds: float
    depth: float
    """Length of the principal variation at which to stop."""
    waits: bool
    """Whether the time does not run, and the move is held back, until `release` or `stop`."""
    default_move: str = NO_MOVE
    """The answer if nothing is searched."""
    is_anytime: bool = False
    """Whether it gets the search for play; see `Analyst.is_anytime`."""


class MoveSearch:
    """Sends `info` lines, and then exactly one `bestmove`."""

    def __init__(self, analyse: Analyse, request: Request, send: Callable[[str], None]) -> None:
        self._analyse = analyse
        self._request = request
        self._send = send
        self._start = time.monotonic()
        self._deadline = math.inf
        self._released = threading.Event()
        self._variation = [request.default_move]
        if not request.waits:
            self.release()

    def release(self) -> None:
        """Starts the clock."""
        self._deadline = min(self._deadline, time.monotonic() + self._request.seconds)
        self._released.set()

    def stop(self) -> None:
        """Ends the search with the result of the last complete one."""
        self._deadline = -math.inf
        self._released.set()

    def stop_waiting(self) -> None:
        """Stops a search that would not end by itself."""
        if not self._released.is_set():
            self.stop()

    def run(self) -> None:
        """Searches until a limit is reached. The controller gets an answer even after an error."""
        try:
            if self._request.allowed and self._request.is_anytime:
                self._continue()
            elif self._request.allowed:
                self._deepen()
            self._released.wait()
        finally:
            self._send(f"bestmove {' ponder '.join(self._variation[:2])}")

    def _remaining(self) -> float:
        return self._deadline - time.monotonic()

    def _continue(self) -> None:
        """Grows one tree until a limit is reached."""
        request = self._request
        interval = FIRST_INTERVAL

        def is_due() -> bool:
            return self._remaining() <= 0.0

        while True:
            analysis = self._analyse(
                request.state,
                num_simulations=request.simulations,
                allowed=request.allowed,
                seconds=interval,
                is_due=is_due,
                is_timed=True,
            )
            self._report(analysis)
            is_done = analysis.proof is not None or analysis.made >= request.simulations
            is_forced = len(request.allowed) == 1 and request.seconds < math.inf
            if is_done or is_forced or is_due() or len(self._variation) >= request.depth:
                return
            interval = min(GROWTH * interval, LONGEST_INTERVAL)

    def _deepen(self) -> None:
        """Repeats the search, since sequential halving must know its simulations in advance."""
        request = self._request
        count = min(FIRST_SIMULATIONS, request.simulations)
        began = time.monotonic()
        analysis = self._analyse(
            request.state, num_simulations=count, allowed=request.allowed, seconds=self._remaining()
        )
        while True:
            self._report(analysis)
            speed = analysis.made / max(time.monotonic() - began, 1e-6)
            affordable = TIME_MARGIN * speed * self._remaining()
            following = min(GROWTH * count, request.simulations, affordable)
            if following < count + 1 or len(self._variation) >= request.depth:
                return

            count = int(following)
            began = time.monotonic()
            try:
                analysis = self._analyse(
                    request.state,
                    num_simulations=count,
                    allowed=request.allowed,
                    is_cancelled=lambda: self._remaining() <= 0.0,
                )
            except RequestError as error:
                if error.code != "stale":
                    raise
                return

    def _report(self, analysis: Analysis) -> None:
        state = self._request.state
        self._variation = principal_variation(state, analysis)
        is_mate = any(state.child(analysis.best_action).returns())
        outcome, plies = analysis.proof or (float(is_mate), 1)
        score = f"cp {centipawns(analysis.value)}"
        if outcome:
            score = f"mate {round(outcome) * ((plies + 1) // 2)}"
        milliseconds = round(1_000 * (time.monotonic() - self._start))
        self._send(
            f"info depth {len(self._variation)} score {score} nodes {analysis.made} "
            f"time {milliseconds} pv {' '.join(self._variation)}"
        )


def principal_variation(state: State, analysis: Analysis) -> list[str]:
    """Returns the best move and its most visited continuation, as far as that is legal."""
    tree = analysis.tree
    actions = [analysis.best_action]
    for node in tree.children(ROOT_INDEX):
        if tree.move(node) == analysis.best_action:
            actions = [tree.move(each) for each in tree.line(node, MAX_VARIATION)]

    moves = []
    for action in actions:
        if action not in state.legal_actions():  # a learned model may try any move
            break
        moves.append(uci_move(state, action))
        state = state.child(action)
    return moves


def centipawns(value: float) -> int:
    """Converts a value from -1 to 1 by the logistic model in which four pawns are odds of 10:1."""
    value = min(max(value, -MAX_VALUE), MAX_VALUE)
    return round(400 * math.log10((1 + value) / (1 - value)))
