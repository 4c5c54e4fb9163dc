"""A league player's results against each opponent, with exponential decay of older games."""

from collections.abc import Iterable, Mapping, Sequence

import numpy as np
import numpy.typing as npt

Scores = dict[str, tuple[float, float]]
"""Decayed game count and points won, by opponent."""


class Payoff:
    """One player's row of the league's payoff matrix, keyed by opponent name.

    Args:
        decay: Factor applied to earlier games against an opponent after each new one.
        min_games: Decayed game count below which the rate against an opponent is 0.5.
    """

    def __init__(self, decay: float, min_games: int) -> None:
        self._decay, self._min_games = decay, min_games
        self.own: Scores = {}
        """Results recorded by this process."""
        self._reported: Scores = {}

    def record(self, opponent: str, score: float) -> None:
        """Record a game in which the player scored 1, 0.5 or 0."""
        if not 0.0 <= score <= 1.0:
            raise ValueError(f"a game's score is {score}; it must be from 0 to 1")
        games, points = self.own.get(opponent, (0.0, 0.0))
        self.own[opponent] = games * self._decay + 1.0, points * self._decay + score

    def set_reported(self, reports: Iterable[Mapping[str, tuple[float, float]]]) -> None:
        """Replace the results of this player's games that other processes reported."""
        self._reported = {}
        for report in reports:
            for opponent, (games, points) in report.items():
                known = self._reported.get(opponent, (0.0, 0.0))
                self._reported[opponent] = known[0] + games, known[1] + points

    def rate(self, opponent: str) -> float:
        """Return the points per game against an opponent, counting a draw as 0.5."""
        games, points = self._total(opponent)
        return 0.5 if games < self._min_games else points / games

    def rates(self, opponents: Sequence[str]) -> npt.NDArray[np.float64]:
        """Return the points per game `[n]` against `opponents`."""
        return np.array([self.rate(other) for other in opponents], np.float64)

    def inherit(self, copy: str, original: str) -> None:
        """Initialize the results against a new snapshot from those against its original."""
        if original in self.own or original in self._reported:
            self.own[copy] = self._total(original)

    def keep(self, opponents: Iterable[str]) -> None:
        """Discard the local results against everyone except `opponents`."""
        kept = set(opponents)
        self.own = {name: scores for name, scores in self.own.items() if name in kept}

    def _total(self, opponent: str) -> tuple[float, float]:
        nothing = (0.0, 0.0)
        own, reported = self.own.get(opponent, nothing), self._reported.get(opponent, nothing)
        return own[0] + reported[0], own[1] + reported[1]

    def state(self) -> dict[str, Scores]:
        """Return the JSON-serializable state for `restore`."""
        return {"own": dict(self.own), "told": dict(self._reported)}

    def restore(self, state: Mapping[str, Mapping[str, Sequence[float]]]) -> None:
        """Restore the result of `state`."""
        self.own, self._reported = (
            {name: (games, points) for name, (games, points) in state[part].items()}
            for part in ("own", "told")
        )
