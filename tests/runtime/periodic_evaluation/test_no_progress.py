"""A run that makes no progress warns and suggests what to try."""

import pytest

from muzero.config.compose import compose
from muzero.learner.pace import Pace
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.no_progress import ProgressCheck
from tests.runtime.runs import make_run


@pytest.fixture(scope="module")
def cartpole():
    return ProgressCheck(Builder.of(compose(["experiment=cartpole", "learner.num_steps=3000"])))


@pytest.mark.parametrize(
    ("step", "mean", "warns"), [(999, 9.4, False), (1_000, 9.4, True), (1_000, 60.0, False)]
)
def test_score_no_better_than_random_warns(cartpole, step, mean, warns):
    warning = cartpole.warning(step, [{"episodes": 20, "mean": mean}], step / 3_000)
    assert (warning is not None) is warns
    if warning is not None:
        assert "scores 9.4, random moves 2" in warning and "muzero-check-env" in warning


@pytest.mark.parametrize(("wins", "warns"), [(4, True), (5, False)])
def test_losing_to_random_moves_warns(cartpole, wins, warns):
    report = {"games": 8, "wins": wins, "losses": 4}
    assert (cartpole.warning(2_000, [{"opponent": "random", **report}], 1.0) is not None) is warns
    assert cartpole.warning(2_000, [{"opponent": "perfect", **report}], 1.0) is None


@pytest.mark.parametrize(
    ("mean", "std", "truncated", "warns"),
    [(-200.0, 0.0, 5, True), (-13.0, 0.0, 0, False), (-150.0, 40.0, 5, False)],
)
def test_agent_that_only_avoids_the_cliff_warns(mean, std, truncated, warns):
    cliff = "env=gym env.id=CliffWalking-v1 env.max_episode_steps=200 evaluation.games=5"
    scales = "env.action_repeat=1 env.reward_scale=1 search.min_value_range=0.01"
    check = ProgressCheck(Builder.of(compose([*cliff.split(), *scales.split()])))
    report = {"episodes": 5, "mean": mean, "std": std, "truncated": truncated}
    assert ("cause is exploration" in (check.warning(5_000, [report], 1.0) or "")) is warns


def test_short_run_does_not_warn():
    short = ProgressCheck(Builder.of(compose(["experiment=cartpole", "learner.num_steps=20"])))
    assert short.warning(20, [{"episodes": 20, "mean": 9.4}], 1.0) is None


@pytest.mark.parametrize(
    ("budget", "step", "expected"),
    [([], 30, 0.75), (["runtime.minutes=10"], 1, 0.5), (["runtime.minutes=10"], 9_000, 0.5)],
)
def test_time_limit_decides_how_far_a_run_has_come(tmp_path, monkeypatch, budget, step, expected):
    used = []
    monkeypatch.setattr(ProgressCheck, "warning", lambda *arguments: used.append(arguments[-1]))
    monkeypatch.setattr(Pace, "seconds", 300.0)
    with make_run(tmp_path, "learner.num_steps=40", *budget) as run:
        run.evaluations.begin(step, run.acting_weights())
        run.evaluations.take()
    assert used == [expected]
