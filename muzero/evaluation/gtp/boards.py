"""Immutable positions that accept GTP's move sequences, and convert them to OpenSpiel states.

GTP allows any colour to move at any time, whereas OpenSpiel's players alternate.
"""

from abc import ABC, abstractmethod
from dataclasses import dataclass, replace
from itertools import zip_longest

import numpy as np
import pyspiel

from muzero.envs.open_spiel.games.go_scoring import Stones, area_difference, stones_of
from muzero.evaluation.gtp.protocol import BLACK, COLOURS, WHITE

type Game = pyspiel.Game
type State = pyspiel.State

ILLEGAL = "illegal move"
_NO_MOVE_LIMIT = 1_000_000


class Board(ABC):
    """A position. Methods raise ValueError with the text of a GTP failure."""

    @abstractmethod
    def play(self, colour: int, action: int) -> "Board":
        """Returns the position after a move."""

    @abstractmethod
    def state_for(self, colour: int) -> pyspiel.State | None:
        """Returns the state in which `colour` chooses a move; None if it has no move."""

    def choices(self, state: pyspiel.State) -> list[int]:
        """Returns the actions that the agent may choose in a state from `state_for`."""
        return list(state.legal_actions())

    @abstractmethod
    def score(self) -> str:
        """Returns the result, such as `B+2.5`."""

    @abstractmethod
    def diagram(self) -> str:
        """Returns the board as text."""


def empty_board(game: pyspiel.Game, komi: float) -> Board:
    """Returns the initial position of Go, Othello or Hex. Only Go uses `komi`."""
    name = game.get_type().short_name
    if name == "othello":
        return OthelloBoard(game.new_initial_state())
    if name == "hex":
        return HexBoard(game)
    # The controller places any handicap and decides when the game ends.
    changes = {"komi": komi, "handicap": 0, "max_game_length": _NO_MOVE_LIMIT}
    state = pyspiel.load_game("go", game.get_parameters() | changes).new_initial_state()
    return GoBoard(state, frozenset([stones_of(state)]), game.get_parameters()["komi"])


@dataclass(frozen=True)
class GoBoard(Board):
    """Go with simple ko and no suicide. A pass is inserted between two moves of one colour."""

    state: pyspiel.State
    seen: frozenset[Stones]
    """All positions of the game so far."""
    trained_komi: float

    def play(self, colour: int, action: int) -> "GoBoard":
        """Returns the position after a move."""
        state = self.state_for(colour)
        if action not in state.legal_actions():
            raise ValueError(ILLEGAL)
        after = state.child(action)
        return replace(self, state=after, seen=self.seen | {stones_of(after)})

    def state_for(self, colour: int) -> pyspiel.State:
        """Returns the state with `colour` to move, even after two passes or a repetition."""
        state = self.state
        if not state.is_terminal() and state.current_player() != colour:
            state = state.child(self._pass)
        return self._rebuilt(colour) if state.is_terminal() else state

    def choices(self, state: pyspiel.State) -> list[int]:
        """Returns the legal moves that repeat no position, so that any ko rule permits them.

        The agent may not pass where its own komi gives it a better result than the game's does.
        """
        moves = [
            action
            for action in state.legal_actions()
            if action != self._pass and stones_of(state.child(action)) not in self.seen
        ]
        side = 1 if state.current_player() == BLACK else -1
        real, believed = (np.sign(side * self._lead(x)) for x in (self._komi, self.trained_komi))
        return moves if moves and real < believed else [*moves, self._pass]

    def score(self) -> str:
        """Returns the Tromp-Taylor score, for which all stones are alive."""
        return _result(self._lead(self._komi))

    def diagram(self) -> str:
        """Returns OpenSpiel's diagram without its heading."""
        return str(self.state).partition("\n")[2]

    @property
    def _pass(self) -> int:
        return int(self.state.num_distinct_actions()) - 1

    @property
    def _komi(self) -> float:
        return float(self.state.get_game().get_parameters()["komi"])

    def _lead(self, komi: float) -> float:
        """Returns Black's lead if all stones are alive."""
        size = self.state.get_game().get_parameters()["board_size"]
        return area_difference(stones_of(self.state), size) - komi

    def _rebuilt(self, colour: int) -> pyspiel.State:
        """Places the stones on a new board, since OpenSpiel cannot continue a finished game.

        Every part of a legal position is legal, so no stone is captured in any order.
        """
        state = self.state.get_game().new_initial_state()
        stones = stones_of(self.state)
        for player in (colour, 1 - colour):  # end with the opponent's stone rather than a pass
            for point in sorted(stones[player]):
                if state.current_player() != player:
                    state.apply_action(self._pass)
                state.apply_action(point)
        if state.current_player() != colour:
            state.apply_action(self._pass)
        return state


@dataclass(frozen=True)
class OthelloBoard(Board):
    """Othello, in which the controller may send or omit forced passes."""

    state: pyspiel.State

    def play(self, colour: int, action: int) -> "OthelloBoard":
        """Returns the position after a move."""
        state = self._after_forced_pass()
        has_turn = state.current_player() == colour
        if action == self._pass and self.state_for(colour) is None:
            return OthelloBoard(state)
        if not has_turn or action not in state.legal_actions():
            raise ValueError(ILLEGAL)
        return OthelloBoard(state.child(action))

    def state_for(self, colour: int) -> pyspiel.State | None:
        """Returns the state with `colour` to move; None if it must pass or the game is over."""
        state = self._after_forced_pass()
        if state.current_player() == colour:
            return state
        if state.is_terminal() or state.history()[-1:] == [self._pass]:
            return None
        raise ValueError(f"{ILLEGAL}: {COLOURS[1 - colour]} is to move and cannot pass")

    def score(self) -> str:
        """Returns the difference in discs at the end of the game."""
        if not self.state.is_terminal():
            raise ValueError("cannot score")
        cells = [cell for line in str(self.state).splitlines() for cell in line.split()]
        return _result(cells.count("x") - cells.count("o"))

    def diagram(self) -> str:
        """Returns OpenSpiel's diagram."""
        return str(self.state)

    @property
    def _pass(self) -> int:
        return int(self.state.num_distinct_actions()) - 1

    def _after_forced_pass(self) -> pyspiel.State:
        must_pass = self.state.legal_actions() == [self._pass]
        return self.state.child(self._pass) if must_pass else self.state


@dataclass(frozen=True)
class HexBoard(Board):
    """Hex, whose stones can be placed in any order.

    OpenSpiel's Hex has no pass, so the agent can only move if alternating play gives the same
    number of stones.
    """

    game: pyspiel.Game
    moves: tuple[tuple[int, ...], tuple[int, ...]] = ((), ())
    """The actions of Black and of White."""

    def play(self, colour: int, action: int) -> "HexBoard":
        """Returns the position after a move."""
        black, white = self.moves
        if action == self._swap:
            is_second_move = colour == WHITE and len(black) == 1 and not white
            is_legal = is_second_move and action in self._state().legal_actions()
        else:
            is_legal = action not in self._stones()
        if not is_legal:
            raise ValueError(ILLEGAL)
        moves = ((*black, action), white) if colour == BLACK else (black, (*white, action))
        return replace(self, moves=moves)

    def state_for(self, colour: int) -> pyspiel.State | None:
        """Returns the state with `colour` to move; None if the game is over."""
        state = self._state()
        if state.is_terminal():
            return None
        black, white = map(len, self.moves)
        if black - white != colour:
            raise ValueError(
                f"cannot move for {COLOURS[colour]} after {black} black and {white} white moves: "
                "the agent needs a position that alternating play can reach"
            )
        return state

    def score(self) -> str:
        """Returns the winner of a finished game."""
        state = self._state()
        if not state.is_terminal():
            raise ValueError("cannot score")
        return "B+" if state.player_return(BLACK) > 0 else "W+"

    def diagram(self) -> str:
        """Returns the board with `x` for Black, who connects the top and the bottom."""
        stones, columns = self._stones(), self.game.get_parameters()["num_cols"]
        cells = ["xo"[stones[point]] if point in stones else "." for point in range(self._swap)]
        return "\n".join(
            " " * row + " ".join(cells[start : start + columns])
            for row, start in enumerate(range(0, len(cells), columns))
        )

    @property
    def _swap(self) -> int:
        parameters = self.game.get_parameters()
        return int(parameters["num_cols"] * parameters["num_rows"])

    def _stones(self) -> dict[int, int]:
        """Returns the colour of each occupied point."""
        black, white = self.moves
        if white[:1] == (self._swap,):
            swapped = self.game.new_initial_state().child(black[0]).child(self._swap)
            (mirrored,) = set(range(self._swap)) - set(swapped.legal_actions())
            black, white = black[1:], (mirrored, *white[1:])
        return dict.fromkeys(black, BLACK) | dict.fromkeys(white, WHITE)

    def _state(self) -> pyspiel.State:
        """Plays the moves alternately, until the game ends or one colour has none left."""
        state = self.game.new_initial_state()
        for pair in zip_longest(*self.moves):
            for action in pair:
                if action is None or state.is_terminal():
                    return state
                state.apply_action(action)
        return state


def _result(lead: float) -> str:
    return "0" if lead == 0 else f"{'B' if lead > 0 else 'W'}+{abs(lead):g}"


def handicap_points(size: int, count: int) -> list[int]:
    """Returns GTP's fixed placement of `count` handicap stones (specification, section 4.1.1)."""
    most = 0 if size < 7 else 4 if size == 7 or size % 2 == 0 else 9
    if not 2 <= count <= most:
        raise ValueError("invalid number of stones")
    low = 2 if size < 13 else 3
    middle, high = size // 2, size - 1 - low
    corners = [(low, low), (high, high), (high, low), (low, high)]
    sides = [(middle, low), (middle, high), (low, middle), (high, middle)]
    has_centre = count > 4 and count % 2 == 1
    points = (corners + sides)[: count - has_centre] + [(middle, middle)] * has_centre
    return [row * size + column for row, column in points]
