"""Aggregate metrics with bootstrap intervals over runs and games (Agarwal et al. 2021, rliable).

Shapes: `G` games, `R` runs of a game (may vary between games), `T` thresholds.
"""

import math
from collections.abc import Callable, Sequence

import numpy as np
import numpy.typing as npt

FloatArray = npt.NDArray[np.float64]
Statistic = Callable[[Sequence[FloatArray]], FloatArray]
"""Maps each game's normalised scores `[..., R]` to an aggregate `[...]`."""

_CHUNK = 2_000  # bootstrap resamples held in memory at once


def mean(scores: Sequence[FloatArray]) -> FloatArray:
    """Return the mean over games of the mean over runs."""
    return _per_game(scores).mean(-1)


def median(scores: Sequence[FloatArray]) -> FloatArray:
    """Return the median over games of the mean over runs."""
    return np.asarray(np.median(_per_game(scores), -1))


def iqm(scores: Sequence[FloatArray]) -> FloatArray:
    """Return the interquartile mean (IQM): the mean of the middle half of all runs.

    All games have equal weight: each game's runs count as if they were repeated until all games
    have equally many.
    """
    counts = [game.shape[-1] for game in scores]
    common = math.lcm(*counts)
    total = common * len(counts)
    pooled = np.concatenate(scores, -1)
    order = np.argsort(pooled, -1)
    repeats = np.repeat([common / count for count in counts], counts)[order]
    ends = np.clip(repeats.cumsum(-1), total // 4, total - total // 4)
    weights = np.diff(ends, axis=-1, prepend=total // 4)
    return np.asarray(np.average(np.take_along_axis(pooled, order, -1), -1, weights))


def optimality_gap(scores: Sequence[FloatArray]) -> FloatArray:
    """Return the mean shortfall from a score of 1. Scores above 1 count as 1."""
    return 1.0 - mean([np.minimum(game, 1.0) for game in scores])


STATISTICS: dict[str, Statistic] = {
    "mean": mean,
    "median": median,
    "iqm": iqm,
    "optimality_gap": optimality_gap,
}


def profile(scores: Sequence[FloatArray], thresholds: FloatArray) -> FloatArray:
    """Return the performance profile `[..., T]`: the fraction of runs above each threshold.

    All games have equal weight.
    """
    return np.stack(
        [
            mean([(game > threshold).astype(np.float64) for game in scores])
            for threshold in thresholds
        ],
        -1,
    )


def stratified_interval(
    scores: Sequence[FloatArray],
    statistic: Statistic,
    rng: np.random.Generator,
    *,
    num_resamples: int,
) -> tuple[FloatArray, FloatArray]:
    """Return a 95% percentile bootstrap interval, resampling the runs within each game.

    With one run per game, the interval has zero width.
    """
    found = []
    for first in range(0, num_resamples, _CHUNK):
        size = min(_CHUNK, num_resamples - first)
        drawn = [game[rng.integers(len(game), size=(size, len(game)))] for game in scores]
        found.append(statistic(drawn))
    low, high = np.quantile(np.concatenate(found), [0.5 - 0.95 / 2, 0.5 + 0.95 / 2], axis=0)
    return low, high


def interval_over_games(
    scores: Sequence[FloatArray],
    statistic: Statistic,
    rng: np.random.Generator,
    *,
    num_resamples: int,
) -> tuple[float, float]:
    """Return a 95% percentile bootstrap interval of the games' means, resampling the games.

    It shows how much an aggregate depends on the choice of games, and needs only one run of each.
    """
    means = _per_game(scores)
    drawn = means[rng.integers(len(means), size=(len(means), num_resamples, 1))]
    low, high = np.quantile(statistic(list(drawn)), [0.5 - 0.95 / 2, 0.5 + 0.95 / 2])
    return float(low), float(high)


def _per_game(scores: Sequence[FloatArray]) -> FloatArray:
    """Return the mean score of each game, `[..., G]`."""
    return np.stack([game.mean(-1) for game in scores], -1)
