"""A chess engine that speaks the Universal Chess Interface (UCI), as a player in matches."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import pyspiel

from muzero.envs.open_spiel.games.chess_moves import is_chess, parse_move
from muzero.evaluation.base import ExternalPlayer
from muzero.evaluation.engine_process import ChildEngine
from muzero.host.engine_command import EngineError, find_command

LIMITS = ("movetime", "nodes", "depth")
DEFAULT_LIMIT = "movetime 100"
_OPTION = re.compile(r"option name (.+?) type (\w+)(.*)")
_MAX_LINE = 1 << 16


class UciCommand(NamedTuple):
    """The parts of an opponent's name."""

    command: list[str]
    options: dict[str, str]
    """By lower-case name, since UCI ignores its case."""
    limit: str
    """The arguments of `go`."""

    @classmethod
    def parse(cls, name: str) -> "UciCommand":
        """Separates `option.NAME=VALUE` and `go.LIMIT=N` from the program's own arguments."""
        command = []
        options = {}
        limits = []
        for word in find_command(name):
            key, _, value = word.partition("=")
            if key.startswith("option."):
                if not value.isprintable():
                    raise ValueError(f"the opponent {name!r} has a control character in {key}")
                options[key.removeprefix("option.").lower()] = value
            elif key.startswith("go."):
                limit = key.removeprefix("go.")
                if limit not in LIMITS or not re.fullmatch(r"[1-9][0-9]*", value):
                    raise ValueError(
                        f"the opponent {name!r} has the invalid limit {word}; give go.movetime "
                        "(milliseconds), go.nodes or go.depth a positive integer"
                    )
                limits.append(f"{limit} {value}")
            else:
                command.append(word)
        return cls(command, options, " ".join(limits) or DEFAULT_LIMIT)


class UciProcess(ChildEngine):
    """A running UCI engine."""

    timeout_advice = "check that the command starts it in UCI mode, or raise"
    _received = ""

    def configure(self, options: dict[str, str]) -> None:
        """Performs the handshake, and sets the options. Engines would ignore invalid ones."""
        lines = self._lines("uci", "uciok")
        declared = {found[1].lower(): found for line in lines if (found := _OPTION.match(line))}
        if "uci_elo" in options and "uci_limitstrength" in declared:
            options = {"uci_limitstrength": "true"} | options  # or else the rating has no effect
        for key, value in options.items():
            if key not in declared:
                names = ", ".join(each[1] for each in declared.values()) or "none"
                self.fail(f"has no option {key!r}; its options are: {names}")
            name, kind, details = declared[key].groups()
            if not _is_valid(value, kind, details):
                self.fail(f"does not accept {value!r} for {name} (type {kind}{details})")
            self.exchange(f"setoption name {name}" + (f" value {value}" if value else ""))
        self.request("isready", "readyok")

    def request(self, command: str, reply: str) -> list[str]:
        """Sends a command, and returns the other words of the line that starts with `reply`."""
        lines = (line.split() for line in self._lines(command, reply))
        return next(words[1:] for words in lines if words[0] == reply)

    def _lines(self, command: str, last: str) -> Iterator[str]:
        output = self.exchange(command)
        while True:
            while "\n" not in self._received:
                if len(self._received) > _MAX_LINE:
                    self.fail(f"did not answer {command!r} in UCI: its line does not end")
                self._received += next(output)
            line, _, self._received = self._received.partition("\n")
            if words := line.split():
                yield " ".join(words)
                if words[0] == last:
                    return


def _is_valid(value: str, kind: str, details: str) -> bool:
    if kind == "check":
        return value in ("true", "false")
    if kind == "combo":
        return value.lower() in details.lower().split(" var ")[1:]
    if kind == "spin" and (bounds := re.search(r"min (-?\d+) max (-?\d+)", details)):
        is_integer = re.fullmatch(r"-?[0-9]+", value) is not None
        return is_integer and int(bounds[1]) <= int(value) <= int(bounds[2])
    return True


class UciPlayer(ExternalPlayer):
    """Plays chess with an engine, which runs only during a match.

    One process serves all games of a batch, so it starts a new game before each move.

    Args:
        name: `uci:<command line>`; see `UciCommand.parse`.
        timeout: Seconds to wait for each response.

    Raises:
        ValueError: The game is not chess, or the engine cannot be started with these options.
    """

    def __init__(self, name: str, game: pyspiel.Game, timeout: float) -> None:
        if not is_chess(game):
            raise ValueError(f"the opponent {name!r} plays standard chess, but the game is {game}")
        self.num_frames = game.max_game_length()
        self._name = name
        self._timeout = timeout
        self._parts = UciCommand.parse(name)
        self._process: UciProcess | None = None
        try:
            self._engine()  # fail now rather than at the first evaluation
        except EngineError as error:  # at this point it is an invalid setting
            example = '"uci:stockfish option.UCI_Elo=1350 go.movetime=100"'
            raise ValueError(f"{error}\nOptions and limits are written as in {example}") from error
        finally:
            self.close()

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """Returns the engine's action for each state. UCI has no seeds.

        Raises:
            EngineError: The engine fails, times out or plays an illegal move.
        """
        return [self._move(state) for state in states]

    def adjudicate(self, state: pyspiel.State, seed: int) -> None:
        """Accepts OpenSpiel's result."""

    def close(self) -> None:
        """Stops the engine. The next move starts it again."""
        if self._process is not None:
            self._process.close()
            self._process = None

    def _engine(self) -> UciProcess:
        if self._process is None:
            self._process = UciProcess(self._name, self._parts.command, self._timeout)
            self._process.configure(self._parts.options)
        return self._process

    def _move(self, state: pyspiel.State) -> int:
        engine = self._engine()
        engine.exchange("ucinewgame")
        engine.request("isready", "readyok")
        moves = " ".join(move.to_lan() for move in state.moves_history())
        engine.exchange(f"position fen {state.start_fen()}" + (f" moves {moves}" if moves else ""))
        move = "".join(engine.request(f"go {self._parts.limit}", "bestmove")[:1])
        action = parse_move(state, move)
        if action is None:
            engine.fail(f"played the illegal move {move[:40]!r} in the position {state}")
        return action
