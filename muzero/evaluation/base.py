"""What matches and exact checks ask of a player."""

from collections.abc import Sequence
from typing import Protocol

import pyspiel


class Player(Protocol):
    """Chooses moves for a batch of games."""

    num_frames: int
    """Newest positions that a move hangs on: 1 if the position alone decides."""

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """A legal action for every state; `seeds[i]` is the seed of the game that state `i` belongs to."""
        ...
