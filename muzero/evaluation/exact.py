"""Exact solution of small two-player games, and exhaustive evaluation of an agent against it.

A position is identified by `str(state)` and the player to move, so two histories with the same
string count as one position. This is valid for board games whose future depends only on the board.
A game is rejected if positions with the same string have different legal actions, or if a position
can repeat during play.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice
from typing import NamedTuple, Protocol

import pyspiel

from muzero.evaluation.base import Player

MAX_POSITIONS = 200_000
TOLERANCE = 1e-9
MAX_LINE = 1_000
_QUERY_SIZE = 4_096


def position_key(state: pyspiel.State) -> str:
    """Return a key that identifies a position regardless of the moves that led to it."""
    return f"{state.current_player()}|{state}"


class ExactValues(Protocol):
    """Source of the exact value and the optimal moves for every position of a game."""

    def value(self, state: pyspiel.State) -> float:
        """Return the future return under optimal play, for the player to move."""
        ...

    def optimal_actions(self, state: pyspiel.State) -> list[int]:
        """Return the best legal actions, all of which preserve the value of the position."""
        ...


@dataclass(frozen=True)
class Solution:
    """Undiscounted minimax values of all reachable positions."""

    game: pyspiel.Game
    values: dict[str, float]
    """Future return for the player to move, by `position_key`; 0 for terminal positions.

    Each position comes after all of its successors.
    """
    _origins: dict[str, tuple[str, int]] = field(repr=False)
    _num_terminal: int = field(repr=False)

    @property
    def num_positions(self) -> int:
        """Number of non-terminal positions."""
        return len(self.values) - self._num_terminal

    @property
    def positions(self) -> Iterator[pyspiel.State]:
        """One state per non-terminal position, starting with the initial one."""
        states: dict[str, pyspiel.State] = {}
        for key in reversed(self.values):
            origin = self._origins.get(key)
            state = states[origin[0]].child(origin[1]) if origin else self.game.new_initial_state()
            if not state.is_terminal():
                states[key] = state
                yield state

    def value(self, state: pyspiel.State) -> float:
        """Return the future return for the player to move."""
        return self.values[position_key(state)]

    def action_values(self, state: pyspiel.State) -> dict[int, float]:
        """Return the future return of each legal action, for the player to move at `state`."""
        values = {}
        for action in state.legal_actions():
            child = state.child(action)
            values[action] = _edge_value(state, child, self.value(child))
        return values

    def optimal_actions(self, state: pyspiel.State) -> list[int]:
        """Return the actions that preserve the value of the position."""
        values = self.action_values(state)
        best = max(values.values())
        return [action for action, value in values.items() if value >= best - TOLERANCE]


def solve(game: pyspiel.Game, max_positions: int = MAX_POSITIONS) -> Solution | None:
    """Solve a game by memoized depth-first search. The result is cached per process.

    Returns None, within a few seconds, if the game has more than `max_positions` positions or lines
    of play longer than `MAX_LINE` moves.

    Raises:
        ValueError: If the game is not a sequential, deterministic, two-player zero-sum game of
            perfect information, or if its positions repeat or do not determine the legal actions.
    """
    check_kind(game, "exact play")
    return _solve(str(game), max_positions)


def check_kind(game: pyspiel.Game, what: str) -> None:
    """Raise ValueError unless `game` is suitable for minimax. `what` names the caller's feature."""
    kind = game.get_type()
    wanted = {
        "two players": game.num_players() == 2,
        "turns": kind.dynamics == pyspiel.GameType.Dynamics.SEQUENTIAL,
        "no chance": kind.chance_mode == pyspiel.GameType.ChanceMode.DETERMINISTIC,
        "perfect information": kind.information == pyspiel.GameType.Information.PERFECT_INFORMATION,
        "zero-sum rewards": kind.utility == pyspiel.GameType.Utility.ZERO_SUM,
    }
    if missing := [name for name, met in wanted.items() if not met]:
        raise ValueError(
            f"{what} needs a game with {', '.join(missing)}, so {game} is not supported"
        )


def require_solution(
    game: pyspiel.Game, setting: str, max_positions: int = MAX_POSITIONS
) -> Solution:
    """Like `solve`, but raise a ValueError that names `setting` if the game is too large."""
    solution = solve(game, max_positions)
    if solution is None:
        raise ValueError(
            f"{setting}: exact play needs a game small enough to enumerate (at most "
            f"{max_positions:,} positions and {MAX_LINE:,} moves per game), but {game} is larger. "
            "Use the opponent rollout:<simulations> instead, such as rollout:1000."
        )
    return solution


@dataclass(slots=True)
class _Node:
    """A position on the depth-first search stack."""

    key: str
    state: pyspiel.State
    untried: list[int]
    best: float


@lru_cache(maxsize=8)
def _solve(game_string: str, max_positions: int) -> Solution | None:
    game = pyspiel.load_game(game_string)
    values: dict[str, float] = {}
    origins: dict[str, tuple[str, int]] = {}
    legal: dict[str, int] = {}  # hashes of the legal actions, to detect ambiguous keys
    num_terminal = 0
    root = game.new_initial_state()
    path = [_Node(position_key(root), root, root.legal_actions(), float("-inf"))]
    legal[path[0].key] = hash(tuple(root.legal_actions()))
    while path:
        node = path[-1]
        if not node.untried:
            path.pop()
            values[node.key] = node.best
            if path:
                path[-1].best = max(
                    path[-1].best, _edge_value(path[-1].state, node.state, node.best)
                )
            continue
        action = node.untried.pop()
        child = node.state.child(action)
        key = position_key(child)
        actions = child.legal_actions()
        known = legal.setdefault(key, hash(tuple(actions)))
        if known != hash(tuple(actions)):
            raise ValueError(
                f"{game}: positions with the same string have different legal actions, so exact "
                "play cannot distinguish them"
            )
        if key in values:
            node.best = max(node.best, _edge_value(node.state, child, values[key]))
        elif key in origins or key == path[0].key:
            raise ValueError(
                f"{game}: positions can repeat during play, which exact play does not support"
            )
        else:
            origins[key] = (node.key, action)
            num_terminal += child.is_terminal()
            path.append(_Node(key, child, actions, 0.0 if child.is_terminal() else float("-inf")))
            if len(legal) > max_positions or len(path) > MAX_LINE:
                return None
    return Solution(game, values, origins, num_terminal)


def _edge_value(state: pyspiel.State, child: pyspiel.State, child_value: float) -> float:
    mover = state.current_player()
    reward = child.player_reward(mover)
    if child.is_terminal():
        return reward
    return reward + (child_value if child.current_player() == mover else -child_value)


@dataclass(frozen=True, slots=True, kw_only=True)
class ExhaustiveReport:
    """Results of evaluating an agent in every position and against every line of play."""

    optimal_move_rate: float
    """Fraction of positions in which the agent's move preserves the game-theoretic value."""
    positions: int
    """Number of non-terminal positions."""
    losing_lines: int
    """Number of lines of play that the agent loses from a position that was not already lost.

    A line is a sequence of opponent replies from the initial position, with the agent in either
    seat. If the initial position is lost for a seat, only the lines in which the opponent gave up
    the win count.
    """
    losing_lines_by_seat: tuple[int, int]
    """`losing_lines` with the agent in seat 0 and in seat 1."""
    lines_by_seat: tuple[int, int]
    """Total number of lines with the agent in seat 0 and in seat 1."""


def exhaustive(agent: Player, solution: Solution) -> ExhaustiveReport:
    """Query the agent in every position, and play it against every sequence of replies.

    Either side may move several times in a row.

    The agent is queried once per position, so even a stochastic agent is evaluated as a fixed
    policy. An agent that stacks several frames is queried once per sequence of that many positions.
    """
    moves: dict[tuple[str, ...], int] = {}
    optimal = 0
    states = solution.positions
    while block := list(islice(states, _QUERY_SIZE)):
        for state, action in zip(block, agent.select(block, [0] * len(block)), strict=True):
            moves[_window(state, agent.num_frames)] = action
            optimal += action in solution.optimal_actions(state)
    counts = [_count_lines(agent, solution, seat, moves) for seat in range(2)]
    return ExhaustiveReport(
        optimal_move_rate=optimal / solution.num_positions,
        positions=solution.num_positions,
        losing_lines=counts[0][0] + counts[1][0],
        losing_lines_by_seat=(counts[0][0], counts[1][0]),
        lines_by_seat=(counts[0][1], counts[1][1]),
    )


def _window(state: pyspiel.State, num_frames: int) -> tuple[str, ...]:
    """Return the keys of the last `num_frames` positions, which determine the agent's move."""
    if num_frames == 1:
        return (position_key(state),)
    past, keys = state.get_game().new_initial_state(), []
    for action in state.history():
        keys.append(position_key(past))
        past.apply_action(action)
    return (*keys, position_key(state))[-num_frames:]


def _count_lines(
    agent: Player, solution: Solution, seat: int, moves: dict[tuple[str, ...], int]
) -> tuple[int, int]:
    """Return the losing lines (see `ExhaustiveReport`) and the total lines for `seat`.

    Transpositions are searched once but counted as often as they occur.
    """
    Window = tuple[str, ...]
    children: dict[Window, list[Window]] = {}
    counts: dict[Window, _Lines] = {}
    not_lost: set[Window] = set()  # positions that are not lost for the agent
    root = solution.game.new_initial_state()
    frontier = {_window(root, agent.num_frames): root}
    while frontier:
        asked = [
            w for w, state in frontier.items() if state.current_player() == seat and w not in moves
        ]
        for start in range(0, len(asked), _QUERY_SIZE):
            block = asked[start : start + _QUERY_SIZE]
            moves.update(
                zip(
                    block, agent.select([frontier[w] for w in block], [0] * len(block)), strict=True
                )
            )
        following: dict[Window, pyspiel.State] = {}
        for window, state in frontier.items():
            if state.is_terminal():
                counts[window] = _Lines(0, int(state.player_return(seat) < 0), 1)
                continue
            value = solution.value(state)
            to_come = value if state.current_player() == seat else -value
            if state.player_return(seat) + to_come > -TOLERANCE:
                not_lost.add(window)
            actions = [moves[window]] if state.current_player() == seat else state.legal_actions()
            children[window] = []
            for action in actions:
                child = state.child(action)
                key = _window(child, agent.num_frames)
                children[window].append(key)
                if key not in children and key not in counts and key not in frontier:
                    following[key] = child
        frontier = following
    rank = {key: number for number, key in enumerate(solution.values)}
    for window in sorted(children, key=lambda w: rank[w[-1]]):
        below = [counts[child] for child in children[window]]
        lost = sum(each.lost for each in below)
        avoidable = lost if window in not_lost else sum(each.avoidable for each in below)
        counts[window] = _Lines(avoidable, lost, sum(each.all for each in below))
    total = counts[_window(root, agent.num_frames)]
    return total.avoidable, total.all


class _Lines(NamedTuple):
    """Counts of the lines of play from a position."""

    avoidable: int
    """Lines lost after passing through a position (possibly this one) that was not lost."""
    lost: int
    all: int
