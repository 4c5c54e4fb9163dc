"""Action layouts: the square that each action is played on, and its option there.

A layout is verified by the squares that random moves change. Shapes: `T` moves, `A` actions,
`N = H W` squares, `M` squares of one action.
"""

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BoolArray
from muzero.envs.symmetry import IndexArray, dihedral

ATTRIBUTE = "action_layout"
"""The entry by which a custom game declares its action layout."""
MIN_HITS = 0.6
"""Fraction of the moves that must change their action's square. Some pass, or move it away."""
MIN_ADVANTAGE = 0.3
"""By how much that fraction must exceed the one of random squares."""
STANDARD_ERRORS = 4.0
"""An action loses its square if its own hits fall short of `MIN_HITS` by this many."""
MAX_MOVE_KINDS = 4
"""Most variants of a move between two squares, such as with and without a capture."""


class ActionLayout(NamedTuple):
    """The squares `[2, A, M]` and options `[A]` of actions, with the square `N` for none."""

    squares: IndexArray
    options: IndexArray
    description: str
    pieces: IndexArray | None = None
    """`[A]` for an action that is played wherever a piece stands, its plane in the mover's view;
    -1 for the others. None if no action is.
    """
    conditions: IndexArray | None = None
    """`[M]` the planes that select among the squares of an action, as in `Board`."""


class Moves(NamedTuple):
    """Random moves, with the squares `[T, N]` that they changed."""

    players: IndexArray
    actions: IndexArray
    changed: BoolArray

    def hits_of(self, layout: ActionLayout) -> BoolArray:
        """Returns `[T]` whether each move changed a square that its action has for its player."""
        return np.where(self.players == 0, *map(self.hits, layout.squares))

    def hits(self, squares: IndexArray) -> BoolArray:
        """Returns `[T]` whether each move changed one of its action's squares `[A, M]`."""
        own, last = squares[self.actions], self.changed.shape[1] - 1
        changed = np.take_along_axis(self.changed, np.minimum(own, last), 1)
        hits: BoolArray = (changed & (own <= last)).any(1)
        return hits


def hit_rate(layout: ActionLayout, moves: Moves) -> float:
    """Returns the fraction of the moves that changed their action's square."""
    return float(moves.hits_of(layout).mean())


def is_verified(layout: ActionLayout, moves: Moves) -> bool:
    """Whether moves change their action's square, and do so far more often than other moves do."""
    # A phase of a turn, such as choosing a piece, may change no square at all.
    if (changes := moves.changed.any(1)).any():
        moves = Moves(moves.players[changes], moves.actions[changes], moves.changed[changes])
    others = moves._replace(actions=np.random.default_rng(0).permutation(moves.actions))
    rate = hit_rate(layout, moves)
    return rate >= max(MIN_HITS, hit_rate(layout, others) + MIN_ADVANTAGE)


def numbered_layout(height: int, width: int, num_actions: int, moves: Moves) -> ActionLayout | None:
    """Returns the best verified layout among the usual ways to number actions.

    The numbers may count squares in any orientation of the board, which may differ by player.
    """
    size = height * width
    orders = dihedral(height, width, size).cells
    if height != width:
        orders = np.concatenate([orders, orders.reshape(-1, height, width).mT.reshape(-1, size)])
    orders = np.pad(orders, ((0, 0), (0, 1)), constant_values=size)
    best, most = None, 0.0
    for squares, options, description in _numberings(height, width, num_actions):
        hits = np.array([moves.hits(order[squares]) for order in orders])
        by_player = [hits[:, moves.players == player].sum(1).argmax() for player in (0, 1)]
        layout = ActionLayout(orders[by_player][:, squares], options, description)
        rate = hit_rate(layout, moves)
        if rate > most and is_verified(layout, moves):
            best, most = layout, rate
    return best and with_reliable_squares(best, moves)


def with_reliable_squares(layout: ActionLayout, moves: Moves) -> ActionLayout:
    """Takes its square from each action that does not reliably change it.

    An action that was played too rarely to tell is judged together with the others of its option.
    """
    size = moves.changed.shape[1]
    num_actions = len(layout.options)
    hits = np.bincount(moves.actions[moves.hits_of(layout)], minlength=num_actions)
    # A move that fails, and so changes nothing, does not show that its square is another one.
    is_trial = moves.changed.any(1) | (hits[moves.actions] == 0)
    is_trial &= layout.squares[0, moves.actions, 0] < size
    trials = np.bincount(moves.actions[is_trial], minlength=num_actions)

    options = np.unique(layout.options, return_inverse=True)[1]
    pooled = (np.bincount(options, each)[options] for each in (hits, trials))
    is_confirmed = hits >= MIN_HITS * np.maximum(trials, 1)
    is_dropped = (_falls_short(hits, trials) | _falls_short(*pooled)) & ~is_confirmed
    return layout._replace(squares=np.where(is_dropped[:, None], size, layout.squares))


def _falls_short(hits: npt.NDArray[np.number], trials: npt.NDArray[np.number]) -> BoolArray:
    error = np.sqrt(MIN_HITS * (1.0 - MIN_HITS) * trials)
    return np.less(hits, MIN_HITS * trials - STANDARD_ERRORS * error)


def without_squares(size: int, num_actions: int) -> ActionLayout:
    """Returns the layout in which no action has a square."""
    squares = np.full((2, num_actions, 1), size)
    return ActionLayout(squares, np.zeros(num_actions, np.int64), "not played on a square")


def _numberings(
    height: int, width: int, num_actions: int
) -> Iterator[tuple[IndexArray, IndexArray, str]]:
    """Yields squares `[A, M]`, options `[A]` and a description. The first of equals is used."""
    size, actions = height * width, np.arange(num_actions)

    def placed(squares: IndexArray, count: int) -> IndexArray:
        return np.where(actions < count, squares, size)[:, None]

    for kinds in range(1, min(num_actions // size**2, MAX_MOVE_KINDS) + 1):
        origin, target = np.divmod(actions // kinds, size)
        down, right = target // width - origin // width, target % width - origin % width
        steps = (down * 2 * width + right) * kinds + actions % kinds
        yield placed(origin, kinds * size**2), steps, "a square and a destination"
    for count in range(num_actions // size, 0, -1):
        text = "a square" if count == 1 else f"a square and one of {count} options"
        yield placed(actions // count, count * size), actions % count, text
        if count > 1:
            yield placed(actions % size, count * size), actions // size, text
    board = np.arange(size).reshape(height, width)
    for lines in (board.T, board):
        if len(lines) == num_actions:
            yield lines, np.zeros_like(actions), "a column or row"


def declared_layout(
    declared: Sequence[Any], height: int, width: int, num_actions: int
) -> ActionLayout:
    """Converts a game's `action_layout`: `(row, column, option)` or None for each action.

    Raises:
        ValueError: The declaration is malformed.
    """
    if not hasattr(declared, "__len__") or len(declared) != num_actions:
        raise ValueError(
            f"{ATTRIBUTE} must be a list with one entry for each of the {num_actions} actions: "
            "(row, column, option), or None for an action without a square"
        )
    squares, options = np.full((num_actions, 1), height * width), np.zeros(num_actions, np.int64)
    seen: dict[tuple[int, ...], int] = {}
    for action, entry in enumerate(declared):
        if entry is None:
            continue
        is_triple = hasattr(entry, "__len__") and len(entry) == 3
        is_valid = is_triple and all(isinstance(each, int | np.integer) for each in entry)
        if not (is_valid and 0 <= entry[0] < height and 0 <= entry[1] < width):
            raise ValueError(
                f"{ATTRIBUTE}[{action}] is {entry!r}; it must be None or three integers (row, "
                f"column, option) on the board of {height} rows and {width} columns"
            )
        row, column, option = map(int, entry)
        if (other := seen.setdefault((row, column, option), action)) != action:
            raise ValueError(
                f"{ATTRIBUTE}[{other}] and {ATTRIBUTE}[{action}] are both {entry!r}; give the "
                "actions of a square different options"
            )
        squares[action], options[action] = row * width + column, option
    if not seen:
        raise ValueError(f"{ATTRIBUTE} gives no action a square; remove it")
    return ActionLayout(np.stack([squares] * 2), options, f"as its {ATTRIBUTE} declares")
