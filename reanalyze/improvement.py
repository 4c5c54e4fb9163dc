"""Policy improvement for one player: a softmax of Q-values, whatever their units.

Shapes: `n` positions, `A` actions.
"""

from typing import NamedTuple

import numpy as np

from mcts.base import FloatArray
from muzero.config.replay import ReanalyzeConfig

SMALLEST_VALUE = 0.02
"""Keeps the temperature above 0 until a reward has been found."""


class Improvement(NamedTuple):
    """One step of mirror descent with an entropy bonus; see `reanalyze.refresh.temper`."""

    prior_weight: float
    temperature: float

    @classmethod
    def of(cls, config: ReanalyzeConfig, best: FloatArray) -> "Improvement":
        """Scales the temperature to positions whose highest Q-values are `best` `[n]`."""
        typical = float(np.sqrt(np.square(best).mean()))
        return cls(config.prior_weight, config.temperature * max(typical, SMALLEST_VALUE))

    def logits(self, prior_logits: FloatArray, qvalues: FloatArray) -> FloatArray:
        """Returns the logits `[n, A]` of the improved policy."""
        return self.prior_weight * prior_logits + qvalues / self.temperature
