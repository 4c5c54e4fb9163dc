"""A game between the user and an agent: moves, turn order, undo and hints."""

from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig
from muzero.envs.display import Board
from muzero.envs.open_spiel.loading import sample_chance
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.registry import make_game, make_reader
from muzero.envs.states import State
from muzero.evaluation.arena import can_replay
from muzero.play.analysis import Analysis
from muzero.play.analyst import Analyst
from muzero.play.errors import RequestError, Versioned
from muzero.play.position import MadeMove, Move, Position

SIDES = ("first", "second", "both", "watch")
STRENGTHS: dict[str, float | None] = {"easy": 5.0, "medium": 2.5, "strong": None}
"""Temperature at which the agent samples moves from its policy prior, for each strength.

None means that it runs the full search and plays the best move.
"""


class Session(Versioned):
    """A game in progress, with the agent's analysis of its positions.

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
        self.has_chance: bool = self.game.max_chance_outcomes() > 0
        self.positions: list[Position] = []
        self.moves: list[MadeMove] = []
        self._rng = np.random.default_rng(seed)
        self._agent_rng = np.random.default_rng([seed, 1])
        self._check_side(side)
        _check_strength(strength)
        analyst.check_simulations(num_simulations)
        analyst.check_step(step)
        self.side, self.step, self.num_simulations = side, step, num_simulations
        self.strength = strength
        self.seconds = seconds
        self._begin([])
        self._update_values()

    @property
    def position(self) -> Position:
        """The current position."""
        return self.positions[-1]

    @property
    def is_persons_turn(self) -> bool:
        """Whether the user is to move; False if the game is over."""
        return self._is_persons(self.position.to_play)

    def warm_up(self) -> None:
        """Run one search, so that kernel compilation does not count against the time limit."""
        is_timed = self.seconds is not None
        self.analyst.analyse(
            self.position.state, self.step, self.num_simulations, is_timed=is_timed
        )

    def new_game(self, version: int, moves: Sequence[int] = (), seed: int | None = None) -> None:
        """Start a new game and play `moves`. Raises RequestError if one of them is illegal.

        Args:
            seed: Reseeds the chance events.
        """
        if seed is not None and seed < 0:
            raise RequestError("bad_value", f"seed={seed}: must be at least 0")
        with self.changing(version):
            if seed is not None:
                self._rng = np.random.default_rng(seed)
            self._begin(moves)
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
        analysis. 0 seconds, or a number of simulations alone, removes the time.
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
        with self.changing(version):
            if step is not None and step != self.step:
                self.step = step
                for position in self.positions:
                    position.analysis = position.network_value = None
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
            self._apply(action, is_agents=False)
        self._update_values()

    def play_agent(self, version: int) -> Analysis:
        """Let the agent search and move. Raises RequestError if it is not the agent's turn."""
        with self.lock:
            self.check_version(version)
            self._check_not_over()
            if self.is_persons_turn:
                raise RequestError("wrong_turn", "it is your turn")
            temperature, state, step = STRENGTHS[self.strength], self.position.state, self.step
        if temperature is None:
            analysis = self.analyse(version)
            action = analysis.best_action
        else:  # not stored as the position's analysis, which must be a full search
            analysis = self.analyst.analyse(state, step, 1, lambda: self.version != version)
            action = analysis.draw_move(temperature, self._agent_rng)
        with self.changing(version):
            self._apply(action, is_agents=True)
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
            position.analysis = analysis
        return analysis

    def undo(self, version: int) -> None:
        """Undo up to and including the user's last move, or one move for `both` and `watch`."""
        if not can_replay(self.game):
            raise RequestError(
                "nothing_to_undo",
                "moves cannot be taken back, because the same seed and moves give different games; "
                "let the environment take all its randomness from self.np_random",
            )
        with self.changing(version):
            kept = len(self.moves) - 1
            if self.side in ("first", "second"):
                while kept >= 0 and not self._is_persons(self.positions[kept].to_play):
                    kept -= 1
            if kept < 0:
                raise RequestError("nothing_to_undo", "there is no move of yours to take back")
            del self.positions[kept + 1 :], self.moves[kept:]

    def record(self) -> dict[str, Any]:
        """Return the game's name and parameters, its actions (including chance) and its result."""
        with self.lock:
            state = self.position.state
            return {
                "game": self.reader.name,
                "parameters": self.game.get_parameters(),
                "learner_step": self.step,
                "simulations": self.num_simulations,
                "person": self.side,
                "actions": [int(action) for action in state.history()],
                "moves": [move.name for move in self.moves],
                "returns": returns_of(state) if self.position.is_over else None,
            }

    def legal_moves(self, position: Position) -> list[Move]:
        """Return the legal moves of a position; empty if the game is over."""
        state = position.state
        actions = [] if position.is_over else state.legal_actions()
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
        own = {"first": (0,), "second": (1,), "both": (0, 1), "watch": ()}
        return player in own[self.side]

    def _begin(self, moves: Sequence[int]) -> None:
        """Start a new game, keeping the old one if a move is illegal."""
        before = self.positions, self.moves
        state = self.game.new_initial_state()
        sample_chance(state, self._rng)
        self.positions, self.moves = [self._position(state)], []
        try:
            for action in moves:
                self._check_not_over()
                self._apply(action, is_agents=not self.is_persons_turn)
        except RequestError:
            self.positions, self.moves = before
            raise

    def _apply(self, action: int, *, is_agents: bool) -> None:
        position = self.position
        state, player = position.state, position.to_play
        legal = state.legal_actions()
        if action not in legal:
            raise RequestError(
                "illegal_move",
                f"action {action} is not legal here; legal actions: {_abbreviated(legal)}",
            )
        move = self.named(state, position.board, action)
        after = state.clone()
        after.apply_action(action)
        if after.is_chance_node():
            sample_chance(after, self._rng)
        reward = float(returns_of(after)[player] - returns_of(state)[player])
        self.moves.append(
            MadeMove(**asdict(move), player=player, reward=reward, is_agents=is_agents)
        )
        self.positions.append(self._position(after))

    def _position(self, state: State) -> Position:
        to_play = -1 if state.is_terminal() else int(state.current_player())
        return Position(state, self.reader.read(state), to_play)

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


def _abbreviated(actions: Sequence[int]) -> str:
    """Format the first few actions of a list."""
    more = ", ..." if len(actions) > 12 else ""
    return ", ".join(str(action) for action in actions[:12]) + more
