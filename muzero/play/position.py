"""Positions and moves of a game in progress."""

from dataclasses import dataclass
from typing import NamedTuple

from muzero.envs.display import Board
from muzero.envs.states import State
from muzero.play.analysis import Analysis


@dataclass(frozen=True, slots=True)
class Move:
    """A legal move."""

    action: int
    name: str
    """The game's name for the move."""
    label: str
    """Name in the coordinates of the displayed board."""
    cells: list[int]
    """Board cells that the user clicks to play it, such as origin and destination."""


@dataclass(frozen=True, slots=True)
class MadeMove(Move):
    """A move that was played."""

    player: int
    reward: float
    """Reward from the perspective of the player who moved."""
    is_agents: bool


class HiddenMove(NamedTuple):
    """Takes the place of a `MadeMove` that the user may not know."""

    player: int
    is_agents: bool = True
    action: None = None
    name: str = "hidden"
    label: str = "hidden"
    cells: tuple[int, ...] = ()
    reward: None = None


@dataclass(slots=True)
class Position:
    """A position of the game, after any chance events."""

    state: State
    board: Board
    to_play: int
    """Player to move; negative if the game is over."""
    analysis: Analysis | None = None
    network_value: float | None = None
    """Network value for the player to move; None if not computed or if the game is over."""

    @property
    def is_over(self) -> bool:
        """Whether the game has ended here."""
        return self.to_play < 0
