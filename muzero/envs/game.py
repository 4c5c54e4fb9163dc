"""The interface of a game, for matches, opponents, ratings and the play page.

It is a small part of OpenSpiel's, so OpenSpiel's games need no adapter. `GymGame` implements it for
Gymnasium and PettingZoo.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol, Self, TypeGuard

import numpy.typing as npt

from muzero.envs.base import BoolArray, EnvSpec
from muzero.envs.numbering import Numbering

if TYPE_CHECKING:
    from muzero.envs.gym.game import GymGame, GymPosition

GYMNASIUM = "gymnasium"
"""The `short_name` of a `GymGame`, which no OpenSpiel game has."""


@dataclass(frozen=True)
class Information:
    """What the players of a game cannot know."""

    has_chance: bool = False
    """Whether the players cannot foresee a move's outcome, because of dice or hidden cards."""
    has_random_start: bool = False
    hidden: str | None = None
    """The evidence that the state holds more than the player to move has seen, if there is any."""
    private: str | None = None
    """The evidence that one player has seen more than the other. It implies `hidden`."""

    @property
    def has_hidden_information(self) -> bool:
        """Whether a copy of the state, or a picture of it, would give a secret away."""
        return self.hidden is not None

    def require_open(self, feature: str, name: str, alternative: str) -> None:
        """Raises ValueError if `feature`, which steps copies of the game `name`, would cheat."""
        if self.hidden is not None:
            raise ValueError(
                f"{feature} looks ahead in copies of {name}, which would show it hidden "
                f"information: {self.hidden}. Add that to the observation, or make each random "
                f"draw from self.np_random in the step that reveals it, or {alternative}. If "
                'nothing is hidden, declare metadata["muzero"] = {"has_hidden_information": False}'
            )


class GameState(Protocol):
    """A position, with the actions that led to it."""

    def get_game(self) -> "Game":
        """Returns the game that it belongs to."""

    def current_player(self) -> int:
        """Returns 0 or 1, or a negative number at a chance node and at the end."""

    def legal_actions(self) -> list[int]:
        """Returns the legal actions in ascending order."""

    def is_terminal(self) -> bool:
        """Returns whether the game is over."""

    def is_chance_node(self) -> bool:
        """Returns whether the next action is a chance outcome."""

    def chance_outcomes(self) -> Sequence[tuple[int, float]]:
        """Returns the actions of a chance node with their probabilities."""

    def apply_action(self, action: int) -> None:
        """Plays a move in place."""

    def child(self, action: int) -> Self:
        """Returns the position after a move, to look ahead."""

    def clone(self) -> Self:
        """Returns a copy that later moves do not change."""

    def returns(self) -> list[float]:
        """Returns each player's sum of rewards so far."""

    def history(self) -> list[int]:
        """Returns the actions that lead from the initial state to this one."""

    def move_number(self) -> int:
        """Returns the number of moves so far."""

    def action_to_string(self, action: int) -> str:
        """Returns the name of a legal action."""


class Game(Protocol):
    """The rules of a game."""

    def new_initial_state(self) -> GameState:
        """Returns the start of a game, which may be a chance node."""

    def num_players(self) -> int:
        """Returns 1 or 2."""

    def min_utility(self) -> float:
        """Returns the lowest possible return."""

    def max_utility(self) -> float:
        """Returns the highest possible return."""

    def get_type(self) -> Any:
        """Returns an object whose `short_name` selects the extras of a particular game."""

    def get_parameters(self) -> dict[str, Any]:
        """Returns the arguments that the game was created with."""


class GameFrames(Protocol):
    """Converts `n` positions to the input of one run's network."""

    @property
    def spec(self) -> EnvSpec:
        """Describes the frames."""

    @property
    def numbering(self) -> Numbering:
        """Converts between the game's actions and the network's."""

    def frames(self, states: Sequence[Any]) -> npt.NDArray[Any]:
        """Returns `[n, *F]`."""

    def legal(self, states: Sequence[Any]) -> BoolArray:
        """Returns the `[n, A]` masks, in the network's numbering."""

    def to_play(self, states: Sequence[Any]) -> npt.NDArray[Any]:
        """Returns the `[n]` players to move."""


def is_gym_game(game: Game) -> TypeGuard["GymGame"]:
    """Returns whether it is a `GymGame`, without importing Gymnasium."""
    return bool(game.get_type().short_name == GYMNASIUM)


def information(game: Game) -> Information:
    """Returns what OpenSpiel declares of a game, or what a test shows of any other."""
    if is_gym_game(game):
        return game.information
    kind = game.get_type()
    is_perfect = kind.information.name == "PERFECT_INFORMATION"
    secret = None if is_perfect else "players have hidden information"
    return Information(
        has_chance=kind.chance_mode.name != "DETERMINISTIC",
        has_random_start=game.new_initial_state().is_chance_node(),
        hidden=secret,
        private=secret,
    )


def is_gym_position(state: GameState) -> TypeGuard["GymPosition"]:
    """Returns whether it belongs to a `GymGame`."""
    return is_gym_game(state.get_game())
