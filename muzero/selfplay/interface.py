"""What the runtimes need of an algorithm's self-play."""

from typing import Any, Protocol

import numpy.typing as npt

from muzero.envs.base import BatchedEnv
from muzero.replay.episode import Segment
from muzero.selfplay.tally import Totals


class Games(Protocol):
    """A batch of games that are played in lockstep. `SelfPlay` documents the methods in full."""

    env: BatchedEnv
    totals: Totals

    @property
    def model(self) -> Any:
        """The acting copy of the network, with `load` and `version`."""

    def play(self, learner_step: int) -> list[Segment]:
        """Plays one move in every game and returns the completed segments."""

    def report(self) -> dict[str, float]:
        """Returns the totals, and the means since the last report, by metric name."""

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """Returns the arrays and JSON from which `restore` continues exactly."""

    def lasting_state(self) -> dict[str, Any]:
        """Returns the JSON of `state` that is still valid if `play` has failed."""

    def restore(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> str | None:
        """Restores `state`. Returns None, or the reason why new games had to be started."""
