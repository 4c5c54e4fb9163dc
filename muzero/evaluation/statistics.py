"""Win, draw and loss statistics with confidence intervals."""

from collections.abc import Hashable, Sequence
from statistics import NormalDist
from typing import Any

import numpy as np


def first_of_each[Item](items: Sequence[Item], keys: Sequence[Hashable]) -> list[Item]:
    """Return the first item for each distinct key, in order. `keys[i]` belongs to `items[i]`."""
    first: dict[Hashable, Item] = {}
    for item, key in zip(items, keys, strict=True):
        first.setdefault(key, item)
    return list(first.values())


def wilson_interval(successes: float, trials: int) -> tuple[float, float]:
    """Return the 95% Wilson score interval of a success rate, or (0, 1) if there are no trials.

    Unlike the normal approximation, it stays within [0, 1] and remains informative when no trials
    or all trials succeed.
    """
    if not 0 <= successes <= trials:
        raise ValueError(f"successes={successes} must be between 0 and trials={trials}")
    if trials == 0:
        return 0.0, 1.0
    z = NormalDist().inv_cdf(0.975)
    rate = successes / trials
    centre = (rate + z * z / (2 * trials)) / (1 + z * z / trials)
    margin = (
        z * np.sqrt(rate * (1 - rate) / trials + (z / (2 * trials)) ** 2) / (1 + z * z / trials)
    )
    low = 0.0 if successes == 0 else float(centre - margin)
    high = 1.0 if successes == trials else float(centre + margin)
    return low, high


def tally(scores: Sequence[float | None]) -> dict[str, Any]:
    """Count wins (positive scores), draws and losses, with rates and 95% Wilson intervals.

    A score of None is an undecided game: one that was truncated while neither player was ahead.
    """
    decided = [score for score in scores if score is not None]
    games = len(scores)
    counts = {
        "wins": sum(score > 0 for score in decided),
        "draws": sum(score == 0 for score in decided),
        "losses": sum(score < 0 for score in decided),
        "undecided": games - len(decided),
    }
    report: dict[str, Any] = {"games": games, **counts}
    for name, count in zip(("win", "draw", "loss", "undecided"), counts.values(), strict=True):
        report[f"{name}_rate"] = count / games if games else None
        report[f"{name}_rate_interval"] = list(wilson_interval(count, games))
    return report


def result_of(score: float, is_truncated: bool) -> float | None:
    """Return a game's entry for `tally`."""
    return None if is_truncated and score == 0 else score
