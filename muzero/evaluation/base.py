"""The player interface used by matches and exhaustive evaluation."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Protocol

from muzero.envs.game import GameState

RESIGN = -2
"""What an `ExternalPlayer` selects to give up a game. OpenSpiel uses -1 for an invalid action."""


class Player(Protocol):
    """Chooses moves for a batch of games."""

    num_frames: int
    """Number of recent positions that a move depends on; 1 if only the current one matters."""

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Return a legal action for each state. `seeds[i]` is the seed of the game of state `i`."""
        ...


class ExternalPlayer(ABC):
    """A player backed by another program, which may resign and must be closed after a match."""

    num_frames: int

    @abstractmethod
    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Return a legal action or `RESIGN` for each state."""

    @abstractmethod
    def adjudicate(self, state: GameState, seed: int) -> float | None:
        """Return player 0's result in a finished game, or None to accept OpenSpiel's."""

    @abstractmethod
    def close(self) -> None:
        """Stop the program. The player remains usable, and restarts it when needed."""
