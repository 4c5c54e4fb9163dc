"""The interface between an environment's observations and actions and those of an agent.

Shapes: `B` positions, `A` actions, `*O` shape of an observation.
"""

from collections.abc import Hashable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, IntArray
from muzero.envs.actions import ActionArray
from muzero.envs.numbering import UNCHANGED, Numbering
from muzero.envs.states import State

PREVIOUS_ACTION = "muzero/previous_action"
"""The entry of `info` in which `Agent.choose` passes the previous action to its adapter."""


class Positions(NamedTuple):
    """`B` positions in the form that the agent searches."""

    observation: npt.NDArray[Any]
    """`[B, *O]` observations."""
    legal: BoolArray | None = None
    """`[B, A]` legal action masks; None if the positions do not include them."""
    states: Sequence[State] | None = None
    """`[B]` simulator states, if the game has copyable states."""
    numbering: Numbering = UNCHANGED
    """Converts between the caller's action numbers and the network's, which `legal` uses."""
    to_play: IntArray | int = 0
    """`[B]` players to move, for `numbering`."""
    line: Sequence[Hashable] | None = None
    """The `Line` of a lone position, if it shows its history."""


class Translator(Protocol):
    """Adapter between an environment's observations and actions and those of the trainer."""

    first_action: int
    """The environment's index of the trainer's action 0, for discrete actions."""
    unit: float
    """Environment reward per unit of training reward."""

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """Converts `B` positions from the environment. Observations `[B, *O]` pass unchanged."""
        ...

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """Converts one result of `reset` or `step`. The observation becomes a frame `[1, *F]`.

        Raises:
            ValueError: The position does not belong to this environment.
        """
        ...

    def named(self, actions: ActionArray) -> Any:
        """Converts the trainer's actions (`[B]` or `[B, D]`) to the environment's.

        Returns an array, or a list for Dict and Tuple actions.
        """
        ...


def only_action(actions: Any) -> Any:
    """Returns the only element of `actions`, with integers converted to `int`."""
    (action,) = actions
    if isinstance(action, np.floating):  # a 0-dimensional Box accepts only arrays
        return np.asarray(action)
    return int(action) if isinstance(action, np.integer) else action


def action_key(action: Any) -> Any:
    """Converts an action to a dictionary key: a number or a tuple of numbers."""
    if isinstance(action, dict):
        return tuple((name, action_key(part)) for name, part in action.items())
    if isinstance(action, tuple):
        return tuple(map(action_key, action))
    plain = np.asarray(action).tolist()
    return tuple(np.ravel(plain).tolist()) if isinstance(plain, list) else plain
