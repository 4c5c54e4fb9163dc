"""The recent frames and the last action of each episode that an agent plays in a batch."""

from collections.abc import Hashable, Iterable
from copy import deepcopy
from typing import Any

import numpy.typing as npt

from muzero.evaluation.choice import Frames

MOST_EPISODES = 10_000
"""An agent remembers the states of this many episodes, and then forgets the least recent."""


class Histories:
    """Keeps the history of each episode under the name that the caller gives it."""

    def __init__(self, num_stacked_frames: int) -> None:
        self._num_stacked = num_stacked_frames
        self._episodes: dict[Hashable, tuple[Frames, Any]] = {}

    def action(self, episode: Hashable) -> Any:
        """Returns the environment's action that was last played; None in a new episode."""
        return self._episodes.get(episode, (None, None))[1]

    def see(self, episode: Hashable, frame: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Adds a frame `[*F]` and returns the observation `[1, *O]`."""
        frames, action = self._episodes.pop(episode, None) or (Frames(self._num_stacked), None)
        self._episodes[episode] = frames, action
        if len(self._episodes) > MOST_EPISODES:
            del self._episodes[next(iter(self._episodes))]
        return frames.see(frame)

    def played(self, episodes: Iterable[Hashable], actions: Iterable[Any]) -> None:
        """Records the actions of those episodes that have a history."""
        for episode, action in zip(episodes, actions, strict=True):
            if episode in self._episodes:
                self._episodes[episode] = self._episodes[episode][0], deepcopy(action)

    def clear(self) -> None:
        """Forgets all episodes."""
        self._episodes.clear()
