"""Maximum-likelihood Elo ratings with confidence intervals, fitted to all games at once.

In the Bradley-Terry model, a player who is `d` points stronger has an expected score of
`1 / (1 + 10 ** (-d / 400))`, where a draw counts as half a win. As a prior, every pair that has
played gets one extra draw. This keeps the rating finite for a player who won or lost every game,
and is quickly outweighed by real games.

The intervals come from the inverse Fisher information. It treats a draw like a coin toss, so they
are conservative when draws are common. `N` is the number of players.
"""

from collections.abc import Sequence
from statistics import NormalDist

import numpy as np
import numpy.typing as npt

POINTS_PER_E = 400.0 / np.log(10.0)
"""Elo difference that multiplies the odds by e."""
_TOLERANCE = 1e-9
"""Convergence threshold on the Newton step.

The gradient is not used, because with one-sided results it is small even far from the optimum.
"""
_ROUNDING = 1e-12
"""Relative rounding error allowed in the log-likelihood."""
_MAX_ROUNDS = 200

RealArray = npt.NDArray[np.float64]


def fit(names: Sequence[str], points: RealArray, *, anchor: str) -> tuple[RealArray, RealArray]:
    """Return the ratings `[N]` and their 95% confidence intervals `[N, 2]` relative to `anchor`.

    Example:
        >>> fit(["new", "old"], np.array([[0.0, 75.0], [25.0, 0.0]]), anchor="old")[0].round(1)
        array([188.6,   0. ])

    Args:
        names: Names of the `N` players.
        points: `[N, N]` points that the row player scored against the column player: 1 per win and
            1/2 per draw.
        anchor: The player whose rating is fixed at 0.

    Raises:
        ValueError: If the games do not connect all players.
    """
    root = list(names).index(anchor)
    games = points + points.T
    if far := [names[i] for i in np.flatnonzero(~_reached(games > 0.0, root)).tolist()]:
        raise ValueError(
            f"no games link {', '.join(far)} to the anchor {anchor}, so they cannot be rated on "
            "one scale"
        )
    table = points + np.where(games > 0.0, 0.5, 0.0)
    free = np.arange(len(names)) != root
    strength = np.zeros(len(names))
    gradient, information = _derivatives(table, strength)
    for _ in range(_MAX_ROUNDS):
        step = np.zeros(len(names))
        step[free] = np.linalg.solve(information[np.ix_(free, free)], gradient[free])
        strength = _line_search(table, strength, step)
        gradient, information = _derivatives(table, strength)
        if np.abs(step).max(initial=0.0) < _TOLERANCE:
            break
    variance = np.zeros(len(names))
    variance[free] = np.diag(np.linalg.inv(information[np.ix_(free, free)]))
    elo = POINTS_PER_E * strength
    margin = NormalDist().inv_cdf(0.975) * np.sqrt(POINTS_PER_E**2 * variance)
    return elo, np.stack([elo - margin, elo + margin], axis=1)


def log_likelihood(table: RealArray, strength: RealArray) -> float:
    """Return the log-likelihood of points `[N, N]` given strengths `[N]` (Elo / `POINTS_PER_E`)."""
    return -float((table * np.logaddexp(0.0, strength[None, :] - strength[:, None])).sum())


def _derivatives(table: RealArray, strength: RealArray) -> tuple[RealArray, RealArray]:
    """Return the gradient `[N]` of the log-likelihood and the Fisher information `[N, N]`."""
    share = 1.0 / (1.0 + np.exp(strength[None, :] - strength[:, None]))
    games = table + table.T
    weight = games * share * share.T
    return (table - games * share).sum(axis=1), np.diag(weight.sum(axis=1)) - weight


def _line_search(table: RealArray, strength: RealArray, step: RealArray) -> RealArray:
    """Take a Newton step with backtracking, since a full step overshoots far from the optimum."""
    here = log_likelihood(table, strength)
    here -= _ROUNDING * abs(here)
    step = step / max(1.0, float(np.abs(step).max()) / 4.0)
    for _ in range(60):
        if log_likelihood(table, strength + step) >= here:
            return strength + step
        step = step / 2
    return strength


def _reached(links: npt.NDArray[np.bool_], root: int) -> npt.NDArray[np.bool_]:
    """Return a mask `[N]` of the players reachable from `root` along `links` `[N, N]`."""
    reached = np.arange(len(links)) == root
    while True:
        more = reached | links[reached].any(axis=0)
        if (more == reached).all():
            return reached
        reached = more
