"""Notices chance and hidden state in real episodes, from moves that repeat with another result.

Shapes: `B` episodes, `*O` observation shape.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import TimeStep
from muzero.envs.task.loops import NO_STATE, observation_keys

NUM_ENTRIES = 2**15
"""Size of the hash table of moves, in which a new move replaces an older one."""
MIN_CONTRADICTIONS = 8
"""Fewer in a whole run do no harm, and may come from restarted environments."""


class OutcomeCheck:
    """Remembers the frame that followed each observation and discrete action.

    Rewards are not compared, because many deterministic tasks pay more for a faster solution.
    """

    def __init__(self) -> None:
        self._table = np.full((NUM_ENTRIES, 2), NO_STATE, np.int64)
        self._longest = -1
        """The highest number of a move that did not end its episode."""

    def add(
        self,
        observation: npt.NDArray[Any],
        action: npt.NDArray[Any],
        after: TimeStep,
        numbers: npt.NDArray[np.int64],
        is_playing: npt.NDArray[np.bool_],
    ) -> int:
        """Adds one move `[B]` of each episode, and returns how many contradict earlier ones.

        Args:
            numbers: `[B]` the moves that each episode had before.
        """
        continues = is_playing & ~(after.terminated | after.truncated)
        self._longest = int(numbers[continues].max(initial=self._longest))
        # A later end may be only the environment's own time limit.
        is_known = continues | (is_playing & after.terminated & (numbers <= self._longest))

        moves = (observation_keys(observation) + action)[is_known]
        outcomes = np.where(continues, observation_keys(after.frame), NO_STATE)[is_known]
        earlier_moves, earlier_outcomes = self._table[moves % NUM_ENTRIES].T
        self._table[moves % NUM_ENTRIES] = np.column_stack([moves, outcomes])
        return int(((earlier_moves == moves) & (earlier_outcomes != outcomes)).sum())

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`."""
        entries = self._table[self._table[:, 0] != NO_STATE]
        return {"outcome_entries": entries, "outcome_longest": np.array([self._longest])}

    def restore(self, arrays: Mapping[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`, if the saved run made the check."""
        if (entries := arrays.get("outcome_entries")) is not None:
            self._table[:] = NO_STATE
            self._table[entries[:, 0] % NUM_ENTRIES] = entries
            self._longest = int(arrays["outcome_longest"][0])
