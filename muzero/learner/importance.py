"""Annealing of the importance-sampling exponent (prioritized experience replay, section 3.4).

The correction grows over the run, because the sampling bias matters most near convergence.
"""

from torch import Tensor


class ImportanceSchedule:
    """Anneals the exponent beta of the importance weights linearly from `start` to `final`.

    Batches arrive with weights for the exponent `start`, divided by their maximum. Raising these to
    a power gives the weights for any other exponent.

    Raises:
        ValueError: If `start` is 0, since all weights are then 1 whatever the probabilities were.
    """

    def __init__(self, start: float, final: float) -> None:
        if start <= 0.0:
            raise ValueError(
                f"replay.importance_exponent is {start:g}, which cannot be annealed; "
                "raise it above 0, or set replay.final_importance_exponent to null"
            )
        self._start, self._final = start, final

    def exponent(self, step: int, last_step: int) -> float:
        """Returns beta after `step` of `last_step` updates."""
        progress = min(step / max(1, last_step), 1.0)
        return self._start + (self._final - self._start) * progress

    def reweigh(self, weight: Tensor, exponent: float) -> Tensor:
        """Converts a batch's weights `[B]` to the weights for `exponent`."""
        return weight.pow(exponent / self._start)
