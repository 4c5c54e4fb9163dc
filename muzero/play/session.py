"""A game between the user and an agent: moves, turn order, undo and hints."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig
from muzero.envs.display import Board
from muzero.envs.game import information
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.registry import make_game, make_reader
from muzero.envs.states import State
from muzero.play.analysis import Analysis
from muzero.play.analyst import Analyst
from muzero.play.errors import RequestError, Versioned, secret_error
from muzero.play.position import HiddenMove, MadeMove, Move, Position
from muzero.play.referee import Line, Referee

_PERSONS = {"first": (0,), "second": (1,), "both": (0, 1), "watch": ()}
"""The players that the user moves for, on each side."""
SIDES = tuple(_PERSONS)
STRENGTHS: dict[str, float | None] = {"easy": 5.0, "medium": 2.5, "strong": None}
"""Temperature at which the agent samples moves from its policy prior, for each strength.

None means that it runs the full search and plays the best move.
"""


class Session(Versioned):
    """A game in progress, with the agent's analysis of its positions.

    `positions` and `moves` hold everything. In a game with hidden information, show the user only
    `visible_board`, `visible_move` and `legal_moves`.

    Args:
        analyst: Runs the agent's searches.
        config: The game to play.
        side: The user's side: `first` (also for single-player games), `second`, `both`, or `watch`
            for neither.
        step: Learner step of the checkpoint.
        num_simulations: Simulations per search.
        seed: Seed for chance events and for the sampled moves of a weaker agent.
        strength: Playing strength of the agent, a key of `STRENGTHS`.
        seconds: Time per search; see `Analyst.simulations_for`.
    """

    def __init__(
        self,
        analyst: Analyst,
        config: EnvConfig,
        *,
        side: str = "first",
        step: int,
        num_simulations: int,
        seed: int = 0,
        strength: str = "strong",
        seconds: float | None = None,
    ) -> None:
        super().__init__()
        self.analyst, self.config = analyst, config
        self.game = make_game(config)
        self.reader = make_reader(self.game)
        self.num_players: int = self.game.num_players()
        self.information = information(self.game)
        self.referee = Referee(self.game, self.reader, seed)
        self._abandoned: tuple[Line, str] | None = None
        self._agent_rng = np.random.default_rng([seed, 1])
        self._check_side(side)
        _check_strength(strength)
        analyst.check_simulations(num_simulations)
        analyst.check_step(step)
        self.side, self.step, self.num_simulations = side, step, num_simulations
        self.strength = strength
        self.seconds = seconds
        self._line = self.referee.start([], ())
        self._update_values()

    @property
    def positions(self) -> list[Position]:
        """The positions so far, from the first."""
        return self._line.positions

    @property
    def moves(self) -> list[MadeMove]:
        """The moves so far."""
        return self._line.moves

    @property
    def position(self) -> Position:
        """The current position."""
        return self.positions[-1]

    @property
    def is_persons_turn(self) -> bool:
        """Whether the user is to move; False if the game is over."""
        return self._is_persons(self.position.to_play)

    @property
    def has_secrets(self) -> bool:
        """Whether the game has hidden information and is not over."""
        return self.information.has_hidden_information and not self.position.is_over

    @property
    def has_move_to_undo(self) -> bool:
        """Whether the game has a move of the user, or with `both` and `watch` any move."""
        return self._last_own_ply() is not None

    @property
    def can_restore(self) -> bool:
        """Whether there is an abandoned game, and returning to it loses no move of the user."""
        return self._abandoned is not None and not self.has_move_to_undo

    def visible_board(self, ply: int) -> Board:
        """Return the board after `ply` moves; if that is the agent's view, the user's last one."""
        for position in self.positions[ply::-1]:
            if not self._is_hidden(position.to_play):
                return position.board
        return Board("text", "You will see the game when it is your turn.")

    def visible_move(self, ply: int) -> MadeMove | HiddenMove:
        """Return a move, unless it may be a secret of the agent, such as a card laid face down."""
        move = self.moves[ply]
        return HiddenMove(move.player) if self._is_hidden(move.player) else move

    def may_analyse(self, position: Position) -> bool:
        """Return whether values and searches of a position depend only on what the user sees."""
        if not self.has_secrets:
            return True
        sees_more = (
            self.config.num_stacked_frames > 1
            or getattr(self.config, "previous_action", False)
            or self.analyst.builder.config.search.dynamics == "rules"
        )
        return not (sees_more or self._is_hidden(position.to_play))

    def warm_up(self) -> None:
        """Compile the searches, so that this does not count against the time of a move."""
        self.analyst.warm_up(self.positions[0].state, self.step, self.num_simulations)

    def new_game(
        self,
        version: int,
        moves: Sequence[int] = (),
        seed: int | None = None,
        *,
        side: str | None = None,
        is_record: bool = False,
    ) -> None:
        """Start a new game and play `moves`. Raises RequestError if one of them is illegal.

        Args:
            seed: Reseeds the chance events.
            side: The user's side in the new game; None keeps it.
            is_record: Whether `moves` are the `actions` of a record, which include the outcomes of
                chance. They are also read that way if they are not legal otherwise.
        """
        side = self.side if side is None else side
        self._check_side(side)
        if seed is not None and seed < 0:
            raise RequestError("bad_value", f"seed={seed}: must be at least 0")
        with self.changing(version):
            if seed is not None:
                self.referee.reseed(seed)
            begin = self.referee.load if is_record else self.referee.start
            self._replace_game(begin(moves, _PERSONS[side]), side)
        self._update_values()

    def restore(self, version: int) -> None:
        """Return to the last abandoned game and its side. Raises RequestError if there is none."""
        with self.changing(version):
            if self._abandoned is None or not self.can_restore:
                raise RequestError(
                    "nothing_to_undo",
                    "there is no abandoned game, or you have moved in the new one",
                )
            self._line, self.side = self._abandoned
            self._abandoned = None
        self._update_values()

    def change(
        self,
        version: int,
        *,
        side: str | None = None,
        step: int | None = None,
        num_simulations: int | None = None,
        strength: str | None = None,
        seconds: float | None = None,
    ) -> None:
        """Change the side, strength, checkpoint, simulations or time. None keeps the value.

        Nothing changes if a RequestError is raised. Changing the checkpoint discards all earlier
        analysis. 0 seconds, or a number of simulations alone, removes the time. If the game has
        secrets, another side starts a new game.
        """
        if side is not None:
            self._check_side(side)
        if strength is not None:
            _check_strength(strength)
        if num_simulations is not None:
            self.analyst.check_simulations(num_simulations)
        if seconds is not None and not 0.0 <= seconds <= self.analyst.time_limit:
            most = self.analyst.time_limit
            raise RequestError("bad_value", f"seconds={seconds:g}: must be between 0 and {most:g}")
        with self.lock:
            self.check_version(version)
        if step is not None:
            self.analyst.check_step(step)  # may take a while
        if seconds:
            self.warm_up()
        with self.changing(version):
            if step is not None and step != self.step:
                self.step = step
                abandoned = self._abandoned[0].positions if self._abandoned else []
                for position in (*self.positions, *abandoned):
                    position.analysis = position.network_value = None
            if side is not None and side != self.side and self.has_secrets:
                self._replace_game(self.referee.start([], ()), side)
            self.side, self.strength = side or self.side, strength or self.strength
            self.num_simulations = num_simulations or self.num_simulations
            if seconds is not None or (num_simulations and self.seconds):
                self.seconds = seconds or None
                self.position.analysis = None
        self._update_values()

    def play(self, version: int, action: int) -> None:
        """Play the user's move. Raises RequestError if it is illegal or out of turn."""
        with self.changing(version):
            self._check_not_over()
            if not self.is_persons_turn:
                raise RequestError("wrong_turn", "it is the agent's turn")
            self.referee.play(self._line, action, _PERSONS[self.side])
        self._update_values()

    def play_agent(self, version: int) -> Analysis:
        """Let the agent search and move. Raises RequestError if it is not the agent's turn."""
        with self.lock:
            self.check_version(version)
            self._check_not_over()
            if self.is_persons_turn:
                raise RequestError("wrong_turn", "it is your turn")
            temperature, position, step = STRENGTHS[self.strength], self.position, self.step
        if temperature is None:
            analysis = self._search(version, position)
            action = analysis.best_action
        else:  # not stored as the position's analysis, which must be a full search
            analysis = self.analyst.analyse(
                position.state, step, 1, lambda: self.version != version
            )
            action = analysis.draw_move(temperature, self._agent_rng)
        with self.changing(version):
            self.referee.play(self._line, action, _PERSONS[self.side])
        self._update_values()
        return analysis

    def analyse(self, version: int, ply: int | None = None) -> Analysis:
        """Search the position after `ply` moves (None: the current one), or return a cached search.

        Raises RequestError with the code `stale` if the game changes during the search.
        """
        with self.lock:
            self.check_version(version)
            position = self.position_at(ply)
            if position.is_over:
                raise RequestError("game_over", "the game is over at this position")
            if not self.may_analyse(position):
                raise secret_error("the search of this position")
        return self._search(version, position)

    def _search(self, version: int, position: Position) -> Analysis:
        with self.lock:
            step = self.step
            timed: dict[str, Any] = (
                {"seconds": self.seconds, "is_timed": True} if self.seconds else {}
            )
            num_simulations = self.analyst.simulations_for(self.num_simulations, self.seconds)
            known = position.analysis
            if known and (known.step, known.planned) == (step, num_simulations):
                return known
        analysis = self.analyst.analyse(
            position.state, step, num_simulations, lambda: self.version != version, **timed
        )
        with self.lock:
            self.check_version(version)
            if self.may_analyse(position):
                position.analysis = analysis
        return analysis

    def undo(self, version: int) -> None:
        """Undo up to and including the user's last move, or one move for `both` and `watch`."""
        self.referee.check_replay("nothing_to_undo", "moves cannot be taken back")
        with self.changing(version):
            kept = self._last_own_ply()
            if kept is None:
                raise RequestError("nothing_to_undo", "there is no move of yours to take back")
            if self.has_secrets:
                raise secret_error("taking back a move", "nothing_to_undo")
            del self.positions[kept + 1 :], self.moves[kept:]

    def record(self) -> dict[str, Any]:
        """Return the game's name and parameters, its actions (including chance) and its result.

        While the game has secrets, the actions are None, because they determine all of them.
        """
        with self.lock:
            state = self.position.state
            return {
                "game": self.reader.name,
                "parameters": self.game.get_parameters(),
                "learner_step": self.step,
                "simulations": self.num_simulations,
                "person": self.side,
                "actions": None if self.has_secrets else [int(x) for x in state.history()],
                "moves": [self.visible_move(ply).name for ply in range(len(self.moves))],
                "returns": returns_of(state) if self.position.is_over else None,
            }

    def legal_moves(self, position: Position) -> list[Move]:
        """Return the legal moves of a position; empty if the game is over or they are hidden."""
        state = position.state
        is_empty = position.is_over or self._is_hidden(position.to_play)
        actions = [] if is_empty else state.legal_actions()
        return [self.named(state, position.board, action) for action in actions]

    def named(self, state: State, board: Board, action: int) -> Move:
        """Describe a legal action of `state`, whose displayed form is `board`."""
        return Move(action, *self.reader.describe(state, board, action))

    def position_at(self, ply: int | None) -> Position:
        """Return the position after `ply` moves (None: the current one), or raise RequestError."""
        if ply is None:
            return self.position
        if not 0 <= ply < len(self.positions):
            raise RequestError("unknown", f"ply={ply}: must be between 0 and {len(self.moves)}")
        return self.positions[ply]

    def _check_side(self, side: str) -> None:
        if side not in SIDES:
            raise RequestError("bad_value", f"side={side!r}: must be one of {', '.join(SIDES)}")
        if side == "second" and self.num_players == 1:
            raise RequestError("bad_value", "side='second': this game has one player")

    def _check_not_over(self) -> None:
        if self.position.is_over:
            raise RequestError("game_over", "the game is over")

    def _is_persons(self, player: int) -> bool:
        return player in _PERSONS[self.side]

    def _is_hidden(self, player: int) -> bool:
        """Return whether a player is the user's opponent in a game that still has secrets."""
        return self.has_secrets and self.side != "watch" and not self._is_persons(player)

    def _last_own_ply(self) -> int | None:
        for ply in reversed(range(len(self.moves))):
            if self.side == "watch" or self._is_persons(self.moves[ply].player):
                return ply
        return None

    def _replace_game(self, line: Line, side: str) -> None:
        if self.has_move_to_undo:
            self._abandoned = self._line, self.side
        self._line, self.side = line, side

    def _update_values(self) -> None:
        """Compute missing network values of the positions. Skipped if the analyst stays busy."""
        with self.lock:
            step = self.step
            missing = [
                position
                for position in self.positions
                if position.network_value is None and not position.is_over
            ]
        try:
            values = self.analyst.values([position.state for position in missing], step)
        except RequestError:
            return
        with self.lock:
            if step == self.step:
                for position, value in zip(missing, values, strict=True):
                    position.network_value = value


def _check_strength(strength: str) -> None:
    if strength not in STRENGTHS:
        raise RequestError(
            "bad_value", f"strength={strength!r}: must be one of {', '.join(STRENGTHS)}"
        )
