"""The plans of the episodes that an agent is playing.

Shapes: `B` positions, `A` actions, `*O` observation shape.
"""

from collections.abc import Hashable, Sequence
from typing import Any

import numpy.typing as npt

from mcts.base import BoolArray
from muzero.planning.planner import Plan, Planner

MOST_PLANS = 4_096
"""The plans of episodes beyond this many are forgotten, starting with the longest idle."""


class EpisodePlans:
    """Keeps a `Plan` for each name of an episode, as long as the weights stay the same."""

    def __init__(self, planner: Planner) -> None:
        self.planner = planner
        self._plans: dict[Hashable, Plan] = {}
        self._version = planner.model.network.version

    @property
    def is_trusted(self) -> bool:
        """Whether the model's plans are worth following."""
        return self.planner.model.is_trusted

    def at(
        self, episodes: Sequence[Hashable], observation: npt.NDArray[Any], legal: BoolArray
    ) -> list[Plan]:
        """Returns the plans from these positions on. Report each move with `Plan.advance`."""
        model = self.planner.model
        if self._version != model.network.version:
            self._version = model.network.version
            self.clear()
        plans = [self._plans.pop(name, Plan()) for name in episodes]
        self._plans.update(zip(episodes, plans, strict=True))
        while len(self._plans) > max(MOST_PLANS, len(plans)):
            del self._plans[next(iter(self._plans))]
        self.planner.update(plans, model.observe(observation), legal)
        return plans

    def clear(self) -> None:
        """Forgets all episodes."""
        self._plans.clear()
        self.planner.forget()
