"""Finds the rotations and reflections that leave a game unchanged, by playing transformed games.

Shapes: `F` entries of a flattened frame, `A` actions, `N` squares.
"""

import numpy as np

from muzero.envs.base import BatchedEnv, TimeStep
from muzero.envs.probe_progress import count_moves
from muzero.envs.symmetry import IndexArray, Symmetries, dihedral
from muzero.envs.task.games import MAX_GAME_LENGTH, Games, flat_frame
from muzero.layouts.board.action_layouts import ActionLayout
from muzero.layouts.board.planes import Planes

NUM_GAMES, MIN_GAMES = 20, 5
"""Finished games that a symmetry is verified on."""
MAX_OPTIONS = 32
"""With more options, random games do not show what becomes of each."""


def why_untested(games: Games, planes: Planes, layout: ActionLayout) -> str | None:
    """Returns why `find_symmetries` cannot test a game and what would help, or None if it can."""
    squares = layout.squares[0]
    num_options = len(np.unique(layout.options[squares[:, 0] < planes.height * planes.width]))
    if games.terminated.sum() < MIN_GAMES:
        return (
            f"fewer than {MIN_GAMES} random games ended within {MAX_GAME_LENGTH} moves; a rule "
            "that ends long games in a draw would allow the test"
        )
    if num_options > MAX_OPTIONS:
        return (
            f"a square has {num_options} actions, and at most {MAX_OPTIONS} can be tested; number "
            "the moves by their square and direction"
        )
    if (layout.squares[1] != squares).any():
        return "an action has another square for each player; number the moves alike for both"
    return None


def find_symmetries(
    env: BatchedEnv, games: Games, planes: Planes, layout: ActionLayout
) -> Symmetries | None:
    """Returns the symmetries under which the transformed `games` are valid games of `env`.

    Every position, legal action, reward and end must match, so a symmetry has to preserve the
    initial position.
    """
    size = planes.height * planes.width
    finished = games.game[games.terminated][:NUM_GAMES].tolist()
    squares = layout.squares[0]
    if why_untested(games, planes, layout):
        return None
    found = [(np.arange(size), np.arange(games.frames.shape[1]), np.arange(len(squares)))]
    for cells in dihedral(planes.height, planes.width, size).cells[1:]:
        entries = np.arange(games.frames.shape[1])
        entries[planes.entries] = planes.entries[:, cells]
        actions = _Replay(env, games, layout, cells, entries).actions(finished)
        if actions is not None:
            found.append((cells, entries, actions))
    if len(found) == 1:
        return None
    all_cells, all_entries, all_actions = map(np.array, zip(*found, strict=True))
    is_image = env.spec.frame_shape[1:] == (planes.height, planes.width)
    return Symmetries(all_cells if is_image else all_entries, all_actions)


class _Replay:
    """Plays games on a transformed board, and learns what the transform makes of each option."""

    def __init__(
        self,
        env: BatchedEnv,
        games: Games,
        layout: ActionLayout,
        cells: IndexArray,
        entries: IndexArray,
    ) -> None:
        self._env, self._games, self._entries = env, games, entries
        squares, size = layout.squares[0], len(cells)
        # An action without a square has an option of its own, which must stay as it is.
        alone = layout.options.max() + 1 + np.arange(len(squares))
        self._options = np.where(squares[:, 0] < size, layout.options, alone).tolist()
        shared = set(layout.options[squares[:, 0] < size].tolist())
        self._images = {each: set(shared) if each in shared else {each} for each in self._options}
        self._moved = list(map(frozenset, np.append(np.argsort(cells), size)[squares].tolist()))
        places = zip(map(frozenset, squares.tolist()), self._options, strict=True)
        self._action_at = {place: action for action, place in enumerate(places)}

    def actions(self, numbers: list[int]) -> IndexArray | None:
        """Returns the permutation `[A]` that transforms the numbered games; None if none does."""
        masks: dict[int, np.ndarray] = {}
        if not all(self._plays(number, masks) for number in numbers):
            return None
        images = [self._candidates(action) for action in range(len(self._options))]
        if any(len(each) != 1 for each in images):
            return None
        actions = np.array(images).ravel()
        is_permutation = len(np.unique(actions)) == len(actions)
        legal = np.array(list(masks.values()))[:, actions]
        is_legal = np.array_equal(legal, self._games.legal[list(masks)])
        return actions if is_permutation and is_legal else None

    def _candidates(self, action: int) -> list[int]:
        places = ((self._moved[action], each) for each in self._images[self._options[action]])
        return sorted(self._action_at[place] for place in places if place in self._action_at)

    def _plays(self, number: int, masks: dict[int, np.ndarray]) -> bool:
        """Whether the transformed game is valid. Adds its legal actions to `masks`, by move."""
        moves = np.flatnonzero(self._games.game == number).tolist()
        played: list[int] = []
        now = self._after(number, played)
        if not self._shows(now, moves[0]):
            return False
        for move in moves:
            masks[move], action = now.legal[0], int(self._games.actions[move])
            images = [each for each in self._candidates(action) if now.legal[0, each]]
            if len(images) > 1:
                images = [a for a in images if self._ends(self._after(number, [*played, a]), move)]
                self._after(number, played)
            if not images:
                return False
            self._images[self._options[action]] = {self._options[each] for each in images}
            count_moves("the symmetries")
            played.append(images[0])
            now = self._env.step(np.array(images[:1]))
            if not self._ends(now, move):
                return False
        return True

    def _after(self, number: int, actions: list[int]) -> TimeStep:
        now = self._env.reset(seed=number)
        for action in actions:
            if not now.legal[0, action]:  # the game is not reproducible, which `_ends` will show
                break
            now = self._env.step(np.array([action]))
            count_moves("the symmetries")
        return now

    def _shows(self, now: TimeStep, move: int) -> bool:
        expected = self._games.frames[move, self._entries]
        return np.array_equal(flat_frame(self._env, now.frame), expected)

    def _ends(self, now: TimeStep, move: int) -> bool:
        """Whether `now` is the transformed result of `move`."""
        games = self._games
        if (now.terminated[0], now.score[0]) != (games.terminated[move], games.rewards[move]):
            return False
        return bool(now.terminated[0]) or self._shows(now, move + 1)
