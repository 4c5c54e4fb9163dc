"""Finds the planes of a frame, and the permutation between the two players' views of them.

Shapes: `T` positions, `F` entries of a flattened frame, `P` planes, `N = H W` squares.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BoolArray, FloatArray
from muzero.envs.symmetry import IndexArray, dihedral
from muzero.envs.task.games import Games
from muzero.layouts.arrays import (
    CLEARLY_LESS,
    MAX_FLAT_PLANES,
    MAX_FLAT_SIDE,
    MIN_SIDE,
    Array,
    aligned,
    folded,
    paired,
)

MAX_LEVELS = 16
"""A channel with at most this many values, such as -1, 0 and 1, gets one plane for each."""
MAX_STEP_PLANES = 24
"""Scores and reserves get a plane for each step of their values, up to this many in all."""
LEVEL_STEPS = 2.0**16
"""The network compares values with levels in units of the inverse of this."""

OWN_ADDITIONS = 10
"""A plane belongs to a player who adds to it this many times as often as the other."""
STANDARD_ERRORS = 4.0
"""A smaller difference between two counts of moves may be chance."""


class Planes(NamedTuple):
    """The planes of a frame, in the game's own view; see `Board` for the fields."""

    height: int
    width: int
    entries: IndexArray
    """`[P, N]`. The index `F` stands for padding, which is 0."""
    levels: npt.NDArray[np.float64]
    """`[P, L]`."""
    is_binary: BoolArray

    @property
    def channels(self) -> IndexArray:
        """`[P]` a number that the planes with the same entries share: that of the first."""
        return np.array([(self.entries == each).all(1).argmax() for each in self.entries])

    def read(self, frames: FloatArray) -> FloatArray:
        """Maps frames `[T, F]` to `[T, P, N]`."""
        boards = np.pad(frames, ((0, 0), (0, 1))).astype(np.float32).take(self.entries, 1)
        for plane in np.flatnonzero(~np.isnan(self.levels).all(-1)):
            values = boards[:, plane]
            levels = np.rint(self.levels[plane] * LEVEL_STEPS)
            matches = (np.rint(values * LEVEL_STEPS)[..., None] == levels).any(-1)
            boards[:, plane] = matches if self.is_binary[plane] else values * ~matches
        return boards


class Mirror(NamedTuple):
    """A permutation of planes `[P]` and squares `[N]` that is its own inverse."""

    planes: IndexArray
    squares: IndexArray

    @property
    def is_identity(self) -> bool:
        """Whether it changes nothing."""
        return all((each == np.arange(len(each))).all() for each in self)

    def apply(self, boards: npt.NDArray[np.generic]) -> npt.NDArray[np.generic]:
        """Permutes `[..., P, N]`."""
        return boards.take(self.planes, -2).take(self.squares, -1)

    def then(self, other: "Mirror") -> "Mirror":
        """Returns the mirror that applies this one and then `other`. The two must commute."""
        return Mirror(self.planes[other.planes], self.squares[other.squares])


def arrangements(frame_shape: tuple[int, ...], num_actions: int) -> Iterator[IndexArray]:
    """Yields the ways to arrange the flat indices of a frame as `[channels, H, W]`.

    The player to move, which ends the frame, is left out. A flat frame may be a square board, or a
    board with one action per column. Its entries after the board become constant channels.
    """
    if len(frame_shape) == 3:
        if min(frame_shape[1:]) >= MIN_SIDE:
            yield np.arange(np.prod(frame_shape)).reshape(frame_shape)[:-1]
        return
    size = frame_shape[0] - 1
    sides = range(MIN_SIDE, MAX_FLAT_SIDE + 1)
    shapes = [(side, side) for side in reversed(sides) if side * side <= num_actions]
    if num_actions in sides:
        heights = sorted(sides, key=lambda height: abs(height - num_actions))
        shapes += [(h, num_actions) for h in heights if size % (h * num_actions) == 0][:1]
    for height, width in shapes:
        count, rest = divmod(size, height * width)
        if count == 0 or count + rest > MAX_FLAT_PLANES or 2 * rest > height * width:
            continue
        board = np.arange(size - rest)
        yield with_constants(board.reshape(count, height, width), size)
        if count > 1:
            yield with_constants(board.reshape(height, width, count).transpose(2, 0, 1), size)


def arrangements_of_arrays(arrays: Sequence[Array], size: int) -> Iterator[IndexArray]:
    """Yields the ways to arrange the `size` numbers of `arrays` as `[channels, H, W]`.

    Without an array of two axes, the longest vector is folded into each board that fits it.
    """
    if (boards := aligned(arrays, size + 1)) is not None:
        yield with_constants(boards, size)
        return
    vector = max((each.entries.ravel() for each in arrays), key=len)
    for boards in folded(vector):
        yield with_constants(boards, size)


def with_constants(channels: IndexArray, size: int) -> IndexArray:
    """Adds a constant channel for each index below `size` that `channels` `[C, H, W]` lack."""
    rest = np.setdiff1d(np.arange(size), channels)[:, None, None]
    return np.concatenate([channels, np.broadcast_to(rest, (len(rest), *channels.shape[1:]))])


def split_levels(channels: IndexArray, frames: FloatArray, arrays: Sequence[Array] = ()) -> Planes:
    """Returns the planes of `channels` `[C, H, W]`, given their values in frames `[T, F]`.

    Args:
        arrays: The parts of a Gymnasium observation, whose spaces bound their values.
    """
    flat = channels.reshape(len(channels), -1)
    codes = [next((x.codes for x in arrays if each[0] in x.entries), None) for each in flat]
    is_number = (flat == flat[:, :1]).all(1)
    num_steps = sum(
        len(each) - 1 for each, own in zip(codes, is_number, strict=True) if each and own
    )
    padded = np.pad(frames, ((0, 0), (0, 1)))
    planes: list[tuple[IndexArray, list[float], bool]] = []
    for entries, allowed, is_one in zip(flat, codes, is_number, strict=True):
        seen = padded[:, entries]
        values = np.unique(seen).tolist()
        is_binary = set(values) <= {0.0, 1.0}
        would_merge = len({round(value * LEVEL_STEPS) for value in values}) < len(values)
        is_quantity = (seen == seen[:, :1]).all() and not _shows_turn(seen, frames[:, -1])
        if is_one and allowed and len(allowed) > 2 and num_steps <= MAX_STEP_PLANES:
            # Steps can be predicted exactly, and swapped with those of the other player.
            planes += [(entries, list(allowed[step:]), True) for step in range(1, len(allowed))]
        elif is_binary or would_merge or len(values) > MAX_LEVELS or is_quantity:
            planes.append((entries, [], is_binary))
        else:
            planes += [(entries, [value], True) for value in values if value or not arrays]
            if len(values) != len(allowed or ()):  # for values that no random game showed
                planes.append((entries, values, False))
    all_entries, all_levels, are_binary = zip(*planes, strict=True)
    size = max(map(len, all_levels))
    levels = np.array([each + [np.nan] * (size - len(each)) for each in all_levels], np.float64)
    _, height, width = channels.shape
    return Planes(height, width, np.array(all_entries), levels, np.array(are_binary))


def _shows_turn(seen: FloatArray, player: FloatArray) -> bool:
    """Returns whether a channel `[T, N]` has one value for each player to move."""
    sides = [np.unique(seen[player == each]) for each in np.unique(player)]
    return [len(each) for each in sides] == [1, 1] and bool(sides[0] != sides[1])


def find_counter_steps(before: FloatArray, after: FloatArray) -> npt.NDArray[np.float64]:
    """Returns `Board.counter_steps`, given the planes `[T, P, N]` before and after moves."""
    steps = np.zeros(before.shape[1])
    is_uniform = ((before == before[..., :1]) & (after == after[..., :1])).all((0, 2))
    for plane in np.flatnonzero(is_uniform):
        change = np.abs(after[:, plane, 0] - before[:, plane, 0])
        if not change.any():  # it may show a piece that random games never had
            continue
        step = change[change > 0.0].min()
        is_step = np.isclose(change, step, rtol=0.01)
        if (is_step | (change == 0.0) | (after[:, plane, 0] == 0.0)).all():
            steps[plane] = change[is_step].mean()
    return steps


def find_handover(planes: Planes, boards: FloatArray, games: Games) -> Mirror:
    """Returns how the game itself changes the view of `boards` `[T, P, N]` when the turn passes."""
    moves = games.continued
    moves = moves[games.players[moves] != games.players[moves + 1]]
    return _closest(planes, games, boards[moves], boards[moves + 1], planes.is_binary)


def find_view(planes: Planes, handover: Mirror, boards: FloatArray, games: Games) -> Mirror:
    """Returns the mirror that shows player 1 the board from their side, unless the game does.

    A `handover` that only swaps numbers, such as a one-hot phase or turn, leaves the board fixed.
    """
    if handover.is_identity:
        return find_opposite(planes, boards, games)
    identity = Mirror(*(np.arange(len(each)) for each in handover))
    is_local = np.asarray((boards != boards[..., :1]).any((0, 2)))
    of_board = Mirror(np.where(is_local, handover.planes, identity.planes), handover.squares)
    if not of_board.is_identity or not _has_colours(boards[:, is_local], games):
        return identity

    # A number fills a whole plane, and would outweigh the pieces in a joint search.
    view = find_opposite(planes, boards * is_local[:, None], games)
    if view.is_identity:
        return view
    is_fixed_number = ~is_local & (handover.planes == identity.planes)
    numbers = find_opposite(planes, boards * is_fixed_number[:, None], games)
    return view._replace(planes=view.planes[numbers.planes])


def _has_colours(boards: FloatArray, games: Games) -> bool:
    """Returns whether mostly one player adds to some plane, so that a mirror is not just noise."""
    moves = games.continued
    adds = np.asarray((boards[moves + 1] > boards[moves]).any(2))
    counts = np.array([adds[games.players[moves] == player].sum(0) for player in (0, 1)])
    is_one_sided = counts.max(0) > OWN_ADDITIONS * (counts.min(0) + 1)
    return bool(is_one_sided.any())


def find_opposite(planes: Planes, boards: FloatArray, games: Games) -> Mirror:
    """Returns the mirror under which player 1's moves in a fixed view resemble player 0's.

    It compares what each player's moves add and remove, by plane and square.
    """
    moves = games.continued
    change = boards[moves + 1] - boards[moves]
    effects = []
    for player in (0, 1):
        own = change[games.players[moves] == player]
        counts = np.stack([(own > 0.0).sum(0), (own < 0.0).sum(0)]) / max(len(own), 1)
        effects.append(counts.astype(np.float32))
    # A plane that shows whose turn it is differs under every mirror, and would outweigh the pieces.
    follows_turn = (boards == games.players[:, None, None]).all((0, 2))
    follows_turn |= (boards == 1 - games.players[:, None, None]).all((0, 2))
    if follows_turn.sum() == 1:
        effects[0][:, follows_turn] = effects[1][:, follows_turn]
    starts = boards[np.unique(games.game, return_index=True)[1]]
    if (starts == starts[0]).all():  # it tells the kinds of pieces apart
        effects = [np.concatenate([each, starts[:1]]) for each in effects]
    is_swappable = planes.is_binary & ~_is_neutral(change, games.players[moves])
    return _closest(planes, games, effects[0], effects[1], is_swappable)


def _is_neutral(change: FloatArray, players: IndexArray) -> BoolArray:
    """Returns `[P]` the planes that both players use alike, given their changes `[T, P, N]`.

    Among many such planes, as of a common supply of pieces, some would pair up by chance.
    """
    happens = np.stack([(change > 0.0).any(2), (change < 0.0).any(2)], 1)
    counts = np.array([happens[players == player].sum(0) for player in (0, 1)])
    fewer, more = np.sort(counts, 0)
    is_sided = more > OWN_ADDITIONS * fewer
    is_sided |= more - fewer > STANDARD_ERRORS * np.sqrt(more + fewer)
    is_neutral: BoolArray = more.any(0) & ~is_sided.any(0)
    return is_neutral


def _closest(
    planes: Planes, games: Games, first: FloatArray, second: FloatArray, is_swappable: BoolArray
) -> Mirror:
    """Returns the mirror that brings `second` closest to `first`, both `[T, P, N]`.

    Args:
        is_swappable: `[P]` the planes that may trade places.
    """
    identity = np.arange(first.shape[2])
    flat = first.transpose(1, 0, 2).reshape(first.shape[1], -1)
    # Arrays of different shapes, such as horizontal and vertical edges, are not two colours.
    is_padding = planes.entries == games.frames.shape[1]
    can_swap = (is_padding[:, None] == is_padding).all(2)
    can_swap &= is_swappable[:, None] & is_swappable
    mirrors = []
    for squares in dihedral(planes.height, planes.width, len(identity)).cells:
        if (squares[squares] != identity).any():
            continue
        other = second[..., squares].transpose(1, 0, 2).reshape(flat.shape)
        distances = (flat**2).sum(1)[:, None] + (other**2).sum(1) - 2.0 * flat @ other.T
        pairs = _with_unseen_steps(planes, paired(np.maximum(distances, 0.0), can_swap))
        distance = distances[np.arange(len(pairs)), pairs][planes.is_binary].sum()
        mirrors.append((distance, Mirror(pairs, squares)))
    (plain_distance, plain), (least, best) = mirrors[0], min(mirrors, key=lambda each: each[0])
    # If the planes pair up anyway, a reflection that gains little only fits the noise.
    factor = CLEARLY_LESS**3 if (best.planes == plain.planes).all() else CLEARLY_LESS
    return best if least < factor * plain_distance else plain


def _with_unseen_steps(planes: Planes, pairs: IndexArray) -> IndexArray:
    """Swaps all equal levels of two numbers, such as the scores, if it swaps any of them."""
    channels = planes.channels
    is_number = (planes.entries == planes.entries[:, :1]).all(1)
    levels = np.nan_to_num(planes.levels, nan=np.inf)
    pairs = pairs.copy()
    for plane in np.flatnonzero(is_number & (channels != channels[pairs])):
        first = np.flatnonzero(channels == channels[plane])
        second = np.flatnonzero(channels == channels[pairs[plane]])
        is_closed = np.isin(pairs[np.append(first, second)], np.append(first, second)).all()
        if is_closed and np.array_equal(levels[first], levels[second]):
            pairs[first] = second
            pairs[second] = first
    return pairs
