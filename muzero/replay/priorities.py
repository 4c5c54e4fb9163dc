"""Sampling weights: uniform, or proportional prioritized experience replay by value error.

Shapes: `n` positions, `B` batch size.
"""

import math
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.replay import ReplayConfig
from muzero.replay.sum_tree import SumTree

IndexArray = npt.NDArray[np.int64]
FloatArray = npt.NDArray[np.float32]
ErrorArray = npt.NDArray[np.floating]

EPSILON = 1e-6
"""Added to every value error, so that every position has a non-zero probability."""


class Priorities:
    """Sampling weight of each buffer index; 0 for those that must not be sampled.

    A position's weight is `(error + epsilon) ** priority_exponent`, or 1 with uniform sampling.
    """

    def __init__(self, config: ReplayConfig, capacity: int) -> None:
        """Create `capacity` zero weights. Raise ValueError for an unknown `initial_priority`."""
        if config.initial_priority not in ("error", "max"):
            raise ValueError(
                f"replay.initial_priority is {config.initial_priority!r}; "
                "it must be 'error' or 'max'"
            )
        self._config = config
        self.tree = SumTree(capacity)
        self.highest_error = 1.0
        """Highest error so far, at least 1. New positions get it with `initial_priority=max`."""
        self._highest_weight = (math.nan, math.nan)  # cached (error, weight) pair

    @property
    def needs_errors(self) -> bool:
        """Whether `insert` needs the errors of new positions."""
        return self._config.prioritized and self._config.initial_priority == "error"

    def insert(self, rows: IndexArray, error: ErrorArray | None) -> None:
        """Set the weights of new positions `[n]` from `error`, or the highest error if None."""
        if error is None:
            if self._highest_weight[0] != self.highest_error:
                weight = self._weights(np.array([self.highest_error]))
                self._highest_weight = self.highest_error, float(weight[0])
            self.tree.set(rows, np.full(len(rows), self._highest_weight[1]))
        else:
            self.set(rows, error)

    def set(self, rows: IndexArray, error: ErrorArray) -> None:
        """Set the weights of positions `rows` `[n]` from their errors `[n]`."""
        if self._config.prioritized:
            self.highest_error = max(self.highest_error, float(error.max(initial=0.0)))
        self.tree.set(rows, self._weights(error))

    def _weights(self, error: ErrorArray) -> npt.NDArray[np.float64]:
        """Convert errors `[n]` to weights `[n]`."""
        if not self._config.prioritized:
            return np.ones(len(error))
        weight: npt.NDArray[np.float64] = (
            error.astype(np.float64) + EPSILON
        ) ** self._config.priority_exponent
        return weight

    def clear(self, rows: IndexArray) -> None:
        """Exclude positions `rows` `[n]` from sampling."""
        self.tree.set(rows, np.zeros(len(rows)))

    def importance_weights(self, slot: IndexArray) -> FloatArray:
        """Return `(size * probability) ** -importance_exponent` `[B]`, divided by its maximum."""
        # Size and total cancel in the division. The least probable sample has the maximum.
        weight = self.tree.weights[slot]
        relative = (weight.min() / weight) ** self._config.importance_exponent
        importance: FloatArray = relative.astype(np.float32)
        return importance

    def state(self) -> dict[str, Any]:
        """Return the JSON-serializable state that accompanies the saved weights."""
        return {"rule": self._rule(), "highest_error": self.highest_error}

    def restore(
        self, rows: IndexArray, weight: npt.NDArray[Any] | None, state: dict[str, Any]
    ) -> bool:
        """Restore the saved weights of `rows` `[n]` if the priority settings are unchanged.

        Returns:
            Whether the weights were restored.

        Raises:
            ValueError: If the saved weights are missing or invalid.
        """
        if weight is None or len(weight) <= rows.max(initial=-1):
            raise ValueError("the saved replay is damaged: sampling weights are missing")
        kept = weight[rows].astype(np.float64)
        if not (np.isfinite(kept).all() and (kept > 0).all()):
            raise ValueError("the saved replay is damaged: its sampling weights are invalid")
        self.highest_error = float(state["highest_error"])
        same_rule: bool = state["rule"] == self._rule()
        if same_rule:
            self.tree.load(np.zeros(self.tree.capacity))
            self.tree.set(rows, kept)
        return same_rule

    def _rule(self) -> list[float]:
        config = self._config
        return [config.priority_exponent] if config.prioritized else []
