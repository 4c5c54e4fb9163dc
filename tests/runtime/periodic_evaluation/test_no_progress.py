"""A run that makes no progress warns and suggests what to try."""

import pytest

from muzero.config.compose import compose
from muzero.runtime.build.components import Builder
from muzero.runtime.periodic_evaluation.no_progress import ProgressCheck


@pytest.fixture(scope="module")
def cartpole():
    return ProgressCheck(Builder.of(compose(["experiment=cartpole", "learner.num_steps=3000"])))


@pytest.mark.parametrize(
    ("step", "mean", "warns"), [(999, 9.4, False), (1_000, 9.4, True), (1_000, 60.0, False)]
)
def test_score_no_better_than_random_warns(cartpole, step, mean, warns):
    warning = cartpole.warning(step, [{"episodes": 20, "mean": mean}])
    assert (warning is not None) is warns
    if warning is not None:
        assert "scores 9.4, random moves 2" in warning and "muzero-check-env" in warning


@pytest.mark.parametrize(("wins", "warns"), [(4, True), (5, False)])
def test_losing_to_random_moves_warns(cartpole, wins, warns):
    report = {"games": 8, "wins": wins, "losses": 4}
    assert (cartpole.warning(2_000, [{"opponent": "random", **report}]) is not None) is warns
    assert cartpole.warning(2_000, [{"opponent": "perfect", **report}]) is None


def test_short_run_does_not_warn():
    short = ProgressCheck(Builder.of(compose(["experiment=cartpole", "learner.num_steps=20"])))
    assert short.warning(20, [{"episodes": 20, "mean": 9.4}]) is None
