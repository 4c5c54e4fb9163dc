"""Elo ratings checked against closed forms, a general optimiser and simulated tournaments."""

import numpy as np
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from scipy.optimize import minimize

from muzero.evaluation.elo import POINTS_PER_E, fit, log_likelihood


@example(wins=0, losses=192, draws=0)  # the gradient vanishes well before the optimum
@example(wins=0, losses=100_000, draws=0)
@example(wins=100_000, losses=99_999, draws=50_000)
@settings(max_examples=60)
@given(st.integers(0, 200), st.integers(0, 200), st.integers(0, 50))
def test_two_players_have_a_closed_form(wins, losses, draws):
    if wins + losses + draws == 0:
        return
    won, lost = wins + draws / 2, losses + draws / 2
    elo, intervals = fit(["a", "b"], np.array([[0, won], [lost, 0]]), anchor="b")
    odds = (won + 0.5) / (lost + 0.5)
    assert elo == pytest.approx([400.0 * np.log10(odds), 0.0], abs=1e-6)
    share = odds / (1.0 + odds)
    variance = 1.0 / ((won + lost + 1.0) * share * (1.0 - share))  # of a binomial's log-odds
    margin = 1.959964 * POINTS_PER_E * np.sqrt(variance)
    assert intervals[0] == pytest.approx([elo[0] - margin, elo[0] + margin], rel=1e-5, abs=1e-3)
    assert intervals[1].tolist() == [0.0, 0.0]


def random_table(rng, num_players, density=0.6):
    """Return the points table of a random connected tournament."""
    table = np.zeros((num_players, num_players))
    for i in range(num_players):
        for j in range(i):
            if j == i - 1 or rng.random() < density:
                games = int(rng.integers(2, 60))
                table[i, j] = rng.integers(0, 2 * games + 1) / 2
                table[j, i] = games - table[i, j]
    return table


@pytest.mark.parametrize("seed", range(6))
def test_ratings_match_bfgs_and_intervals_match_hessian(seed):
    table = random_table(np.random.default_rng(seed), 6)
    elo, intervals = fit(list("abcdef"), table, anchor="c")
    with_prior = table + 0.5 * ((table + table.T) > 0)

    def loss(free):
        return -log_likelihood(with_prior, np.insert(free, 2, 0.0))

    found = minimize(loss, np.zeros(5), method="BFGS", options={"gtol": 1e-9, "maxiter": 2_000})
    np.testing.assert_allclose(np.delete(elo, 2), POINTS_PER_E * found.x, rtol=1e-3, atol=0.05)
    steps = 1e-4 * np.eye(5)
    top = np.delete(elo, 2) / POINTS_PER_E
    hessian = [
        [
            loss(top + i + j) - loss(top + i - j) - loss(top - i + j) + loss(top - i - j)
            for j in steps
        ]
        for i in steps
    ]
    variance = np.diag(np.linalg.inv(np.array(hessian) / (4 * 1e-4**2)))
    widths = np.delete(intervals[:, 1] - intervals[:, 0], 2)
    np.testing.assert_allclose(widths, 2 * 1.96 * POINTS_PER_E * np.sqrt(variance), rtol=1e-3)


def test_changing_anchor_preserves_rating_differences():
    table = random_table(np.random.default_rng(3), 5)
    (first, _), (second, _) = (fit(list("abcde"), table, anchor=anchor) for anchor in "ae")
    np.testing.assert_allclose(first - first[4], second, atol=1e-5)


def coverage(draw_rate, seed, tournaments=300, games=60):
    """Return the fraction of intervals that contain the true rating in simulated tournaments."""
    rng = np.random.default_rng(seed)
    true = np.array([0.0, 150.0, 260.0, 90.0, -120.0])
    pairs = [(0, 1), (1, 2), (2, 3), (3, 4), (4, 0), (1, 3)]
    held = []
    for _ in range(tournaments):
        table = np.zeros((5, 5))
        for i, j in pairs:
            share = 1.0 / (1.0 + 10.0 ** ((true[j] - true[i]) / 400.0))
            draw = draw_rate * min(share, 1 - share) * 2
            wins, draws, losses = rng.multinomial(
                games, [share - draw / 2, draw, 1 - share - draw / 2]
            )
            table[i, j], table[j, i] = wins + draws / 2, losses + draws / 2
        low, high = fit(list("abcde"), table, anchor="a")[1].T
        held.append((low[1:] <= true[1:]) & (true[1:] <= high[1:]))
    return float(np.mean(held))


def test_intervals_have_95_percent_coverage_and_more_with_draws():
    assert coverage(0.0, seed=1) == pytest.approx(0.95, abs=0.02)
    assert coverage(0.6, seed=2) > 0.97
