"""The interface of everything that plays other moves than the search's: openings, plans, noise."""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BoolArray, TimeStep
from muzero.selfplay.guesses import Guess
from muzero.selfplay.turn import Turn


class Explorer:
    """Chooses or replaces some actions of `B` games. Subclasses override the steps that they need.

    Self-play calls its explorers in order, so a later one overrules an earlier one. All random
    numbers come from the generator that it passes.
    """

    relies_on: frozenset[Guess] = frozenset()
    """Self-play drops the explorer when its games refute one of these."""

    def begin(self, is_new: BoolArray, rng: np.random.Generator) -> None:
        """Prepares the games `is_new` `[B]`, which are at the start of an episode."""

    def before_search(self, turn: Turn, rng: np.random.Generator) -> None:
        """Chooses actions in advance, and marks the games that therefore need no search."""

    def after_search(self, turn: Turn, rng: np.random.Generator) -> None:
        """Replaces actions, and corrects the targets that describe how they were chosen."""

    def observe(self, turn: Turn, after: TimeStep) -> None:
        """Notes the actions that were played, and their results."""

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`, under names that no other explorer uses."""
        return {}

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restores `state` from all of self-play's arrays, which lack it if a resume enabled this.

        Raises:
            ValueError: The saved episodes cannot be continued.
        """
