"""A run that gets nowhere says so, and what to try first."""

import pytest

from muzero.config.compose import compose
from muzero.runtime.build.components import Builder
from muzero.runtime.periodic_evaluation.no_progress import ProgressCheck


@pytest.fixture(scope="module")
def cartpole():
    return ProgressCheck(Builder.of(compose(["experiment=cartpole", "learner.num_steps=3000"])))


@pytest.mark.parametrize(
    ("step", "mean", "doubts"), [(999, 9.4, False), (1_000, 9.4, True), (1_000, 60.0, False)]
)
def test_episodes_no_better_than_random_ones_raise_a_doubt(cartpole, step, mean, doubts):
    told = cartpole.warning(step, [{"episodes": 20, "mean": mean}])
    assert (told is not None) is doubts
    if told is not None:
        assert "scores 9.4, random moves 2" in told and "muzero-check-env" in told


@pytest.mark.parametrize(("wins", "doubts"), [(4, True), (5, False)])
def test_a_lost_match_against_random_moves_raises_a_doubt(cartpole, wins, doubts):
    report = {"games": 8, "wins": wins, "losses": 4}
    assert (cartpole.warning(2_000, [{"opponent": "random", **report}]) is not None) is doubts
    assert cartpole.warning(2_000, [{"opponent": "perfect", **report}]) is None


def test_a_run_of_a_few_steps_is_not_doubted():
    short = ProgressCheck(Builder.of(compose(["experiment=cartpole", "learner.num_steps=20"])))
    assert short.warning(20, [{"episodes": 20, "mean": 9.4}]) is None
