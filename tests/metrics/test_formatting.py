"""Small scores are not printed as zero."""

import pytest

from muzero.cli.evaluate.command import describe
from muzero.metrics.formatting import format_score


@pytest.mark.parametrize(
    ("value", "text"),
    [(0, "0.00"), (21.456, "21.46"), (0.5, "0.50"), (0.0149, "0.0149"), (-8e-9, "-8e-09")],
)
def test_format_score_keeps_significant_digits(value, text):
    assert format_score(value) == text


def test_evaluation_prints_small_scores():
    report = {"episodes": 5, "mean": 0.0008, "std": 0.00012, "min": 0.0, "iqm": -0.0007}
    assert describe(report) == "5 episodes: mean 0.0008, std 0.00012, min 0.00, IQM -0.0007"
