"""Custom observations for OpenSpiel games whose tensors suit a network badly.

Selected by `env.encoding`. Shapes: `B` states, `P` planes.
"""

from collections.abc import Sequence
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt
import pyspiel
from open_spiel.python.observation import make_observation

from muzero.config.environments import OpenSpielConfig
from muzero.envs.base import BoolArray, IntArray
from muzero.envs.numbering import Numbering
from muzero.envs.open_spiel.games.planes import GoFeatures, OthelloFeatures
from muzero.envs.open_spiel.games.slides_2048 import slide
from muzero.envs.symmetry import Symmetries, slides


class Features(Protocol):
    """Encodes the states of one game as arrays, from the perspective of a player."""

    shape: tuple[int, ...]
    """Shape of one encoded state: `(features,)` or `(channels, height, width)`."""
    is_binary: bool
    """Whether all entries are 0 or 1."""
    symmetries: Symmetries | None
    """Symmetries of the encoded arrays."""
    chance_channels: tuple[int, ...]
    """The value of `EnvSpec.chance_channels`."""

    def encode(self, states: Sequence[pyspiel.State], players: IntArray) -> npt.NDArray[Any]:
        """Encodes the states as `[B, *shape]`, as `players` `[B]` see them.

        At a chance node the `chance_channels` are 0.
        """
        ...


class Tensors:
    """Reads OpenSpiel's observation tensors without converting them to Python lists."""

    def __init__(self, game: pyspiel.Game) -> None:
        self._observer = make_observation(game)

    def read(self, states: Sequence[pyspiel.State], players: IntArray) -> npt.NDArray[np.float32]:
        """Returns the `[B, size]` flat tensors that `players` `[B]` observe."""
        tensor, set_from = self._observer.tensor, self._observer.set_from
        rows = np.empty((len(states), tensor.size), np.float32)
        for row, (state, player) in enumerate(zip(states, players.tolist(), strict=True)):
            set_from(state, player)
            rows[row] = tensor
        return rows


class Tiles:
    """Encodes 2048 as `[P, 4, 4]` one-hot planes.

    Plane 0 marks empty cells, and plane `e` marks tiles of `2^e` up to the game's `max_tile`. The
    last two planes mark the most recently spawned tile: the first if it is a 2, the second if it is
    a 4. Raw tile values grow exponentially, so no weight would suit both small and large ones.
    """

    is_binary = True

    def __init__(self, game: pyspiel.Game) -> None:
        self._tensors = Tensors(game)
        height, width = game.observation_tensor_shape()
        self._largest = largest = int(game.get_parameters()["max_tile"])
        self._most_moves = game.max_game_length()
        # A spawned tile may be a 4 for any max_tile; with max_tile=2 the game ends at once.
        num_values = max(largest.bit_length(), 3)
        self.shape: tuple[int, ...] = (num_values + 2, height, width)
        self.chance_channels: tuple[int, ...] = (num_values, num_values + 1)
        self.chance_factors = (2 * height * width,)
        self._values = np.array([0, *(2**e for e in range(1, num_values))], np.float32)[:, None]
        # Up, right, down, left.
        self.symmetries: Symmetries | None = slides(
            height, width, ((-1, 0), (0, 1), (1, 0), (0, -1))
        )

    def encode(
        self, states: Sequence[pyspiel.State], players: IntArray, outcomes: IntArray | None = None
    ) -> BoolArray:
        """Encodes the states as `[B, *shape]`, given their last chance `outcomes` if known."""
        planes, newest = self._planes(self._tensors.read(states, players)), self.chance_channels[0]
        if outcomes is None:
            outcomes = np.array([s.history()[-1] if s.is_player_node() else -1 for s in states])
        (rows,) = np.nonzero(outcomes >= 0)
        if len(rows):
            # A chance action is 2 * cell + is_four, with cells in row-major order.
            cell, is_four = np.divmod(outcomes[rows], 2)
            planes[rows, newest + is_four, cell] = True
        return planes.reshape(-1, *self.shape)

    def preview(
        self, states: Sequence[pyspiel.State], actions: Sequence[int]
    ) -> tuple[BoolArray, npt.NDArray[np.float32], BoolArray]:
        """Returns the frames, rewards and ends right after `actions`, without making the states."""
        tiles = self._tensors.read(states, np.zeros(len(states), np.int32))
        moved, rewards = slide(tiles, np.array(actions, np.int64))
        is_last = np.array([state.move_number() for state in states]) + 1 >= self._most_moves
        is_over = is_last | (moved == self._largest).any(axis=1)
        return self._planes(moved).reshape(-1, *self.shape), rewards, is_over

    def _planes(self, tiles: npt.NDArray[np.float32]) -> BoolArray:
        """Returns `[B, P, 16]` planes without the newest tile."""
        planes = np.zeros((len(tiles), self.shape[0], tiles.shape[1]), np.bool_)
        np.equal(tiles[:, None], self._values, out=planes[:, : self.chance_channels[0]])
        return planes


class Checkers:
    """Encodes backgammon as `[209]` features, with the observing player first.

    Each player has 24 points of four units as in TD-Gammon (one, two or three checkers, and half
    the number beyond three). Then come both players' checkers on the bar (divided by 2) and borne
    off (divided by 15), two one-hot dice, and whether the player has already played the first half
    of a double, which OpenSpiel's tensor omits.

    Args:
        mirrored: Reverse the points for player 1, so that every observer moves from point 0 to 23.
    """

    shape: tuple[int, ...] = (209,)
    chance_channels: tuple[int, ...] = tuple(range(196, 208))
    chance_factors = (6, 6)
    is_binary = False
    symmetries: Symmetries | None = None

    def __init__(self, game: pyspiel.Game, *, mirrored: bool = False) -> None:
        self._tensors, self._mirrored = Tensors(game), mirrored
        self._num_rolls = game.max_chance_outcomes()
        # The bar and borne-off counts are divided, so that the result is rounded only once.
        self._divisors = np.array([*[1, 1, 1, 2] * 48, 2, 2, 15, 15], np.float32)
        self._one_hot = np.eye(7, dtype=np.float32)[:, 1:]  # a die of 0 has not been rolled

    def encode(self, states: Sequence[pyspiel.State], players: IntArray) -> npt.NDArray[np.float32]:
        """Encodes the states as `[B, *shape]`."""
        tensor = self._tensors.read(states, players)
        if self._mirrored:
            second = np.flatnonzero(players)
            points = tensor[second, :192].reshape(-1, 2, 24, 4)
            tensor[second, :192] = points[:, :, ::-1].reshape(-1, 192)
        # After the points come each player's bar, borne off and turn, then the dice.
        tensor[:, 192:196] = tensor[:, [192, 195, 193, 196]]
        features = np.zeros((len(states), *self.shape), np.float32)
        np.divide(tensor[:, :196], self._divisors, out=features[:, :196])
        dice = tensor[:, 198:200].astype(np.int64)
        features[:, 196:208] = self._one_hot[dice].reshape(-1, 12)
        for row in np.flatnonzero((dice[:, 0] == dice[:, 1]) & (dice[:, 0] > 0)).tolist():
            features[row, 208] = is_second_half(states[row], self._num_rolls)
        return features


def is_second_half(state: pyspiel.State, num_rolls: int) -> bool:
    """Returns whether the backgammon player to move has already played half of a double.

    Args:
        num_rolls: The game's number of chance outcomes.
    """
    # The history ends with a roll and a move, in either order. Most moves have larger numbers
    # than any roll, which avoids `full_history` and its one Python object per action.
    last = state.history()[-2:]
    if max(last) >= num_rolls:
        return bool(last[-1] >= num_rolls)
    return bool(state.full_history()[-1].player >= 0)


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

    def encode(self, states: Sequence[pyspiel.State], players: IntArray) -> npt.NDArray[np.float32]:
        """Encodes the states as `[B, *shape]`."""
        tensor = np.array([state.observation_tensor(0) for state in states], np.float32)
        tensor = tensor.reshape(-1, *self.shape)
        # OpenSpiel's planes, White first: pieces by kind, empty squares, repetitions, player to
        # move, moves without a capture or pawn move, castling rights.
        pieces = tensor[:, :12].reshape(-1, 6, 2, *self.shape[1:]).swapaxes(1, 2)
        repeated, count = tensor[:, 13:14] > 0.0, np.rint(101.0 * tensor[:, 15:16])
        rights = tensor[:, 16:].reshape(len(states), 2, -1, *self.shape[1:])
        is_black = players == 0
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


def numbering_of(config: OpenSpielConfig) -> Numbering:
    """Returns the conversion between OpenSpiel's action numbers and the network's."""
    if config.encoding != "mover_view":
        return Numbering()
    # A backgammon action is the order of the dice and two origins: a point, the bar or a pass.
    origins = [*range(23, -1, -1), 24, 25]
    actions = np.arange(2 * 26 * 26, dtype=np.int32).reshape(2, 26, 26)
    return Numbering(actions[:, origins][:, :, origins].ravel())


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
    name = game.get_type().short_name
    if config.encoding == "mover_view":
        if name != "backgammon":
            raise ValueError(
                f"env.encoding=mover_view is available for backgammon only, not for {config.game}; "
                "set env.encoding=tensor"
            )
        return Checkers(game, mirrored=True)
    makers: dict[str, Any] = {
        "2048": Tiles,
        "antichess": Pieces,
        "backgammon": Checkers,
        "chess": Pieces,
        "go": lambda game: GoFeatures(game, Tensors(game).read),
        "othello": lambda game: OthelloFeatures(game, Tensors(game).read),
    }
    if name not in makers:
        raise ValueError(
            f"env.encoding=features is available for {', '.join(makers)} only, not for "
            f"{config.game}; set env.encoding=tensor"
        )
    features: Features = makers[name](game)
    return features
