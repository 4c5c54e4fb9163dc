"""`Features` of Go and Othello. Shapes: `B` states, `P` planes, `N` points of the board."""

from collections.abc import Callable, Sequence

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.envs.base import BoolArray, IntArray
from muzero.envs.open_spiel.games import go, othello
from muzero.envs.open_spiel.games.symmetries import board_shape, symmetries
from muzero.envs.symmetry import Symmetries

ReadTensors = Callable[[Sequence[pyspiel.State], IntArray], npt.NDArray[np.float32]]
"""Returns the flat observation tensors `[B, size]` of states, as the given players see them."""


class _BoardFeatures:
    """Binary planes that are derived from OpenSpiel's tensor and have its symmetries."""

    is_binary = True
    chance_channels: tuple[int, ...] = ()

    def __init__(self, game: pyspiel.Game, read: ReadTensors, num_planes: int) -> None:
        self._read, self._tensor_shape = read, board_shape(game)
        self.shape: tuple[int, ...] = (num_planes, *self._tensor_shape[1:])
        self.symmetries: Symmetries | None = symmetries(game, self._tensor_shape)

    def _tensors(self, states: Sequence[pyspiel.State], players: IntArray) -> BoolArray:
        """Returns OpenSpiel's tensors as `[B, channels, N]`."""
        channels, height, width = self._tensor_shape
        return self._read(states, players).astype(np.bool_).reshape(-1, channels, height * width)


class GoFeatures(_BoardFeatures):
    """Encodes Go as `go.PLANES`, from the perspective of the player to move."""

    def __init__(self, game: pyspiel.Game, read: ReadTensors) -> None:
        super().__init__(game, read, len(go.PLANES))
        self._neighbors = go.neighbors_of(self.shape[1])
        self._komi = float(game.get_parameters()["komi"])

    def encode(self, states: Sequence[pyspiel.State], players: IntArray) -> BoolArray:
        """Encodes the states as `[B, *shape]`."""
        tensors = self._tensors(states, players)  # black, white, empty, whether White is to move
        is_white, num_points = players == 1, tensors.shape[2]
        # Both have an entry for each action, of which the last is the pass.
        is_legal, is_last = np.zeros((2, len(states), num_points + 1), np.bool_)
        actions: list[int] = []
        counts = []
        for row, state in enumerate(states):
            legal, history = state.legal_actions(), state.history()
            actions += legal
            counts.append(len(legal))
            if history:
                is_last[row, history[-1]] = True
        is_legal[np.repeat(np.arange(len(states)), counts), actions] = True
        planes = np.zeros((len(states), len(go.PLANES), num_points), np.bool_)
        planes[:, :2] = np.where(is_white[:, None, None], tensors[:, 1::-1], tensors[:, :2])
        planes[:, go.EMPTY] = tensors[:, 2]
        planes[:, go.ILLEGAL] = tensors[:, 2] & ~is_legal[:, :-1]
        planes[:, go.LAST_MOVE], planes[:, go.LAST_PASS] = is_last[:, :-1], is_last[:, -1:]
        go.fill_planes(planes, self._neighbors, np.where(is_white, self._komi, -self._komi))
        return planes.reshape(-1, *self.shape)


class OthelloFeatures(_BoardFeatures):
    """Encodes Othello as `othello.PLANES`, from the perspective of the player to move."""

    def __init__(self, game: pyspiel.Game, read: ReadTensors) -> None:
        super().__init__(game, read, len(othello.PLANES))

    def encode(self, states: Sequence[pyspiel.State], players: IntArray) -> BoolArray:
        """Encodes the states as `[B, *shape]`."""
        tensors = self._tensors(states, players)  # empty, the mover's discs, the opponent's discs
        discs = np.packbits(tensors[:, 1:], axis=2, bitorder="little").view("<i8")[..., 0]
        sets = othello.square_sets(np.ascontiguousarray(discs, np.int64)).astype("<i8")
        planes = np.unpackbits(sets.view(np.uint8), axis=1, bitorder="little")
        return planes.view(np.bool_).reshape(-1, *self.shape)
