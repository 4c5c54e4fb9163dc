"""An external GTP engine as a player in matches."""

from collections.abc import Sequence

import pyspiel

from muzero.envs.open_spiel.games.go_scoring import area_result, effective_komi, stones_of
from muzero.evaluation.base import RESIGN, ExternalPlayer
from muzero.evaluation.gtp.notation import Notation
from muzero.evaluation.gtp.process import EngineProcess
from muzero.evaluation.gtp.protocol import BLACK, COLOURS
from muzero.host.engine_command import EngineError

_CLEANUP = "kgs-genmove_cleanup"
_STATUS = "final_status_list"


class GtpPlayer(ExternalPlayer):
    """Plays Go, Othello or Hex with an engine, which runs only during a match.

    One process serves all games of a batch, so each game is replayed before each of its moves.

    OpenSpiel scores Go with every stone alive, whereas engines pass as soon as the remaining
    stones are dead. A pass is therefore replaced by the engine's cleanup move, which captures
    them. Where that was not possible, as after a repeated position, `adjudicate` removes them.

    Args:
        name: `gtp:<command line>`.
        timeout: Seconds to wait for each response.

    Raises:
        ValueError: The engine cannot be started, does not support the game, or in Go can neither
            capture nor list dead stones.
    """

    def __init__(self, name: str, game: pyspiel.Game, timeout: float) -> None:
        self._name, self._game, self._timeout = name, game, timeout
        try:
            self._notation = Notation(game)
        except ValueError as error:
            raise ValueError(f"the opponent {name!r} cannot play: {error}") from error
        self.num_frames = game.max_game_length()
        self._is_go = self._notation.game_name == "Go"
        self._handicap = sorted(stones_of(game.new_initial_state())[BLACK]) if self._is_go else []
        self._process: EngineProcess | None = None
        self._commands: set[str] = set()
        try:
            self._engine()  # fail now rather than at the first evaluation
        except EngineError as error:  # at this point it is an invalid setting
            raise ValueError(str(error)) from error
        finally:
            self.close()
        if self._is_go and not self._commands & {_CLEANUP, _STATUS}:
            raise ValueError(
                f"the opponent {name!r} lists neither {_STATUS} nor {_CLEANUP}, so it would lose "
                "the games that it ends with dead stones on the board; use an engine that has one "
                f"of them. One that captures all dead stones may answer {_STATUS} with no stones"
            )

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """Returns the engine's action or `RESIGN` for each state.

        Raises:
            EngineError: The engine fails, times out or plays an illegal move.
        """
        return [self._move(state, seed) for state, seed in zip(states, seeds, strict=True)]

    def adjudicate(self, state: pyspiel.State, seed: int) -> float | None:
        """Scores a Go game without the dead stones, if the engine could not capture them."""
        if not self._is_go or _STATUS not in self._commands:
            return None
        if state.history()[-2:] == [self._notation.num_points] * 2 and _CLEANUP in self._commands:
            return None
        engine = self._set_up(state, seed)
        stones, listed = stones_of(state), engine.require(f"{_STATUS} dead").split()
        dead = {action for move in listed if (action := self._notation.action(move)) is not None}
        if len(dead) < len(set(listed)) or not dead <= stones[0] | stones[1]:
            engine.fail(f"listed dead stones that are not on the board: {' '.join(listed)}")
        return area_result(state, dead)

    def close(self) -> None:
        """Stops the engine. The next move starts it again."""
        process, self._process = self._process, None
        if process is not None:
            process.close()

    def _engine(self) -> EngineProcess:
        if self._process is None:
            self._process = engine = EngineProcess(self._name, self._timeout)
            self._commands = set(engine.require("list_commands").split())
            if "set_game" in self._commands:
                engine.require(f"set_game {self._notation.game_name}")
            engine.require(f"boardsize {self._notation.size}")
            if self._is_go:
                engine.require(f"komi {effective_komi(self._game):g}")
        return self._process

    def _move(self, state: pyspiel.State, seed: int) -> int:
        pass_action = self._notation.num_points
        if self._notation.game_name == "Othello" and state.legal_actions() == [pass_action]:
            return pass_action
        action = self._generate("genmove", state, seed)
        if self._is_go and action == pass_action and _CLEANUP in self._commands:
            return self._generate(_CLEANUP, state, seed)
        return action

    def _generate(self, command: str, state: pyspiel.State, seed: int) -> int:
        engine, colour = self._set_up(state, seed), COLOURS[state.current_player()]
        move = engine.require(f"{command} {colour}")
        if move.lower() == "resign":
            return RESIGN
        action = self._notation.action(move)
        if action is None or action not in state.legal_actions():
            moves = " ".join(map(self._notation.move, state.history())) or "none"
            engine.fail(
                f"played the illegal move {move[:40]!r} for {colour}; check that it plays "
                f"{self._game} with the same rules. Previous moves: {moves}\n{state}"
            )
        return action

    def _set_up(self, state: pyspiel.State, seed: int) -> EngineProcess:
        """Replays the game so far on the engine's board."""
        engine, notation = self._engine(), self._notation
        engine.require("clear_board")
        for point in self._handicap:
            engine.require(f"play black {notation.move(point)}")
        for step in state.full_history():
            command = f"play {COLOURS[step.player]} {notation.move(step.action)}"
            if notation.game_name == "Othello" and step.action == notation.num_points:
                engine.send(command)  # engines that pass automatically, like GRhino, reject it
            else:
                engine.require(command)
        # With these, GNU Go's move depends only on the game and its seed. It treats 0 as no seed.
        if "clear_cache" in self._commands:
            engine.require("clear_cache")
        if "set_random_seed" in self._commands:
            engine.require(f"set_random_seed {seed % (2**31 - 1) + 1}")
        return engine
