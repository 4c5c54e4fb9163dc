import numpy as np
import pytest
from scipy import stats

from muzero.evaluation.statistics import tally, wilson_interval


@pytest.mark.parametrize(
    ("successes", "trials"), [(0, 10), (10, 10), (3, 7), (57, 100), (1, 1), (499, 1000)]
)
def test_wilson_interval_equals_scipy(successes, trials):
    expected = stats.binomtest(successes, trials).proportion_ci(0.95, method="wilson")
    interval = wilson_interval(successes, trials)
    np.testing.assert_allclose(interval, (expected.low, expected.high), atol=1e-12)


def test_wilson_interval_without_trials_is_zero_to_one():
    assert wilson_interval(0, 0) == (0.0, 1.0)


@pytest.mark.parametrize(("successes", "trials"), [(-1, 3), (4, 3)])
def test_wilson_interval_rejects_impossible_counts(successes, trials):
    with pytest.raises(ValueError, match="successes"):
        wilson_interval(successes, trials)


def test_tally_counts_signs():
    report = tally([1.0, -1.0, 0.0, 2.5])
    assert (report["games"], report["wins"], report["draws"], report["losses"]) == (4, 2, 1, 1)
    assert report["win_rate"] == 0.5
    assert report["win_rate_interval"] == list(wilson_interval(2, 4))
    assert report["draw_rate"] == report["loss_rate"] == 0.25
    assert report["draw_rate_interval"] == report["loss_rate_interval"]
    assert report["draw_rate_interval"] == pytest.approx([0.0456, 0.6994], abs=1e-4)


def test_tally_of_no_games_has_no_rate():
    report = tally([])
    assert report["win_rate"] is report["draw_rate"] is report["loss_rate"] is None
    assert report["loss_rate_interval"] == [0.0, 1.0]
