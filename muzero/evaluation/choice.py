"""An agent's move and its search statistics, for users of the Python API."""

from collections import deque
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.evaluation.saved_tree import SavedTree


@dataclass(frozen=True, slots=True)
class Choice:
    """An agent's action at one position, with the statistics that led to it.

    Actions are in the environment's own format.
    """

    action: Any
    """The action to play, in the form that the environment's `step` takes."""
    value: float
    """Expected discounted return in the environment's units, for the player to move."""
    visits: dict[Any, int]
    """Visit count of each legal action; empty if the agent does not search.

    Non-scalar actions are keyed by a tuple of their components. For continuous actions, the keys
    are the actions that the search sampled.
    """
    policy: dict[Any, float]
    """Probability of each action: the search's policy target, or without search the network's."""
    tree: SavedTree | None = field(repr=False)
    """The search tree, which prints as an outline; None if the agent does not search."""


class Frames:
    """Frame stack for a single episode."""

    def __init__(self, num_stacked_frames: int = 1):
        self.num_stacked_frames = num_stacked_frames
        self._frames: deque[npt.NDArray[Any]] = deque(maxlen=num_stacked_frames)

    def see(self, frame: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Add a frame `[*F]` and return the observation `[1, *O]`, padded with the first frame."""
        frame = frame.copy()  # many environments reuse their observation array
        if not self._frames:
            self._frames.extend([frame] * self.num_stacked_frames)
        else:
            self._frames.append(frame)
        return np.concatenate(self._frames)[None]

    def forget(self) -> None:
        """Clear the stack for a new episode."""
        self._frames.clear()
