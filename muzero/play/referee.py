"""Applies the rules of a game: checks and plays moves, samples chance, and replays records."""

from collections import deque
from collections.abc import Container, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from muzero.envs.display import Reader
from muzero.envs.game import Game, is_gym_game
from muzero.envs.open_spiel.loading import sample_chance
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.states import State
from muzero.evaluation.arena import can_replay
from muzero.play.errors import RequestError
from muzero.play.position import MadeMove, Position


class Line(NamedTuple):
    """The positions of one game, and the moves between them."""

    positions: list[Position]
    moves: list[MadeMove]


class Referee:
    """Builds the lines of one game. Its methods raise RequestError for an illegal action."""

    def __init__(self, game: Game, reader: Reader, seed: int) -> None:
        self._game = game
        self._reader = reader
        self.reseed(seed)

    def reseed(self, seed: int) -> None:
        """Restarts the sequence of chance events."""
        self._rng = np.random.default_rng(seed)

    def check_replay(self, code: str, problem: str) -> None:
        """Raises RequestError, which names the `problem`, unless a game can be played again."""
        if not can_replay(self._game):
            raise RequestError(
                code,
                f"{problem}, because the same seed and moves give different games; let the "
                "environment take all its randomness from self.np_random",
            )

    def start(self, moves: Sequence[int], persons: Container[int]) -> Line:
        """Returns a new game after `moves`. If they are legal only as a record, it is loaded.

        Args:
            persons: The players whose moves are the user's.
        """
        line = self._first(None)
        try:
            for action in moves:
                self.play(line, action, persons)
        except RequestError:
            # Every move is also a valid seed, so a legal first move must not be taken for one.
            if not (is_gym_game(self._game) and line.moves):
                with suppress(RequestError):
                    return self.load(moves, persons)
            raise
        return line

    def load(self, actions: Sequence[int], persons: Container[int]) -> Line:
        """Returns the game of a record's `actions`, which include the outcomes of chance."""
        self.check_replay("bad_value", "records cannot be loaded")
        pending = deque(actions)
        line = self._first(pending)
        while pending:
            self.play(line, pending.popleft(), persons, pending)
        return line

    def play(
        self, line: Line, action: int, persons: Container[int], outcomes: deque[int] | None = None
    ) -> None:
        """Appends a move to `line`. Chance takes the next of `outcomes`, or else is sampled."""
        position = line.positions[-1]
        if position.is_over:
            raise RequestError("game_over", "the game is over")
        state, player = position.state, position.to_play
        _check_legal(state, action)

        text = self._reader.describe(state, position.board, action)
        after = state.clone()
        after.apply_action(action)
        reached = self.position(after, outcomes)
        reward = float(returns_of(after)[player] - returns_of(state)[player])
        line.moves.append(MadeMove(action, *text, player, reward, player not in persons))
        line.positions.append(reached)

    def position(self, state: State, outcomes: deque[int] | None = None) -> Position:
        """Plays the pending chance events in `state`, and returns the resulting position."""
        while outcomes and state.is_chance_node():
            _check_legal(state, outcomes[0])
            state.apply_action(outcomes.popleft())
        sample_chance(state, self._rng)
        to_play = -1 if state.is_terminal() else int(state.current_player())
        return Position(state, self._reader.read(state), to_play)

    def _first(self, outcomes: deque[int] | None) -> Line:
        return Line([self.position(self._game.new_initial_state(), outcomes)], [])


def _check_legal(state: State, action: int) -> None:
    legal = state.legal_actions()
    if action not in legal:
        listed = ", ".join(map(str, legal[:12])) + (", ..." if len(legal) > 12 else "")
        raise RequestError(
            "illegal_move", f"action {action} is not legal here; legal actions: {listed}"
        )
