"""The base class of games whose state is one immutable value."""

from abc import ABC, abstractmethod
from typing import Any, Protocol

import gymnasium
import numpy as np


class Turn(Protocol):
    """What every state knows."""

    @property
    def player(self) -> int:
        """The player to move."""

    @property
    def result(self) -> int | None:
        """1 if player 0 has won, -1 if player 1 has, 0 for a draw, and None before the end."""


class StateGame[State: Turn](gymnasium.Env[Any, Any], ABC):
    """Presents rules without chance as a Gymnasium environment that is cheap to copy."""

    start: State
    action_space: Any

    @abstractmethod
    def legal(self, state: State) -> Any:
        """Returns the legal actions of an unfinished game."""

    @abstractmethod
    def play(self, state: State, action: int) -> State:
        """Returns the state after an action."""

    @abstractmethod
    def observe(self, state: State) -> Any:
        """Returns the observation."""

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.state = self.start
        return self.observe(self.state), self._info()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        sign = 1 - 2 * self.state.player
        self.state = state = self.play(self.state, int(action))
        reward = float(sign * (state.result or 0))
        return self.observe(state), reward, state.result is not None, False, self._info()

    def get_state(self) -> State:
        """Returns the state, for a search with the rules."""
        return self.state

    def set_state(self, state: State) -> None:
        """Continues from a result of `get_state`."""
        self.state = state

    def _info(self) -> dict[str, Any]:
        mask = np.zeros(self.action_space.n, bool)
        if self.state.result is None:
            mask[self.legal(self.state)] = True
        return {"to_play": self.state.player, "action_mask": mask}
