"""Custom observations for OpenSpiel games whose tensors suit a network badly.

Selected by `env.encoding=features`. Shapes: `B` states, `P` planes.
"""

from collections.abc import Sequence
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.config.environments import OpenSpielConfig
from muzero.envs.symmetry import Symmetries, slides


class Features(Protocol):
    """Encodes the states of one game as arrays, from the perspective of the player to move."""

    shape: tuple[int, ...]
    """Shape of one encoded state: `(features,)` or `(channels, height, width)`."""
    is_binary: bool
    """Whether all entries are 0 or 1."""
    symmetries: Symmetries | None
    """Symmetries of the encoded arrays."""
    chance_channels: tuple[int, ...]
    """The value of `EnvSpec.chance_channels`."""

    def encode(self, states: Sequence[pyspiel.State]) -> npt.NDArray[np.float32]:
        """Encodes the states as `[B, *shape]`."""
        ...


class Tiles:
    """Encodes 2048 as `[P, 4, 4]` one-hot planes.

    Plane 0 marks empty cells, and plane `e` marks tiles of `2^e` up to the game's `max_tile`. The
    last two planes mark the most recently spawned tile: the first if it is a 2, the second if it is
    a 4. Raw tile values grow exponentially, so no weight would suit both small and large ones.
    """

    is_binary = True

    def __init__(self, game: pyspiel.Game) -> None:
        height, width = game.observation_tensor_shape()
        largest = int(game.get_parameters()["max_tile"])
        # A spawned tile may be a 4 for any max_tile; with max_tile=2 the game ends at once.
        num_values = max(largest.bit_length(), 3)
        self.shape: tuple[int, ...] = (num_values + 2, height, width)
        self.chance_channels: tuple[int, ...] = (num_values, num_values + 1)
        # Up, right, down, left.
        self.symmetries: Symmetries | None = slides(
            height, width, ((-1, 0), (0, 1), (1, 0), (0, -1))
        )

    def encode(self, states: Sequence[pyspiel.State]) -> npt.NDArray[np.float32]:
        """Encodes the states as `[B, *shape]`."""
        num_planes, height, width = self.shape
        tiles = np.array([state.observation_tensor(0) for state in states], np.float32)
        # A tile 2^e has the binary exponent e + 1, an empty cell 0.
        exponent = np.maximum(np.frexp(tiles)[1] - 1, 0).reshape(-1, 1, height * width)
        planes = np.zeros((len(states), num_planes, height * width), np.float32)
        newest = self.chance_channels[0]
        planes[:, :newest] = exponent == np.arange(newest)[:, None]
        # A chance action is 2 * cell + is_four, with cells in row-major order.
        last = np.array([state.history()[-1] for state in states], np.int64)
        cell, is_four = np.divmod(last, 2)
        planes[np.arange(len(states)), newest + is_four, cell] = 1.0
        return planes.reshape(-1, *self.shape)


class Checkers:
    """Encodes backgammon as `[209]` features, with the player to move first.

    Each player has 24 points of four units as in TD-Gammon (one, two or three checkers, and half
    the number beyond three). Then come both players' checkers on the bar (divided by 2) and borne
    off (divided by 15), two one-hot dice, and whether the player has already played the first half
    of a double, which OpenSpiel's tensor omits.
    """

    shape: tuple[int, ...] = (209,)
    chance_channels: tuple[int, ...] = tuple(range(196, 208))
    is_binary = False
    symmetries: Symmetries | None = None

    def encode(self, states: Sequence[pyspiel.State]) -> npt.NDArray[np.float32]:
        """Encodes the states as `[B, *shape]`."""
        tensor = np.array(
            [state.observation_tensor(state.current_player()) for state in states], np.float32
        ).reshape(-1, 200)
        features = np.zeros((len(states), *self.shape), np.float32)
        features[:, :192] = tensor[:, :192]
        features[:, 3:192:4] *= 0.5
        # After the points come each player's bar, borne off and turn, then the dice.
        features[:, 192:194] = tensor[:, [192, 195]] / 2
        features[:, 194:196] = tensor[:, [193, 196]] / 15
        dice = tensor[:, 198:200].astype(np.int64)
        rows = np.arange(len(states))
        features[rows, 195 + dice[:, 0]] = 1.0
        features[rows, 201 + dice[:, 1]] = 1.0
        features[:, 208] = [state.full_history()[-1].player >= 0 for state in states]
        return features


class Pieces:
    """Encodes chess and antichess as `[P, 8, 8]`, from the perspective of the player to move.

    OpenSpiel numbers moves from the mover's perspective but always shows White's board, so the
    network would have to learn a separate game for each color. The planes are, with the mover
    first: king, queen, rook, bishop, knight and pawn of each side; whether the position has
    occurred before; whether 25, 50 and 75 of the 100 moves without a capture or pawn move that draw
    the game have passed; and, in chess, each side's left and right castling rights.
    """

    is_binary = True
    symmetries: Symmetries | None = None
    chance_channels: tuple[int, ...] = ()

    def __init__(self, game: pyspiel.Game) -> None:
        self.shape: tuple[int, ...] = tuple(game.observation_tensor_shape())

    def encode(self, states: Sequence[pyspiel.State]) -> npt.NDArray[np.float32]:
        """Encodes the states as `[B, *shape]`."""
        tensor = np.array([state.observation_tensor(0) for state in states], np.float32)
        tensor = tensor.reshape(-1, *self.shape)
        # OpenSpiel's planes, White first: pieces by kind, empty squares, repetitions, player to
        # move, moves without a capture or pawn move, castling rights.
        pieces = tensor[:, :12].reshape(-1, 6, 2, *self.shape[1:]).swapaxes(1, 2)
        repeated, count = tensor[:, 13:14] > 0.0, np.rint(101.0 * tensor[:, 15:16])
        rights = tensor[:, 16:].reshape(len(states), 2, -1, *self.shape[1:])
        is_black = np.array([state.current_player() == 0 for state in states])
        pieces[is_black] = pieces[is_black, ::-1, :, ::-1]
        rights[is_black] = rights[is_black, ::-1]
        idle = [count >= moves for moves in (25, 50, 75)]
        parts = (
            pieces.reshape(-1, 12, *self.shape[1:]),
            repeated,
            *idle,
            rights.reshape(tensor[:, 16:].shape),
        )
        return np.concatenate(parts, axis=1, dtype=np.float32)


def features_of(game: pyspiel.Game, config: OpenSpielConfig) -> Features | None:
    """Returns the encoder that `env.encoding` selects; None for OpenSpiel's own tensor.

    Raises ValueError if the game has no encoder, or if `env.frame_shape` is also set.
    """
    if config.encoding == "tensor":
        return None
    if config.frame_shape is not None:
        raise ValueError(
            f"env.frame_shape={list(config.frame_shape)} applies only to OpenSpiel's tensor; set "
            "it to null, or env.encoding=tensor"
        )
    makers: dict[str, Any] = {
        "2048": Tiles,
        "antichess": Pieces,
        "backgammon": lambda game: Checkers(),
        "chess": Pieces,
    }
    name = game.get_type().short_name
    if name not in makers:
        raise ValueError(
            f"env.encoding=features is available for {', '.join(makers)} only, not for "
            f"{config.game}; set env.encoding=tensor"
        )
    features: Features = makers[name](game)
    return features
