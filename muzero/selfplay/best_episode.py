"""Keeps the best episode of self-play, if every episode begins with the same observation.

Shapes: `B` games, `*F` shape of one frame.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BoolArray
from muzero.envs.states import start_key


class BestEpisode:
    """Records the actions of `B` games until two episodes begin differently.

    A user who trains on one instance wants its best solution, which the final policy may miss.

    Args:
        is_on: False records nothing.
    """

    def __init__(self, *, is_on: bool) -> None:
        self._is_on = is_on
        self._start: int | None = None
        self._best: tuple[float, list[int]] | None = None
        self._actions: list[list[int]] = []

    def begin(self, frames: npt.NDArray[Any]) -> None:
        """Notes new episodes in all games, with their first frames `[B, *F]`."""
        self._actions = [[] for _ in frames]
        self._compare(frames)

    def add(self, action: npt.NDArray[Any], playing: BoolArray) -> None:
        """Notes the actions `[B]` of the games that are `playing`."""
        for row in np.flatnonzero(playing) if self._is_on else ():
            self._actions[row].append(int(action[row]))

    def end(self, ended: BoolArray, scores: npt.NDArray[Any], frames: npt.NDArray[Any]) -> None:
        """Notes the `scores` `[B]` of the `ended` episodes, and the first `frames` of the next."""
        for row in np.flatnonzero(ended) if self._is_on else ():
            if self._best is None or scores[row] > self._best[0]:
                self._best = float(scores[row]), self._actions[row]
            self._actions[row] = []
        self._compare(frames[ended])

    def _compare(self, frames: npt.NDArray[Any]) -> None:
        for key in map(start_key, frames) if self._is_on else ():
            self._start = self._start or key
            self._is_on &= key == self._start

    def record(self) -> dict[str, Any] | None:
        """Returns `state` without the running episodes; None if there is no best one."""
        return {"start": self._start, "best": self._best} if self._is_on and self._best else None

    def state(self) -> dict[str, Any] | None:
        """Returns the JSON for `restore`; None if the episodes differ."""
        running = [list(each) for each in self._actions]
        saved = {"start": self._start, "best": self._best, "running": running}
        return saved if self._is_on else None

    def restore(self, state: dict[str, Any] | None) -> None:
        """Restores the result of `state`. Call `begin` afterwards if the episodes start again."""
        self._is_on = self._is_on and state is not None and state["start"] == self._start
        if self._is_on and state is not None:
            self._best = state["best"] and (state["best"][0], state["best"][1])
            self._actions = [list(each) for each in state["running"]]
