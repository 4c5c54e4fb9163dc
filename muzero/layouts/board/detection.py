"""Derives the description of a board game from random games.

Shapes: `T` moves, `P` planes, `N` squares, `A` actions.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from math import prod
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import FloatArray
from muzero.envs.layout import MAX_SIDE, array_sides
from muzero.envs.registry import make_env
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.declaration import declaration
from muzero.envs.task.detection import Sample
from muzero.envs.task.games import Games, play_games, with_rare_actions
from muzero.envs.task.passes import hides_state, passes_to_end
from muzero.layouts.arrays import (
    CLEARLY_LESS,
    MAX_FLAT_SIDE,
    MIN_SIDE,
    aligned,
    arrays_of,
    keeps_values,
)
from muzero.layouts.base import Hypothesis, Match
from muzero.layouts.board import action_layouts
from muzero.layouts.board.action_layouts import ActionLayout, Moves
from muzero.layouts.board.destinations import find_destinations
from muzero.layouts.board.effects import Changes, Observed, observed_layout
from muzero.layouts.board.known_games import known_board
from muzero.layouts.board.planes import (
    Mirror,
    Planes,
    arrangements,
    arrangements_of_arrays,
    find_counter_steps,
    find_handover,
    find_view,
    split_levels,
    with_constants,
)
from muzero.layouts.board.symmetries import find_symmetries, why_untested
from muzero.layouts.counts.layout import Counts

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

logger = logging.getLogger(__name__)

CLEARLY_MORE_HITS = 0.05
"""Gain in the fraction of moves that change their square, for which the axes are swapped."""
CLEARLY_BETTER = 0.15
"""By this much, the hit rate of effects has to exceed that of a usual numbering."""
MIN_EXPLAINED = 0.8
"""Fraction of all changes that effects have to explain before a vector is likely a board."""
DECISIVE_MOVES = 0.75
"""Fraction of the random moves that must have a square for a board to be certain. The others may be
passes, or drops from a reserve.
"""
MAX_PLANES = 128
MAX_SQUARES = 6_400
"""The transition has a table of all pairs of squares, which takes 330 MB at this size."""
_ASYMMETRIC = (
    "rotated and mirrored random games were not valid games; a symmetry must keep the meaning of "
    "each plane, and turn an initial position into one that also occurs"
)


class _Reading(NamedTuple):
    """One way to read frames as a board, with its action layout."""

    planes: Planes
    handover: Mirror
    layout: ActionLayout
    hit_rate: float
    observed: Observed | None = None
    """Set if the layout follows no usual numbering. Even a misread frame may have such a one."""

    @property
    def rank(self) -> tuple[float, ...]:
        """Higher for a more plausible reading."""
        if self.observed is None:
            return self.hit_rate + CLEARLY_BETTER, 0.0
        return round(self.hit_rate * self.observed.explained**0.5, 1), -self.observed.reach


class _Readings(NamedTuple):
    """The ways to read a game's frames as a board."""

    likely: list[_Reading]
    doubtful: list[_Reading]
    """The board network can read these too, but a run uses one only if it wins a race."""
    is_folded: bool
    """Whether the axes are guessed, because the game gives its squares as a list."""


def detect(sample: Sample, kind: type[Board]) -> Match | str:
    """Describes a game with two players and discrete actions. The result is deterministic.

    Raises:
        ValueError: The environment fails, declares a malformed layout, or has too large a board.
    """
    config = sample.config.env
    env = sample.env
    games = sample.games
    readings = _readings(sample)
    if not (candidates := readings.likely or readings.doubtful):
        return _why_no_board(sample)
    planes, handover, layout, rate, _ = max(candidates, key=lambda reading: reading.rank)
    if planes.height * planes.width > MAX_SQUARES:
        raise ValueError(
            f"{config.name}: the board has {planes.height}x{planes.width} squares, but the limit "
            f"is {MAX_SQUARES:,}; use a smaller board"
        )

    known_symmetries = env.spec.symmetries
    symmetries = None
    if not known_symmetries:
        changes = next(_changes(planes, handover, games))[0]
        symmetries = find_symmetries(env, games, planes, layout, changes)
    fallbacks = []
    if not (symmetries or known_symmetries):
        reason = why_untested(games, layout) or _ASYMMETRIC
        fallbacks.append(f"no symmetries, because {reason}")

    boards = planes.read(games.frames)
    moves = _moves(boards, handover, games)
    is_pass = moves.changed.sum(1) == 0
    num_frames = 1
    if hides_state(games, is_pass):
        num_frames = max(passes_to_end(env, games, is_pass), 2)

    view = find_view(planes, handover, boards, games)
    handover = view.then(handover)
    board = _board(kind, planes, view, handover, layout)
    board = replace(board, counter_steps=_counter_steps(planes, view, handover, games))
    board = _with_destinations(board, sample, planes, view, handover)
    if num_frames > 1:
        board = replace(board, counts_passes=True, pays_only_at_end=_pays_only_at_end(config))
    board = replace(
        board,
        soft_ends=not board.pays_only_at_end,
        pools_numbers=isinstance(config, GymConfig),
        weighs_risks=True,
    )

    num_symmetries = len(symmetries or known_symmetries or [None])
    evidence = [
        f"the board has {planes.height}x{planes.width} squares",
        f"an action is {layout.description} ({rate:.0%} of random moves changed that square)",
        f"{num_symmetries} symmetries, including the identity"
        if num_symmetries > 1
        else "no symmetry but the identity",
    ]
    if board.num_unplaced_actions:
        evidence.insert(2, f"{board.num_unplaced_actions} action(s) without a square")
    if not view.is_identity:
        evidence.append("player 1 sees it with the sides swapped")
    properties = {
        "symmetries": symmetries,
        "fallbacks": tuple(fallbacks),
        "num_frames": num_frames,
        "changes_regions": _changes_regions(planes, boards[games.continued], moves, layout),
    }
    doubt = _doubt(sample, readings, board)
    hypothesis = Hypothesis(kind.name, Counts.name, doubt) if doubt else None
    return Match(board, properties, not readings.likely, "; ".join(evidence), hypothesis)


def _doubt(sample: Sample, readings: _Readings, board: Board) -> str | None:
    """Returns why a board is not certain, or None.

    It is certain if the game itself gave it two axes, and most moves are played on its squares.
    """
    if sample.is_named or action_layouts.ATTRIBUTE in sample.declared:
        return None
    if not readings.likely:
        return _why_no_board(sample)
    if readings.is_folded:
        return f"its {board.height}x{board.width} squares were folded from a list of numbers"
    fraction = (board.squares[0, sample.games.actions, 0] < board.num_cells).mean()
    if fraction < DECISIVE_MOVES:
        return f"only {fraction:.0%} of random moves are played on a square"
    return None


def _readings(sample: Sample) -> _Readings:
    """Returns the arrangements of a frame, each with the squares of the actions."""
    config = sample.config.env
    spec = sample.env.spec
    games = sample.games
    declared = sample.declared.get(action_layouts.ATTRIBUTE)
    arrays = arrays_of(config) if isinstance(config, GymConfig) else []
    shapes, known = _known_board(config)
    is_folded = shapes is None and len(spec.frame_shape) != 3 and aligned(arrays, 0) is None
    has_axes = len(spec.frame_shape) == 3 or any(each.entries.ndim == 3 for each in arrays)
    if shapes is not None:
        size = games.frames.shape[1] - prod(spec.frame_shape[1:])  # without the player
        shapes = [with_constants(each, size) for each in shapes]
    elif len(spec.frame_shape) == 3 or not arrays:
        shapes = list(arrangements(spec.frame_shape, spec.num_actions))
    else:
        shapes = list(arrangements_of_arrays(arrays, games.frames.shape[1] - 1))
        if len(arrays) == 1 and not has_axes:  # these include boards whose actions are columns
            usual = list(arrangements(spec.frame_shape, spec.num_actions))
            shapes = usual + [x for x in shapes if not any(np.array_equal(x, y) for y in usual)]
    if is_folded:
        shapes = [each for each in shapes if keeps_values(each, arrays)]
    if declared is not None and not (has_axes and shapes):
        raise ValueError(
            f"{config.name}: {action_layouts.ATTRIBUTE} needs an observation with an array of at "
            f"least 3x3 squares, but frames have the shape {list(spec.frame_shape)}; reshape it, "
            "or remove the declaration"
        )
    if not len(games.continued):
        return _Readings([], [], is_folded)

    all_planes = [split_levels(each, games.frames, arrays) for each in shapes]
    handovers = [
        (planes, find_handover(planes, planes.read(games.frames), games))
        for planes in all_planes
        if len(planes.is_binary) <= MAX_PLANES or len(spec.frame_shape) == 3
    ]
    numbered = [_numbered(config.name, *each, games, declared, known) for each in handovers]
    likely = [each for each in numbered if each is not None]
    readings = _Readings(likely, [], is_folded)
    is_settled = any(each.rank[0] >= 1.0 for each in likely) or known or declared is not None
    if is_settled or not handovers or not (has_axes or arrays):
        return readings
    more = with_rare_actions(sample.env, games)
    least_explained = 0.0 if has_axes else MIN_EXPLAINED
    for planes, handover in handovers:
        reading = _observed(planes, handover, more)
        if reading and reading.observed:
            is_likely = reading.observed.explained >= least_explained
            (readings.likely if is_likely else readings.doubtful).append(reading)
        elif not is_folded and max(planes.height, planes.width) <= MAX_SIDE:
            layout = action_layouts.without_squares(planes.height * planes.width, spec.num_actions)
            readings.doubtful.append(_Reading(planes, handover, layout, 0.0))
    return readings


def _why_no_board(sample: Sample) -> str:
    config = sample.config.env
    arrays = arrays_of(config) if isinstance(config, GymConfig) else []
    board = aligned(arrays, 0)
    if len(sample.env.spec.frame_shape) != 3:
        if board is None:
            return (
                "no board was found in the observation whose squares the actions change; if the "
                "game has one, give it as an array with two axes (see docs/games.md)"
            )
        num_others = sum(each.entries.size for each in arrays if each.entries.ndim != 3)
        if len(board) + num_others > MAX_PLANES:
            return (
                f"a board and the {num_others} numbers next to it need more than {MAX_PLANES} "
                "planes; give a Discrete with many values as one number in a Box, or as a mark on "
                "the board"
            )
    spec = sample.env.spec
    sides = array_sides(spec.frame_shape, spec.layout)
    if max(sides, default=0) > MAX_SIDE and prod(sides) > spec.num_actions:
        return (
            f"its {sides[0]}x{sides[1]} array is an image, whose pixels are not the squares of the "
            "actions; return one number for each square instead (see docs/games.md)"
        )
    return (
        "the actions are not played on a board; if they are, declare the square of each in "
        "action_layout (see docs/games.md)"
    )


def find_channels(config: EnvConfig) -> str | None:
    """Returns the `env.channels` under which a game's moves fit its board better than as detected.

    The shape alone cannot tell 3x9 squares with 4 planes from 3 planes of 9x4 squares. Of several
    arrays with three axes, the largest decides.
    """
    if not isinstance(config, GymConfig) or config.channels != "detect":
        return None
    arrays = [each for each in arrays_of(config) if each.channels_last is not None]
    if not arrays:
        return None
    board = max(arrays, key=lambda each: each.entries.size)
    detected = board.entries
    other = detected.transpose((1, 2, 0) if board.channels_last else (2, 0, 1))
    if min(detected.shape) < MIN_SIDE or max(other.shape[1:]) > MAX_FLAT_SIDE:
        return None
    with closing(make_env(replace(config, staggered=False), 1)) as env:
        games = play_games(env)
    if not len(games.continued) or action_layouts.ATTRIBUTE in declaration(config):
        return None

    fit, other_fit = (_fit(config.name, each, games) for each in (detected, other))
    gain = other_fit.hits - fit.hits
    # Under the wrong axis, the traits of one piece are a whole row of squares, and easy to hit.
    is_sharper = other_fit.hits > 0.0 and other_fit.num_changed < CLEARLY_LESS * fit.num_changed
    if gain <= (-CLEARLY_MORE_HITS if is_sharper else CLEARLY_MORE_HITS):
        return None
    return "first" if board.channels_last else "last"


class _Fit(NamedTuple):
    """How well random moves fit one reading of the axes."""

    hits: float
    """The hit rate, plus 1 with a usual numbering."""
    num_changed: float
    """The mean number of squares that a move changes."""


def _fit(name: str, channels: IndexArray, games: Games) -> _Fit:
    """Returns how well the moves fit `channels` `[C, H, W]`."""
    planes = split_levels(channels, games.frames)
    boards = planes.read(games.frames)
    handover = find_handover(planes, boards, games)
    num_changed = float(_moves(boards, handover, games).changed.sum(1).mean())
    if numbered := _numbered(name, planes, handover, games, None, None):
        return _Fit(1.0 + numbered.hit_rate, num_changed)
    observed = _observed(planes, handover, games)
    return _Fit(observed.hit_rate if observed else 0.0, num_changed)


def _numbered(
    name: str,
    planes: Planes,
    handover: Mirror,
    games: Games,
    declared: Any,
    layout: ActionLayout | None,
) -> _Reading | None:
    """Returns the reading with a declared, a known or a usual numbering of the actions."""
    num_actions = games.legal.shape[1]
    moves = _moves(planes.read(games.frames), handover, games)
    if declared is not None:
        try:
            layout = action_layouts.declared_layout(
                declared, planes.height, planes.width, num_actions
            )
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from error
        if not action_layouts.is_verified(layout, moves):
            logger.warning(
                "%s: only %.0f%% of random moves changed the square that %s gives their action. "
                "It is used anyway; check that its rows and columns are those of the observation",
                name,
                100 * action_layouts.hit_rate(layout, moves),
                action_layouts.ATTRIBUTE,
            )
    layout = layout or action_layouts.numbered_layout(
        planes.height, planes.width, num_actions, moves
    )
    return layout and _Reading(planes, handover, layout, action_layouts.hit_rate(layout, moves))


def _observed(planes: Planes, handover: Mirror, games: Games) -> _Reading | None:
    """Returns the reading whose action layout follows from the effects of the moves."""
    num_actions = games.legal.shape[1]
    found = (
        observed_layout(x, num_actions, mirror) for x, mirror in _changes(planes, handover, games)
    )
    best = max(filter(None, found), key=lambda each: each.explained, default=None)
    return best and _Reading(planes, handover, best.layout, best.hit_rate, best)


def _changes(
    planes: Planes, handover: Mirror, games: Games
) -> Iterator[tuple[Changes, IndexArray]]:
    """Yields what the moves changed, with player 1's squares as they are and then mirrored."""
    boards = planes.read(games.frames)
    moves = games.continued
    identity = Mirror(*(np.arange(len(each)) for each in handover))
    view = find_view(planes, handover, boards, games)
    mirror = view.then(handover)
    is_second = games.players[moves, None, None] == 1
    both = boards[moves], _results(boards, handover, games)
    is_mirrored = (mirror.squares != identity.squares).any()
    for squares in [identity.squares, mirror.squares][: 1 + is_mirrored]:
        own = view._replace(squares=squares)
        before, after = (np.where(is_second, own.apply(each), each) for each in both)
        yield Changes.of(planes, mirror, before, after, games.actions[moves]), squares


def _results(boards: FloatArray, handover: Mirror, games: Games) -> FloatArray:
    """Returns the boards after the moves `games.continued`, in the mover's view."""
    moves = games.continued
    passes = games.players[moves] != games.players[moves + 1]
    return np.where(passes[:, None, None], handover.apply(boards[moves + 1]), boards[moves + 1])


def _moves(boards: FloatArray, handover: Mirror, games: Games) -> Moves:
    """Finds the squares of `boards` `[T, P, N]` that each move changed, in the mover's view."""
    moves = games.continued
    is_local = (boards != boards[..., :1]).any((0, 2))
    after = _results(boards, handover, games)
    before, after = boards[moves][:, is_local], after[:, is_local]
    return Moves(games.players[moves], games.actions[moves], (before != after).any(1))


def _changes_regions(
    planes: Planes, before: FloatArray, moves: Moves, layout: ActionLayout
) -> bool:
    """Returns whether equal neighbors change only together, apart from the move's own square."""
    squares = np.arange(before.shape[2]).reshape(planes.height, planes.width)
    first = np.concatenate([squares[:-1].ravel(), squares[:, :-1].ravel()])
    second = np.concatenate([squares[1:].ravel(), squares[:, 1:].ravel()])
    if layout.pieces is not None:  # such moves have no fixed square
        return False
    played = layout.squares[moves.players, moves.actions, :1]
    is_pair = (before[..., first] == before[..., second]).all(1)
    is_pair &= (first != played) & (second != played)
    changed = moves.changed[:, first][is_pair]
    return bool(changed.any() and (changed == moves.changed[:, second][is_pair]).all())


def _with_destinations(
    board: Board, sample: Sample, planes: Planes, view: Mirror, handover: Mirror
) -> Board:
    """Adds the destinations of moves, if they have any."""

    def find(games: Games) -> IndexArray | None:
        return find_destinations(board, _moves(_in_view(planes, view, games), handover, games))

    if find(sample.games) is None:
        return board
    # The longest moves matter most, and random games hardly play them.
    return replace(board, destinations=find(with_rare_actions(sample.env, sample.games)))


def _counter_steps(planes: Planes, view: Mirror, handover: Mirror, games: Games) -> np.ndarray:
    """Finds the counters in the mover's view, in which the transition predicts them."""
    boards = _in_view(planes, view, games)
    return find_counter_steps(boards[games.continued], _results(boards, handover, games))


def _in_view(planes: Planes, view: Mirror, games: Games) -> FloatArray:
    """Returns the boards `[T, P, N]` as the network sees them."""
    boards = planes.read(games.frames)
    return np.where(games.players[:, None, None] == 1, view.apply(boards), boards)


def _board(
    kind: type[Board], planes: Planes, view: Mirror, handover: Mirror, layout: ActionLayout
) -> Board:
    """Returns the description in which player 1 sees the planes through `view`."""
    size = len(view.squares)
    squares = np.stack([layout.squares[0], np.append(view.squares, size)[layout.squares[1]]])
    is_placed = squares[0, :, 0] < size
    options = np.zeros((2, len(is_placed)), np.int64)
    options[:, is_placed] = np.unique(layout.options[is_placed], return_inverse=True)[1]
    is_shared = (layout.squares[0] == layout.squares[1]).all()
    if options.any() and is_shared and (squares[0] != squares[1]).any():
        options[1] += options.max() + 1  # a direction means another one on the mirrored board
    first_unplaced = options[:, is_placed].max(initial=0) + 1
    options[:, ~is_placed] = first_unplaced + np.arange((~is_placed).sum())
    return kind(
        height=planes.height,
        width=planes.width,
        entries=np.stack([planes.entries, view.apply(planes.entries)]),
        levels=np.stack([planes.levels, planes.levels[view.planes]]),
        is_binary=planes.is_binary,
        handover=(handover.planes[:, None] * size + handover.squares).ravel(),
        squares=squares,
        options=options,
        pieces=layout.pieces,
        conditions=layout.conditions,
    )


def _pays_only_at_end(config: EnvConfig) -> bool:
    """Returns whether the game declares that. Random games could miss an earlier reward."""
    if not isinstance(config, OpenSpielConfig):
        return False
    from muzero.envs.open_spiel.loading import load_game

    return bool(load_game(config).get_type().reward_model.name == "TERMINAL")


def _known_board(config: EnvConfig) -> tuple[list[IndexArray] | None, ActionLayout | None]:
    """Returns the arrangements and the layout of a game whose tensor hides its geometry."""
    if not isinstance(config, OpenSpielConfig):
        return None, None
    if config.encoding == "mover_view":  # its frames do not end with the player to move
        return [], None
    from muzero.envs.open_spiel.loading import load_game

    return known_board(load_game(config))
