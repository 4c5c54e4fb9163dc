"""Aggregate metrics checked against SciPy, and reference scores checked against the papers."""

from functools import partial

import numpy as np
import pytest
from scipy import stats

from muzero.evaluation.aggregate import (
    STATISTICS,
    interval_over_games,
    profile,
    stratified_interval,
)
from muzero.evaluation.atari_scores import _data, human_normalised, published_agents

RNG = np.random.default_rng(0)
SCORES = [RNG.normal(centre, 1.0, 5) for centre in (0.2, 1.0, 3.0, 0.7, 1.4, 0.1, 8.0)]


def test_aggregates_match_their_definitions():
    flat, per_game = np.concatenate(SCORES), np.array([game.mean() for game in SCORES])
    expected = {
        "mean": flat.mean(),
        "median": np.median(per_game),
        "iqm": stats.trim_mean(flat, 0.25),
        "optimality_gap": 1 - np.minimum(flat, 1).mean(),
    }
    for name, value in expected.items():
        assert STATISTICS[name](SCORES) == pytest.approx(value), name


@pytest.mark.parametrize("name", STATISTICS)
def test_games_have_equal_weight_whatever_their_number_of_runs(name):
    uneven = [game[:count] for game, count in zip(SCORES, (1, 1, 3, 2, 3, 1, 3), strict=True)]
    repeated = [np.repeat(game, 6 // len(game)) for game in uneven]
    assert STATISTICS[name](uneven) == pytest.approx(STATISTICS[name](repeated))


@pytest.mark.parametrize("name", STATISTICS)
def test_intervals_equal_those_of_scipys_bootstrap(name):
    """SciPy also resamples within each of several samples."""

    def statistic(*games, axis):
        return STATISTICS[name]([np.moveaxis(game, axis, -1) for game in games])

    expected = stats.bootstrap(
        SCORES, statistic, method="percentile", n_resamples=20_000, rng=np.random.default_rng(1)
    ).confidence_interval
    found = stratified_interval(
        SCORES, STATISTICS[name], np.random.default_rng(2), num_resamples=20_000
    )
    width = expected.high - expected.low
    assert width > 0.01
    np.testing.assert_allclose(found, expected, atol=0.05 * width)


def test_interval_has_zero_width_with_one_run_per_game():
    alone = [game[:1] for game in SCORES]
    low, high = stratified_interval(alone, STATISTICS["iqm"], RNG, num_resamples=100)
    assert low == high == STATISTICS["iqm"](alone)


@pytest.mark.parametrize("name", ["mean", "iqm"])
def test_interval_over_games_equals_that_of_scipys_bootstrap(name):
    games = [np.array([each - 1.0, each + 1.0]) for each in np.linspace(0.0, 3.0, 12) ** 2]
    means = np.array([game.mean() for game in games])
    trimmed = partial(stats.trim_mean, proportiontocut=0.25 * (name == "iqm"))
    expected = stats.bootstrap(
        [means], trimmed, method="percentile", n_resamples=5_000, rng=np.random.default_rng(1)
    ).confidence_interval
    found = interval_over_games(games, STATISTICS[name], RNG, num_resamples=5_000)
    np.testing.assert_allclose(found, expected, atol=0.05 * (expected.high - expected.low))


def test_profile_is_fraction_of_runs_above_threshold():
    games = [np.array([0.0, 1.0, 2.0, 3.0]), np.array([5.0, 0.5])]
    shares = profile(games, np.array([-1.0, 0.5, 2.5, 9.0]))
    np.testing.assert_allclose(shares, [1.0, (0.75 + 0.5) / 2, (0.25 + 0.5) / 2, 0.0])


def test_efficientzero_scores_reproduce_published_aggregates():
    agents = {agent.name: agent for agent in published_agents() if agent.scores is not None}
    assert all(len(agent.scores) == 26 for agent in agents.values())
    scores = [human_normalised(*pair) for pair in agents["EfficientZero"].scores.items()]
    assert np.mean(scores) == pytest.approx(1.943, abs=6e-4)
    assert np.median(scores) == pytest.approx(1.090, abs=6e-4)


def test_reference_scores():
    assert len(_data()["reference"]["games"]) == 57
    assert human_normalised("pong", -20.7) == 0.0 and human_normalised("pong", 14.6) == 1.0
    assert all(agent.source for agent in published_agents())
    with pytest.raises(ValueError, match=r"env.game=hangman has no reference scores"):
        human_normalised("hangman", 1.0)


@pytest.mark.atari
def test_reference_game_names_are_valid_rom_ids():
    from ale_py import roms

    assert set(_data()["reference"]["games"]) <= set(roms.get_all_rom_ids())
