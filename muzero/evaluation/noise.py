"""Action noise for evaluation, so that a deterministic agent does not repeat the same failure."""

from dataclasses import replace

import numpy as np

from mcts import Search, SearchOutput, SearchSettings, draw_noise, select_actions
from mcts.base import BoolArray, FloatArray


class ChoiceNoise:
    """Randomizes the search's choice among moves that are nearly as good as the best.

    Args:
        scale: Scale of the root noise (Gumbel) or temperature for the visit counts (PUCT). With 0,
            the agent always plays the best move.
    """

    def __init__(self, scale: float) -> None:
        self._scale = scale
        self.reseed(0)

    def reseed(self, seed: int) -> None:
        """Reset the random number generator, to make the games reproducible."""
        self._rng = np.random.default_rng(seed)

    def scaled(self, settings: SearchSettings) -> SearchSettings:
        """Return `settings` with this noise. Sampling from visit counts disables early stopping."""
        stops = settings.stop_early and not self._draws_from_visits(settings)
        return replace(settings, gumbel_scale=self._scale, stop_early=stops)

    def draw(self, settings: SearchSettings, legal: BoolArray) -> FloatArray | None:
        """Return root noise `[B, A]` for `Search.begin`, or None for PUCT or a scale of 0."""
        if self._scale > 0.0 and settings.kind == "gumbel":
            return draw_noise(settings, legal, self._rng)
        return None

    def choose(self, search: Search, legal: BoolArray) -> SearchOutput:
        """Return the search's result with `best_action` set to the action to play."""
        output = search.result()
        if self._draws_from_visits(search.settings):
            chosen = select_actions(output, legal, self._scale, self._rng)
            return search.prefer_certain(output.with_best_action(chosen))
        return output

    def _draws_from_visits(self, settings: SearchSettings) -> bool:
        return self._scale > 0.0 and settings.kind != "gumbel"
