"""Prepares the positions and moves of a Gymnasium game for a person.

The layout's diagram is preferred, because its cells can be clicked. Without one, a position is
shown by the game's `render()`, or else as its observation.
"""

import contextlib
import io
import logging
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from itertools import pairwise
from typing import Any
from weakref import WeakKeyDictionary

import numpy as np
import numpy.typing as npt
from gymnasium import spaces
from gymnasium.error import DependencyNotInstalled

from muzero.envs.display import Board, MoveText, Source, as_image
from muzero.envs.gym.adapter import Row, make_row
from muzero.envs.gym.frames import Leaf
from muzero.envs.gym.game import GymGame, GymPosition, Node
from muzero.envs.task.games import Games, flat_frame
from muzero.layouts.base import GameLayout

logger = logging.getLogger(__name__)

_SAMPLED_GAMES = 4
_SAMPLED_MOVES = 200
_RENDER_MODES = ("ansi", "rgb_array")


class GymReader:
    """Implements `Reader`."""

    def __init__(self, game: GymGame) -> None:
        self.name = game.spec.name
        self._game = game
        layout = GameLayout.of(game.spec) if game.spec.state_layout else None
        leaves = [leaf for each in game.scratch.frames.converters for leaf in each.leaves]
        self._diagram = None if layout is None else layout.diagram(self._sample(), _sources(leaves))
        self._moves: WeakKeyDictionary[Node, dict[int, MoveText]] = WeakKeyDictionary()
        self._rendered: dict[Row, Node] = {}

    def read(self, state: GymPosition) -> Board:
        """Returns the board of `state`."""
        if self._diagram is not None:
            return self._diagram.board(self._position(state.node))
        # `render` may show what the player to move cannot see.
        may_render = self._game.is_reproducible and not self._hides
        if state.node.is_imagined or not may_render:
            return Board("text", str(state))
        shown = {mode: self._render(row, state.node) for mode, row in self._renderers.items()}
        picture = shown.get("rgb_array")
        return Board(
            "text",
            shown.get("ansi") or str(state),
            picture=None if picture is None else as_image(np.asarray(picture)),
        )

    def label(self, start: Board, action: int) -> str:
        """Names an action whose position is unknown."""
        return self._game.name_of(action) or f"#{action}"

    def describe(self, state: GymPosition, board: Board, action: int) -> MoveText:
        """Describes a legal action, together with the others that start on its cell."""
        known = self._moves.setdefault(state.node, {})
        if action not in known:
            known |= self._describe_alike(state, board, action)
        return known[action]

    def _describe_alike(self, state: GymPosition, board: Board, action: int) -> dict[int, MoveText]:
        diagram = self._diagram
        node = state.node
        name = state.action_to_string(action)
        if diagram is None:
            return {action: MoveText(name, name, [])}
        position = self._position(node)
        anchors = {x: diagram.cells_of(position, node.to_play, x) for x in state.legal_actions()}
        anchor = anchors[action]
        if not anchor:
            return {action: MoveText(name, name, [])}

        alike = [each for each, cells in anchors.items() if cells == anchor]
        paths = {each: anchor[:1] for each in alike}
        results = {}
        looks_ahead = self._game.copy_problem is None and not self._hides
        if looks_ahead and (diagram.has_several_moves_per_cell or len(anchor) > 1):
            results = {each: self.read(state.child(each)) for each in alike}
            paths = _shortened({x: _path(board, results[x], anchor, node.to_play) for x in alike})
        labels = _labels(board, paths, results)
        names = {each: self._game.name_of(each) or labels[each] for each in alike}
        return {each: MoveText(names[each], names[each], paths[each]) for each in alike}

    @property
    def _hides(self) -> bool:
        return self._game.information.has_hidden_information

    def _values(self, node: Node) -> npt.NDArray[np.float32]:
        return flat_frame(self._game.spec, node.frame[None])

    def _position(self, node: Node) -> npt.NDArray[Any]:
        assert self._diagram is not None
        values = self._values(node)
        if not node.is_over or node.parent is None:
            return self._diagram.read(values, node.to_play)
        # Games differ in whose view their last observation has.
        before = self._position(node.parent)
        views = [self._diagram.read(values, player) for player in (0, 1)]
        return min(views, key=lambda view: int(np.count_nonzero(view != before)))

    def _sample(self) -> Games:
        moves = []
        for seed in range(_SAMPLED_GAMES):
            for node, after in pairwise(self._game.random_game(seed, _SAMPLED_MOVES).line()):
                reward = (after.score - node.score) * (1 - 2 * node.to_play)
                position = self._values(node), node.legal, node.to_play
                moves.append((seed, *position, after.action, reward, after.is_over))
        return Games(*map(np.array, zip(*moves, strict=True)))

    @cached_property
    def _renderers(self) -> dict[str, Row]:
        """An environment for each mode that works. Many games declare none, and just print."""
        config = self._game.config
        plain = make_row(config, 1)
        declared = plain.unwrapped.metadata.get("render_modes") or ()
        rows = {}
        for mode in (each for each in _RENDER_MODES if each in declared):
            kwargs = {**config.kwargs, "render_mode": mode}
            try:
                rows[mode] = make_row(replace(config, kwargs=kwargs), 1)
            except ValueError as error:  # many constructors reject their declared modes
                logger.warning("Positions are not shown with render_mode=%s: %s", mode, error)
        if not rows and "rgb_array" not in declared:
            rows["ansi"] = plain
        return rows

    def _render(self, row: Row, node: Node) -> Any:
        """Returns what `render` returns or prints; None if the game cannot render."""
        printed = io.StringIO()
        with self._game.lock:
            try:
                self._game.replay(row, node, self._rendered.pop(row, None))
            except ValueError:  # the previous `render` may have changed the game
                self._game.replay(row, node)
            self._rendered[row] = node
            try:
                with contextlib.redirect_stdout(printed):
                    shown: Any = row.unwrapped.render()
            except NotImplementedError, DependencyNotInstalled:
                return None
        is_image = isinstance(shown, np.ndarray) and row.render_mode == "rgb_array"
        return shown if is_image or isinstance(shown, str) else printed.getvalue().rstrip() or None


def _sources(leaves: Sequence[Leaf]) -> list[Source]:
    """Returns what each number stands for, once Gymnasium has flattened these parts."""
    sources: list[Source] = []
    for path, space in leaves:
        name = ".".join(map(str, path))
        if not isinstance(space, spaces.Discrete | spaces.MultiDiscrete):
            sources += [Source(name)] * spaces.flatdim(space)
            continue
        sizes = space.n if isinstance(space, spaces.Discrete) else space.nvec
        for start, size in zip(
            np.ravel(space.start).tolist(), np.ravel(sizes).tolist(), strict=True
        ):
            choice = len(sources)
            sources += [Source(name, start + offset, choice) for offset in range(size)]
    return sources


def _path(before: Board, after: Board, anchor: list[int], player: int) -> tuple[list[int], int]:
    """Returns the cells that a move changes, and how many of them are always clicked.

    The action's own cell comes first, then those that the mover's pieces arrive on.
    """
    changed = [x for x, cell in enumerate(after.cells) if cell != before.cells[x]]
    first = next((x for x in anchor if x in changed), anchor[0])

    def is_own(board: Board, index: int) -> bool:
        cell = board.cells[index]
        return cell is not None and cell.player == player

    rest = [x for x in changed if x != first]
    arrivals = [x for x in rest if is_own(after, x) and not is_own(before, x)]
    moves_piece = is_own(before, first) and bool(arrivals)
    return [first, *arrivals, *(x for x in rest if x not in arrivals)], 1 + moves_piece


def _shortened(paths: dict[int, tuple[list[int], int]]) -> dict[int, list[int]]:
    """Keeps the clicks that tell each move from those with other cells."""
    every = [path for path, _ in paths.values()]
    short = {}
    for action, (path, length) in paths.items():
        others = [each for each in every if each != path]
        while length <= len(path) and any(x[:length] == path[:length] for x in others):
            length += 1
        # A move whose cells only begin those of another ends with a second click on its first.
        short[action] = [*path, path[0]][:length]
    return short


def _labels(board: Board, paths: dict[int, list[int]], results: dict[int, Board]) -> dict[int, str]:
    """Names moves by their cells, and if that is ambiguous, by what they leave there."""

    def cell_name(cell: int) -> str:
        row, column = divmod(cell, board.columns)
        return board.column_labels[column] + board.row_labels[row]

    def result(action: int) -> str:
        cell = results[action].cells[paths[action][-1]] if results else None
        return "" if cell is None else f"={cell.token}"

    labels = {action: "-".join(map(cell_name, path)) for action, path in paths.items()}
    for suffix in (result, " #{}".format):
        every = list(labels.values())
        labels = {x: y + suffix(x) if every.count(y) > 1 else y for x, y in labels.items()}
    return labels
