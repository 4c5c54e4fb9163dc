"""The description of a board game that a network is built from, and its saved form.

Shapes: `P` planes, `N` squares in row-major order, `A` actions, `M` squares of one action.
"""

import base64
import zlib
from dataclasses import dataclass, fields
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.sprites.table import Sprites
from muzero.envs.symmetry import IndexArray, Symmetries
from muzero.envs.task.counts import Counts
from muzero.envs.task.grid import Grid
from muzero.envs.task.table import Table


@dataclass(frozen=True, slots=True, eq=False, kw_only=True)
class Board:
    """How to read a frame as planes in the mover's view, and where each action is played.

    The planes lose nothing of a frame, whose last entry is the player to move. An unsuitable
    description therefore only slows learning down.
    """

    height: int
    width: int
    entries: IndexArray
    """`[2, P, N]` for each player to move, the flat index in a frame that each square shows."""
    levels: npt.NDArray[np.float64]
    """`[2, P, L]` values of those entries, padded with NaN. A binary plane with levels marks the
    entries that have one of them. Any other plane shows the entries that have none of them.
    """
    is_binary: npt.NDArray[np.bool_]
    """`[P]` whether a plane holds only 0 and 1."""
    handover: IndexArray
    """`[P N]` the permutation that turns one player's view into the other's. It is its own inverse.
    """
    squares: IndexArray
    """`[2, A, M]` where each player's actions are played, in that player's view; `N` for none."""
    options: IndexArray
    """`[2, A]` what distinguishes the actions of a square, such as a direction. Actions without a
    square have the highest numbers, one each.
    """
    has_chance: bool = False
    """Whether chance follows a move, so that a predicted position is an afterstate."""
    soft_ends: bool = False
    """Whether the search uses the probability of the game's end. Otherwise it is rounded."""
    counts_passes: bool = False
    """Whether a position with stacked frames has a plane for the number of consecutive passes."""
    pays_only_at_end: bool = False
    """Whether the search ignores the predicted reward of a move after which the game continues."""
    counter_steps: npt.NDArray[np.float64] | None = None
    """`[P]` the step of each plane that shows one counter or flag on all squares; 0 for others."""

    @property
    def num_planes(self) -> int:
        """`P`."""
        return len(self.is_binary)

    @property
    def num_square_options(self) -> int:
        """The number of options that are played on a square."""
        return int(self.options[self.squares[..., 0] < self.height * self.width].max()) + 1


def to_plain(described: Board | Counts | Grid | Table | Sprites | Symmetries) -> dict[str, Any]:
    """Converts a description to JSON types. Tables are compressed, since chess has large ones."""
    values = {each.name: getattr(described, each.name) for each in fields(described)}
    return {name: _packed(x) if isinstance(x, np.ndarray) else x for name, x in values.items()}


def from_plain(plain: dict[str, Any]) -> dict[str, Any]:
    """Returns the fields of the description that `to_plain` converted."""
    return {name: _unpacked(**x) if isinstance(x, dict) else x for name, x in plain.items()}


def _packed(array: npt.NDArray[Any]) -> dict[str, Any]:
    flat = array.ravel()
    if array.dtype.kind == "i":  # differences of indices repeat, so they compress well
        flat = np.diff(flat, prepend=0)
    data = base64.b64encode(zlib.compress(flat.tobytes(), 9)).decode()
    return {"shape": list(array.shape), "dtype": flat.dtype.str, "data": data}


def _unpacked(shape: list[int], dtype: str, data: str) -> npt.NDArray[Any]:
    try:
        flat = np.frombuffer(zlib.decompress(base64.b64decode(data)), dtype)
    except zlib.error as error:
        raise ValueError(error) from error
    return (flat.cumsum() if flat.dtype.kind == "i" else flat.copy()).reshape(shape)
