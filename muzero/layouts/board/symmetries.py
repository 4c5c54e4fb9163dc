"""Finds the rotations and reflections that leave a game unchanged, by playing transformed games.

Every position, legal action, reward and end of a transformed game has to match. The effects of
actions only suggest what becomes of each.

Shapes: `F` entries of a flattened frame, `A` actions, `N` squares.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from functools import cached_property
from typing import NamedTuple

import numpy as np

from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, TimeStep
from muzero.envs.probe_progress import count_moves
from muzero.envs.symmetry import IndexArray, Symmetries
from muzero.envs.task.games import MAX_GAME_LENGTH, Games, flat_frame, play_game
from muzero.layouts.board.action_layouts import ActionLayout
from muzero.layouts.board.effects import FIXED, Changes, Effect
from muzero.layouts.board.planes import Planes
from muzero.layouts.board.transforms import Transform, entry_maps

NUM_GAMES = 20
MIN_GAMES = 5
"""Finished games that a symmetry is verified on. With random starts, it is the lower number."""
NUM_STARTS = 3_000
"""Random starts, among which some are transforms of others unless there are millions."""
MAX_TRIALS = 32
"""Most candidates for one action, each of which takes a replay of the game."""
_PURPOSE = "the symmetries"


class Symmetry(NamedTuple):
    """The permutations of one transform; see `Symmetries`."""

    entries: IndexArray
    actions: IndexArray
    moves_squares: bool

    def then(self, other: "Symmetry") -> "Symmetry":
        """Returns the symmetry that applies this one first."""
        moves_squares = self.moves_squares and other.moves_squares
        return Symmetry(self.entries[other.entries], other.actions[self.actions], moves_squares)


def why_untested(games: Games, layout: ActionLayout) -> str | None:
    """Returns why `find_symmetries` cannot test a game and what would help, or None if it can."""
    if games.terminated.sum() < MIN_GAMES:
        return (
            f"fewer than {MIN_GAMES} random games ended within {MAX_GAME_LENGTH} moves; a rule "
            "that ends long games in a draw would allow the test"
        )
    if (layout.squares[1] != layout.squares[0]).any():
        return "an action has another square for each player; number the moves alike for both"
    return None


def find_symmetries(
    env: BatchedEnv, games: Games, planes: Planes, layout: ActionLayout, changes: Changes
) -> Symmetries | None:
    """Returns the symmetries under which transformed games are valid games of `env`."""
    if why_untested(games, layout):
        return None
    evidence = _Evidence(env, games, planes, layout, changes)
    identity, *transforms = Transform.all_of(planes)
    found = {
        identity: Symmetry(np.arange(games.frames.shape[1]), np.arange(len(layout.options)), True)
    }
    for transform in transforms:
        if transform in found:
            continue
        if symmetry := next(_verified(evidence, transform), None):
            found[transform] = symmetry
            _add_products(found)
    if len(found) == 1:
        return None

    ordered = [each for each in (identity, *transforms) if each in found]
    all_actions = np.array([found[each].actions for each in ordered])
    board = np.arange(planes.height * planes.width).reshape(planes.height, planes.width)
    if env.spec.frame_shape[1:] == board.shape and all(x.moves_squares for x in found.values()):
        return Symmetries(np.array([each.apply(board).ravel() for each in ordered]), all_actions)
    return Symmetries(
        _as_stored(env.spec, np.array([found[x].entries for x in ordered])), all_actions
    )


def _verified(evidence: "_Evidence", transform: Transform) -> Iterator[Symmetry]:
    for entries, moves_squares in entry_maps(transform, evidence.planes, evidence.games.frames):
        # The first square of a placement, such as a domino, may become another of its squares.
        for by_square in (True, False) if moves_squares else (False,):
            actions = _Replay(evidence, transform, entries, by_square).actions()
            if actions is not None:
                yield Symmetry(entries, actions, moves_squares)


def _add_products(found: dict[Transform, Symmetry]) -> None:
    """Adds all sequences of the symmetries, which need no test of their own."""
    while new := {
        first.then(second): found[first].then(found[second])
        for first in found
        for second in found
        if first.then(second) not in found
    }:
        found.update(new)


def _as_stored(spec: EnvSpec, entries: IndexArray) -> IndexArray:
    """Converts permutations of a frame's numbers to those of its bytes, if it is packed."""
    if spec.layout is None or not spec.layout.is_packed:
        return entries
    parts = [(part, np.arange(own.start, own.stop)) for part, own in spec.layout.slices()]
    bytes_of = [each for part, own in parts for each in own.reshape(part.size, -1)]
    stored = np.tile(np.arange(spec.layout.size), (len(entries), 1))
    for row, sources in zip(stored, entries, strict=True):
        row[np.concatenate(bytes_of)] = np.concatenate([bytes_of[each] for each in sources])
    return stored


class _Evidence:
    """What all transforms are tested with."""

    def __init__(
        self, env: BatchedEnv, games: Games, planes: Planes, layout: ActionLayout, changes: Changes
    ) -> None:
        self.env = env
        self.games = games
        self.planes = planes
        self.changes = changes
        self.squares = layout.squares[0]
        self.pieces = (
            np.full(len(layout.options), FIXED) if layout.pieces is None else layout.pieces
        )
        self.is_placed = self.squares[:, 0] < planes.height * planes.width
        self.options = np.where(self.is_placed, layout.options, -1)

    @cached_property
    def option_effects(self) -> dict[int, Effect]:
        """What each option changes around its square or piece."""
        actions = self.changes.actions
        origins = self.squares[actions, 0]
        for piece, squares in self.changes.pieces.items():
            origins = np.where(self.pieces[actions] == piece, squares, origins)
        options = self.options[actions]
        moves = {each: np.flatnonzero(options == each) for each in set(options.tolist()) - {-1}}
        return {option: self.changes.effect(own, origins[own]) for option, own in moves.items()}

    @cached_property
    def changed_entries(self) -> dict[int, list[tuple[int, bool]]]:
        """For each action on fixed squares, the entries it changes and whether it empties them."""
        entries = self.planes.entries.reshape(-1, self.planes.height, self.planes.width)
        actions = self.changes.actions
        fixed = [each for each in np.unique(actions).tolist() if self.pieces[each] == FIXED]
        effects = {each: self.changes.effect(np.flatnonzero(actions == each)) for each in fixed}
        return {
            action: [(int(entries[change[:3]]), change[3]) for change in effect]
            for action, effect in effects.items()
            if effect
        }

    @cached_property
    def _starts(self) -> dict[bytes, int]:
        """A seed for each first frame."""
        frames = (
            flat_frame(self.env.spec, self.env.reset(seed).frame) for seed in range(NUM_STARTS)
        )
        return {frame.tobytes(): seed for seed, frame in enumerate(frames)}

    def pairs(self, entries: IndexArray) -> Iterator[tuple[Games, int]]:
        """Yields single games, each with the seed from which its transform should start."""
        games = self.games
        starts = games.frames[np.unique(games.game, return_index=True)[1]]
        if (starts == starts[0]).all():
            for number in games.game[games.terminated][:NUM_GAMES].tolist():
                yield Games(*(each[games.game == number] for each in games)), number
            return
        rng = np.random.default_rng(0)
        turned = ((x, np.frombuffer(x, np.float32)[entries].tobytes()) for x in self._starts)
        pairs = [(self._starts[x], self._starts[y]) for x, y in turned if y in self._starts]
        for seed, other in pairs[:MIN_GAMES]:
            yield play_game(self.env, seed, rng.choice, _PURPOSE), other


class _Replay:
    """Plays games on a transformed board, and learns what the transform makes of each action."""

    def __init__(
        self, evidence: _Evidence, transform: Transform, entries: IndexArray, by_square: bool
    ) -> None:
        self._env = evidence.env
        self._evidence = evidence
        self._transform = transform
        self._entries = entries
        self._images: dict[int, set[int]] = {}
        """The options that each option has been seen to become."""

        planes = evidence.planes
        size = planes.height * planes.width
        cells = transform.apply(np.arange(size).reshape(planes.height, planes.width)).ravel()
        moved = np.append(np.argsort(cells), size)[evidence.squares]
        places = self._places(evidence.squares, np.arange(len(entries)), by_square)
        at_place = defaultdict(list)
        for action, place in enumerate(places):
            at_place[place].append(action)
        self._at_image = [at_place[x] for x in self._places(moved, np.argsort(entries), by_square)]
        """For each action, those at its transformed place."""

    def _places(self, squares: IndexArray, entries: IndexArray, by_square: bool) -> list[Hashable]:
        evidence = self._evidence
        places: list[Hashable] = []
        for action, piece in enumerate(evidence.pieces.tolist()):
            if piece != FIXED:
                places.append(piece)
            elif by_square:
                places.append(frozenset(squares[action].tolist()))
            else:
                changed = evidence.changed_entries.get(action, ())
                places.append(frozenset((int(entries[x]), is_empty) for x, is_empty in changed))
        return places

    def actions(self) -> IndexArray | None:
        """Returns the permutation `[A]` that transforms the games; None if none does."""
        masks: list[tuple[BoolArray, BoolArray]] = []
        num_games = 0
        for game, seed in self._evidence.pairs(self._entries):
            if not self._plays(game, seed, masks):
                return None
            num_games += 1
        if num_games < MIN_GAMES:
            return None

        legal, turned = (np.array(each).T for each in zip(*masks, strict=True))
        legal_keys = [each.tobytes() for each in np.packbits(legal, 1)]
        turned_keys = [each.tobytes() for each in np.packbits(turned, 1)]
        was_legal = np.asarray(self._evidence.games.legal.any(0))

        def with_same_masks(action: int) -> list[int]:
            return [x for x in self._candidates(action) if legal_keys[action] == turned_keys[x]]

        # What an option becomes on one square also holds where it was never legal.
        for action in np.flatnonzero(legal.any(1)).tolist():
            self._images[self._label(action)] = set(map(self._label, with_same_masks(action)))
        images = np.full(len(legal), -1)
        for action in range(len(legal)):
            alike = with_same_masks(action)
            alike = self._likely(action, alike) if len(alike) > 1 else alike
            if len(alike) == 1:
                images[action] = alike[0]
            elif was_legal[action] or legal[action].any():
                return None
        # What is never legal only has to complete the permutation.
        free = np.setdiff1d(np.arange(len(legal)), images)
        if len(free) != (images < 0).sum() or turned[free].any():
            return None
        images[images < 0] = free
        return images

    def _label(self, action: int) -> int:
        """Returns the option, or a negative number of its own for an action without a square."""
        return (
            int(self._evidence.options[action]) if self._evidence.is_placed[action] else -1 - action
        )

    def _candidates(self, action: int) -> list[int]:
        known = self._images.get(self._label(action))
        return [x for x in self._at_image[action] if known is None or self._label(x) in known]

    def _likely(self, action: int, candidates: list[int]) -> list[int]:
        """Returns the candidates whose effect is the transformed one of `action`."""
        evidence = self._evidence
        if not evidence.is_placed[action]:
            return [each for each in candidates if each == action]
        if not (effect := evidence.option_effects.get(self._label(action))):
            return []
        effect = self._transform.of_effect(effect)
        return [x for x in candidates if evidence.option_effects.get(self._label(x)) == effect]

    def _plays(self, game: Games, seed: int, masks: list[tuple[BoolArray, BoolArray]]) -> bool:
        """Whether the transformed game is valid. Adds the legal actions of both to `masks`."""
        played: list[int] = []
        now = self._after(seed, played)
        if not self._shows(now, game, 0):
            return False
        for move, action in enumerate(game.actions.tolist()):
            masks.append((game.legal[move], now.legal[0]))
            images = [each for each in self._candidates(action) if now.legal[0, each]]
            likely = self._likely(action, images) if len(images) > 1 else images
            if len(images) > MAX_TRIALS:
                images = likely
            if len(likely) == 1 and self._ends(now := self._step(likely[0]), game, move):
                images = likely
            elif 1 < len(images) <= MAX_TRIALS:
                images = [
                    x for x in images if self._ends(self._after(seed, [*played, x]), game, move)
                ]
                now = self._after(seed, [*played, *images[:1]])
            else:
                return False
            if not images:
                return False
            self._images[self._label(action)] = set(map(self._label, images))
            played.append(images[0])
        return True

    def _step(self, action: int) -> TimeStep:
        count_moves(_PURPOSE)
        return self._env.step(np.array([action]))

    def _after(self, seed: int, actions: list[int]) -> TimeStep:
        now = self._env.reset(seed=seed)
        for action in actions:
            if not now.legal[0, action]:  # the game is not reproducible, which `_ends` will show
                break
            now = self._step(action)
        return now

    def _shows(self, now: TimeStep, game: Games, move: int) -> bool:
        return np.array_equal(
            flat_frame(self._env.spec, now.frame), game.frames[move, self._entries]
        )

    def _ends(self, now: TimeStep, game: Games, move: int) -> bool:
        """Whether `now` is the transformed result of `move`."""
        if (now.terminated[0], now.score[0]) != (game.terminated[move], game.rewards[move]):
            return False
        return move + 1 == len(game.actions) or self._shows(now, game, move + 1)
