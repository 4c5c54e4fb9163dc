"""Warns of observations far outside the bounds that an agent was trained with."""

import logging
from collections.abc import Iterable
from functools import reduce
from operator import getitem
from typing import Any

import numpy as np
from gymnasium import spaces

from muzero.envs.gym.frames import ACTION_PATH, Leaf

logger = logging.getLogger(__name__)


class BoundsCheck:
    """Warns once for each `Box` with a value that exceeds its bounds by more than their range.

    Many environments exceed their bounds slightly, which does no harm.
    """

    def __init__(self, name: str, leaves: Iterable[Leaf]) -> None:
        self._name = name
        self._limits = {}
        for path, space in leaves:
            if isinstance(space, spaces.Box) and path != ACTION_PATH:
                with np.errstate(over="ignore"):
                    span = space.high.astype(np.float64) - space.low
                    self._limits[path] = space.low - span, space.high + span

    def check(self, observation: Any) -> None:
        """Checks one observation of the environment, which must have the shapes of its space."""
        for path, (low, high) in list(self._limits.items()):
            values = np.asarray(reduce(getitem, path, observation))
            if (is_outside := (values < low) | (values > high)).any():
                del self._limits[path]
                logger.warning(
                    "%s: observation%s holds %g, far outside the bounds of its space, where the "
                    "agent's predictions are unreliable. Scale the instance to those bounds",
                    self._name,
                    "".join(f"[{key!r}]" for key in path),
                    values[is_outside][0],
                )
