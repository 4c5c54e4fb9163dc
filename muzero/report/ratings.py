"""A run's Elo curve. Each rating builds on earlier ones, so their errors add up along it.

Shapes: `n` ratings, of which the first is that of the initial weights.
"""

from collections.abc import Sequence
from typing import NamedTuple, Self

import numpy as np

from muzero.metrics.table import MetricsTable
from muzero.report.charts import Numbers
from muzero.report.trend import Trend, Z, halfway

NUM_KEPT = 3
"""The opponents are the first and the last of this many. Playing the best so far would inflate the
ratings, because luck is part of why it is the best."""


def opponents_among[Item](earlier: Sequence[Item]) -> list[Item]:
    """Returns those of the rated weights, oldest first, that the next ones play."""
    kept = list(earlier[-NUM_KEPT:])
    return kept[:-1][:1] + kept[-1:]


class Ratings(NamedTuple):
    """The ratings of a run."""

    steps: Numbers
    """`[n]` learner steps."""
    elo: Numbers
    """`[n]` ratings."""
    noise: Numbers
    """`[n, n]` the standard error that each evaluation (column) adds to each rating (row)."""

    @classmethod
    def of(cls, table: MetricsTable) -> Self | None:
        """Returns None if the run has no ratings."""
        steps, elo = (np.append(0.0, each) for each in table.measured("evaluation/elo"))
        if len(elo) == 1:
            return None
        elo[0] = next(iter(table.measured("evaluation/initial_elo")[1]), 0.0)
        noise = np.diag(np.append(0.0, table.measured("evaluation/elo_error")[1]))
        for index in range(2, len(elo)):
            opponents = opponents_among(range(1, index))
            # A rating inherits most from the opponent against which the match was closest.
            expected = 1 / (1 + 10 ** ((elo[opponents] - elo[index]) / 400))
            noise[index] += np.average(noise[opponents], axis=0, weights=expected * (1 - expected))
        return cls(steps, elo, noise)

    def errors(self, relative_to: int = 0) -> Numbers:
        """Returns the `[n]` standard errors of the differences from one rating."""
        errors: Numbers = np.linalg.norm(self.noise - self.noise[relative_to], axis=1)
        return errors

    def trend(self) -> Trend | None:
        """Returns the change in the last half of the run; None if there are too few ratings."""
        if (first := halfway(self.steps)) is None:
            return None
        change = self.elo[-1] - self.elo[first]
        return Trend(self.steps[first], self.steps[-1], change, Z * self.errors(first)[-1])
