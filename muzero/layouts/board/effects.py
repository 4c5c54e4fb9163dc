"""Learns where each action is played from what its moves change, whatever the numbering.

An action's *effect* is what all of its moves change. It lies either on fixed squares, as with a
stone or a wall, or around a piece that exists only once, as with "worker 2 steps north". Actions
with effects of the same shape share an option.

Shapes: `T` moves, `P` planes, `G` groups of planes, `N = H W` squares, `A` actions.
"""

from collections import Counter
from typing import NamedTuple

import numpy as np

from muzero.envs.base import BoolArray, FloatArray
from muzero.envs.symmetry import IndexArray
from muzero.layouts.board.action_layouts import ActionLayout
from muzero.layouts.board.planes import Mirror, Planes

MAX_EFFECT = 8
"""Most changes in an effect. More are the by-products of too few moves."""
MIN_PLACED = 0.6
"""Fraction of the moves that change a square whose action must have an effect."""
MIN_MOVES = 3
"""Moves that have to agree on an effect around a piece which stays where it is."""
FIXED = -1

Effect = frozenset[tuple[int, int, int, bool]]
"""For each change: the group of planes, the row, the column, and whether it leaves that empty."""


class Changes(NamedTuple):
    """What moves did to each group of planes, such as the pieces of both sides or the walls."""

    width: int
    actions: IndexArray
    """`[T]`."""
    groups: IndexArray
    """`[G]` the first plane of each."""
    changed: BoolArray
    """`[T, G, N]`."""
    emptied: BoolArray
    """`[T, G, N]` whether all of the group's planes are 0 afterwards."""
    pieces: dict[int, IndexArray]
    """By the plane of each piece that exists once, its square `[T]` before the move."""
    has_moved: dict[int, BoolArray]

    @classmethod
    def of(
        cls,
        planes: Planes,
        mirror: Mirror,
        before: FloatArray,
        after: FloatArray,
        actions: IndexArray,
    ) -> "Changes":
        """Compares the boards `[T, P, N]`, whose planes are in the mover's view."""
        group = np.minimum(planes.channels, planes.channels[mirror.planes])
        is_local = ((before != before[..., :1]) | (after != after[..., :1])).any((0, 2))
        groups = np.unique(group[is_local])
        differs = before != after
        members = [(group == each) & is_local for each in groups]
        changed = np.zeros((len(actions), len(groups), before.shape[2]), np.bool_)
        emptied = changed.copy()
        for index, is_member in enumerate(members):
            changed[:, index] = differs[:, is_member].any(1)
            emptied[:, index] = ~after[:, is_member].any(1)
        counts = before.sum(2)
        is_piece = planes.is_binary & (counts.max(0) == 1.0) & (counts.mean(0) > 0.5)
        pieces = {int(x): before[:, x].argmax(1) for x in np.flatnonzero(is_piece)}
        has_moved = {x: differs[:, x].any(1) for x in pieces}
        return cls(planes.width, actions, groups, changed, emptied, pieces, has_moved)

    def effect(self, moves: IndexArray, origins: IndexArray | int = 0) -> Effect:
        """Returns what all `moves` change, relative to the square `origins` of each."""
        move, group, square = np.nonzero(self.changed[moves])
        origin = np.broadcast_to(origins, len(moves))[move]
        offsets = np.subtract(np.divmod(square, self.width), np.divmod(origin, self.width))
        places: list[tuple[int, int, int]] = list(
            zip(self.groups[group].tolist(), *offsets.tolist(), strict=True)
        )
        emptied = self.emptied[moves[move], group, square].tolist()
        empties = Counter(place for place, own in zip(places, emptied, strict=True) if own)
        always = [place for place, count in Counter(places).items() if count == len(moves)]
        return frozenset((*place, empties[place] == len(moves)) for place in always)


class Observed(NamedTuple):
    """An action layout from effects."""

    layout: ActionLayout
    hit_rate: float
    """The fraction of the moves that changed a square whose action has an effect."""
    explained: float
    """The fraction of all changes that belong to effects."""
    reach: float
    """The mean distance of those from their action's square, which a misread board increases."""


def observed_layout(changes: Changes, num_actions: int, mirror: IndexArray) -> Observed | None:
    """Returns the layout of the effects; None if too few actions have or share one.

    Args:
        mirror: `[N]` the square of player 1's own view that each square of `changes` stands for.
    """
    size = changes.changed.shape[2]
    squares = np.full(num_actions, size)
    options = np.zeros(num_actions, np.int64)
    pieces = np.full(num_actions, FIXED)
    sizes = np.zeros(num_actions)
    reaches = []
    shapes: dict[tuple[Effect, int], int] = {}
    variants: Counter[tuple[int, int, Effect]] = Counter()
    for action, (piece, effect) in _effects(changes).items():
        row = column = 0
        if piece == FIXED:  # its square is the one that it leaves, if there is one
            _, row, column, _ = min(effect, key=lambda change: (not change[3], change[1:3]))
        shape = frozenset((x, r - row, c - column, is_empty) for x, r, c, is_empty in effect)
        # A square that the mirror moves tells `Board` whether directions are mirrored.
        squares[action] = row * changes.width + column if piece == FIXED else _moved_square(mirror)
        place = piece, int(squares[action]), shape
        options[action] = shapes.setdefault((shape, variants[place]), len(shapes))
        variants[place] += 1
        pieces[action] = piece
        sizes[action] = len(shape)
        reaches.append(max(max(abs(r), abs(c)) for _, r, c, _ in shape))

    num_changes = changes.changed.sum((1, 2))
    hit_rate = float((sizes[changes.actions] > 0).sum() / max(int((num_changes > 0).sum()), 1))
    # Options that no two squares share would only copy the dense policy head.
    is_shared = 2 * len(shapes) <= len(reaches) or (pieces != FIXED).any()
    if hit_rate < MIN_PLACED or not is_shared:
        return None
    both = np.stack([squares, np.append(mirror, size)[squares]])[..., None]
    layout = ActionLayout(both, options, "the squares that it was seen to change")
    if (pieces != FIXED).any():
        layout = layout._replace(
            description="a piece or a square, and what it changes", pieces=pieces
        )
    explained = sizes[changes.actions].sum() / num_changes.sum()
    return Observed(layout, hit_rate, float(explained), float(np.mean(reaches)))


def _moved_square(mirror: IndexArray) -> int:
    return int((mirror != np.arange(len(mirror))).argmax())


def _effects(changes: Changes) -> dict[int, tuple[int, Effect]]:
    """Returns the piece, or `FIXED`, and the effect of each action that has one."""
    best: dict[int, dict[int, Effect]] = {}
    for action in np.unique(changes.actions).tolist():
        moves = np.flatnonzero(changes.actions == action)
        found = {FIXED: changes.effect(moves)}
        moving = [piece for piece in changes.pieces if changes.has_moved[piece][moves].all()]
        for piece in moving or (changes.pieces if len(moves) >= MIN_MOVES else ()):
            found[piece] = changes.effect(moves, changes.pieces[piece][moves])
        most = max(map(len, found.values()))
        if 1 <= most <= MAX_EFFECT:
            best[action] = {piece: effect for piece, effect in found.items() if len(effect) == most}

    # If its moves fit both kinds, an action is of the kind of the nearest one that is clear.
    clear = [action for action, found in best.items() if len(found) == 1]
    effects = {}
    for action, found in best.items():
        nearest = min(clear, key=lambda other: abs(other - action), default=action)
        piece = min(found, key=lambda each: (each == FIXED) != (FIXED in best[nearest]))
        effects[action] = piece, found[piece]
    return effects
