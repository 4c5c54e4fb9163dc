"""GNU Backgammon as a player in matches, through its text interface.

Points are numbered as in backgammon notation: the player to move goes from the bar (25) through
the points 24 to 1, and off the board (0).
"""

import itertools
import os
import re
import tempfile
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from typing import NamedTuple

import pyspiel

from muzero.envs.open_spiel.games.features import is_second_half
from muzero.evaluation.base import ExternalPlayer
from muzero.evaluation.engine_process import ChildEngine
from muzero.host.engine_command import GNUBG, EngineError, find_program, gnubg_plies

_BAR, _OFF = 25, 0
_OPEN_SPIEL_BAR = 100
_MAX_PLAYS = 4000  # more than any position has
_MAX_RESPONSE = 1 << 21
# gnubg sleeps for 10 ms during each hint, much longer than a shallow search takes. Several
# processes sleep at the same time.
_NUM_SHALLOW_ENGINES = 8
_CHECKER = r"(?:bar|\d+)(?:/(?:off|\d+)\*?)+(?:\([2-4]\))?"
_HINT = re.compile(rf"^ *\d+\. Cubeless \d-ply +((?:{_CHECKER} +)+)Eq\.:", re.MULTILINE)
# gnubg prints no prompt into a pipe, so the reply to a last command marks the end of a response.
_LAST_COMMAND, _END = "show prompt", "The prompt is set to"


class Step(NamedTuple):
    """The move of one checker, by one or more dice."""

    origin: int
    destination: int
    hits: bool


class GnubgProcess(ChildEngine):
    """A running gnubg, whose preferences directory is temporary and initially empty."""

    def __init__(self, name: str, timeout: float) -> None:
        program = find_program(GNUBG)
        if program is None:
            raise ValueError(
                f"the opponent {name!r} needs GNU Backgammon, but the program {GNUBG!r} was not "
                "found; install it (on Debian and Ubuntu: apt-get install gnubg) or add its "
                "directory to the PATH"
            )
        with ExitStack() as held:
            home = held.enter_context(tempfile.TemporaryDirectory(prefix="muzero-gnubg-"))
            command = [program, "--tty", "--quiet", "--no-rc", "--lang=C", f"--prefsdir={home}"]
            environment = os.environ | {"HOME": home, "LC_ALL": "C"}
            super().__init__(name, command, timeout, environment=environment, resources=held)

    def request(self, *commands: str) -> None:
        """Sends commands without waiting. Call `response` before the next request."""
        self._command = commands[-1]
        self._chunks = self.exchange("\n".join([*commands, _LAST_COMMAND]), self._command)

    def response(self) -> str:
        """Waits for everything that the last request prints."""
        received = ""
        while _END not in received:
            received += next(self._chunks)
            if len(received) > _MAX_RESPONSE:
                self.fail(f"did not end its response to {self._command!r}")
        return received.partition(_END)[0]

    def send(self, *commands: str) -> str:
        """Sends commands and returns everything that they print."""
        self.request(*commands)
        return self.response()


class _Query(NamedTuple):
    """A position in which the player has a choice."""

    row: int
    state: pyspiel.State
    legal: list[int]
    double: int
    """The number on the dice if they are equal, otherwise 0."""
    played: list[int]
    """The origins of the first half of a double, if it has been played."""
    setup: tuple[str, ...]
    """The commands that set up the position at the start of the turn."""


class GnubgPlayer(ExternalPlayer):
    """Plays the move that gnubg ranks first, without the doubling cube.

    With OpenSpiel's default scoring it maximizes the probability of winning, as in a one-point
    match. If the game counts gammons, it maximizes the expected points. The engines run only
    during a match.

    Args:
        name: `gnubg`, or `gnubg:<plies>` for a deeper search.
        timeout: Seconds to wait for each move.

    Raises:
        ValueError: gnubg cannot be started, or the game is not standard backgammon.
    """

    num_frames = 2  # the second half of a double depends on the first

    def __init__(self, name: str, game: pyspiel.Game, timeout: float) -> None:
        self._name, self._timeout, self._plies = name, timeout, gnubg_plies(name)
        parameters = game.get_parameters()
        if game.get_type().short_name != "backgammon" or parameters["hyper_backgammon"]:
            raise ValueError(f"the opponent {name!r} plays only standard backgammon, not {game}")
        self._counts_gammons = parameters["scoring_type"] != "winloss_scoring"
        self._num_rolls = game.max_chance_outcomes()
        self._max_engines = _NUM_SHALLOW_ENGINES if self._plies < 2 else 1
        self._engines: list[GnubgProcess] = []
        try:  # fail now rather than at the first evaluation
            self.select([game.new_initial_state().child(0)], [0])
        except EngineError as error:  # at this point it is an invalid setting
            raise ValueError(str(error)) from error
        finally:
            self.close()

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """Returns gnubg's action for each state. It is deterministic, so the seeds are not used.

        Raises:
            EngineError: The engine fails, times out or plays an illegal move.
        """
        try:
            return self._select(states)
        except BaseException:
            self.close()  # an unread response would be taken for the next one
            raise

    def adjudicate(self, state: pyspiel.State, seed: int) -> None:
        """Returns None: OpenSpiel's result stands."""

    def close(self) -> None:
        """Stops the engines. The next move starts them again."""
        while self._engines:
            self._engines.pop().close(at_once=True)

    def _select(self, states: Sequence[pyspiel.State]) -> list[int]:
        actions: list[int] = []
        pending: deque[tuple[GnubgProcess, _Query]] = deque()
        for row, state in enumerate(states):
            legal = state.legal_actions()
            actions.append(legal[0])
            if len(legal) == 1:
                continue
            if len(pending) < self._max_engines:
                engine = self._engine(len(pending))
            else:
                engine, query = pending.popleft()
                actions[query.row] = _receive(engine, query)
            query = self._query(row, state, legal)
            engine.request(*query.setup, "hint 1")
            pending.append((engine, query))
        for engine, query in pending:
            actions[query.row] = _receive(engine, query)
        return actions

    def _engine(self, index: int) -> GnubgProcess:
        """Returns the engine with this index, starting it if it is the next one."""
        if index == len(self._engines):
            self._engines.append(GnubgProcess(self._name, self._timeout))
            self._engines[index].send(
                "set threads 1",
                "set cache 65536",  # the default takes most of the engine's memory
                "set output rawboard on",  # one line per board
                "set confirm new off",
                "set player 0 human",  # or it would move by itself
                "set player 1 human",
                "set cube use off",
                "set jacoby off",
                "set evaluation chequerplay evaluation cubeful off",
                f"set evaluation chequerplay evaluation plies {self._plies}",
            )
        return self._engines[index]

    def _query(self, row: int, state: pyspiel.State, legal: list[int]) -> _Query:
        player = state.current_player()
        low, high = map(int, state.observation_tensor(player)[-2:])
        # OpenSpiel splits a double into two actions, whereas gnubg plans the whole turn.
        start, played = state, []
        if low == high and is_second_half(state, self._num_rolls):
            start, last = state.clone(), state.history()[-1]
            start.undo_action(player, last)
            played = [step.origin for step in steps_of(start, last)]
        setup = (
            "new session" if self._counts_gammons else "new match 1",  # also frees the game record
            "set turn 1",
            f"set board simple {' '.join(map(str, simple_board(start)))}",
            f"set dice {high} {low}",
        )
        return _Query(row, state, legal, high if low == high else 0, played, setup)


def _receive(engine: GnubgProcess, query: _Query) -> int:
    """Returns the action for the hint that `engine` was asked for."""
    response = engine.response()
    action = _first_action(response, query)
    if action is None and query.played:
        # A random opening played the first half, and gnubg's best play is out of reach.
        action = _first_action(engine.send(*query.setup, f"hint {_MAX_PLAYS}"), query)
    if action is None:
        problem = f"suggested no move (its output ended with {response.strip()[-200:]!r})"
        if play := _HINT.search(response):
            problem = f"played the illegal move {play[1].strip()!r}"
        engine.fail(f"{problem} in this position:\n{query.state}")
    return action


def _first_action(hints: str, query: _Query) -> int | None:
    """Returns the action for the best of the listed plays that is possible; None if none is."""
    for play in _HINT.findall(hints):
        action = (_half_of_double if query.double else _whole_turn)(query, parse_play(play))
        if action is not None:
            return action
    return None


def simple_board(state: pyspiel.State) -> list[int]:
    """Returns the argument of `set board simple`.

    It lists the mover's bar, the points 1 to 24 (negative for the opponent) and the opponent's bar.
    """
    player = state.current_player()
    points = [state.board(player, at) - state.board(1 - player, at) for at in range(24)]
    own_bar, other_bar = (state.board(each, _OPEN_SPIEL_BAR) for each in (player, 1 - player))
    return [own_bar, *(points if player == 1 else reversed(points)), other_bar]


def parse_play(text: str) -> list[Step]:
    """Parses a whole turn in backgammon notation, such as `bar/21*/17 13/9(2)`."""
    steps: list[Step] = []
    for checker in text.replace("bar", str(_BAR)).replace("off", str(_OFF)).split():
        path, _, times = checker.rstrip(")").partition("(")
        for origin, destination in itertools.pairwise(path.split("/")):
            step = Step(int(origin.rstrip("*")), int(destination.rstrip("*")), "*" in destination)
            steps += [step] * int(times or 1)
    return steps


def steps_of(state: pyspiel.State, action: int) -> Iterator[Step]:
    """Yields the up to two steps of an OpenSpiel action."""
    player = state.current_player()
    for move in state.spiel_move_to_checker_moves(player, action):
        if move.pos < 0:  # a pass
            continue
        origin = _BAR if move.pos == _OPEN_SPIEL_BAR else move.pos + 1 if player else 24 - move.pos
        to = max(origin - move.num, _OFF)
        hits = to != _OFF and state.board(1 - player, to - 1 if player else 24 - to) == 1
        yield Step(origin, to, hits)


def _whole_turn(query: _Query, steps: list[Step]) -> int | None:
    """Returns a legal action that has the same effect as `steps`; None if there is none."""
    state, legal, wanted = query.state, query.legal, _effect(steps)
    return next((a for a in legal if _effect(list(steps_of(state, a))) == wanted), None)


def _effect(steps: list[Step]) -> tuple[list[int], set[int]]:
    """Returns the change in the mover's checkers on each point, and the points of hits."""
    change = [0] * (_BAR + 1)
    for step in steps:
        change[step.origin] -= 1
        change[step.destination] += 1
    return change, {step.destination for step in steps if step.hits}


def _half_of_double(query: _Query, steps: list[Step]) -> int | None:
    """Returns the legal action that begins or continues `steps`; None if there is none."""
    state, legal, die = query.state, query.legal, query.double
    origins = Counter(at for step in steps for at in range(step.origin, step.destination, -die))
    origins.subtract(query.played)
    if any(count < 0 for count in origins.values()):
        return None
    # Moving the rearmost checker first is legal whenever any order is.
    wanted = sorted(origins.elements())[-2:]
    return next((a for a in legal if sorted(s.origin for s in steps_of(state, a)) == wanted), None)
