"""The player interface used by matches and exhaustive evaluation."""

from collections.abc import Sequence
from typing import Protocol

import pyspiel


class Player(Protocol):
    """Chooses moves for a batch of games."""

    num_frames: int
    """Number of recent positions that a move depends on; 1 if only the current one matters."""

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """Return a legal action for each state. `seeds[i]` is the seed of the game of state `i`."""
        ...
