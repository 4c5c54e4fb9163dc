"""A run's verdict compares it with random play, and reports its trend and the next step."""

import logging

import numpy as np
import pytest

import muzero
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.envs.interface import RANDOM_SCORE, with_interface
from muzero.metrics.table import make_table
from muzero.report.curves import curves
from muzero.report.findings import random_score
from muzero.report.verdict import verdict
from tests.runtime.runs import SMOKE

STEPS = np.arange(1, 41)
NOISE = np.random.default_rng(0).normal(0.0, 3.0, len(STEPS))


def judge(scores, evaluations=(), *settings, random=(20.0, 1.0)):
    config = compose(["env=gym", "env.id=CartPole-v1", "evaluation.games=10", *settings])
    if random:
        config.env = with_interface(config.env, **{RANDOM_SCORE: random})
    rows = [{"learner_step": step, "env_steps": 100 * step} for step in STEPS]
    for row, score in zip(rows, scores + NOISE[: len(scores)], strict=False):
        row["selfplay/score"] = score
    for row, mean in zip(rows[9::10], evaluations, strict=False):
        row |= {"evaluation/score_mean": mean, "evaluation/score_std": 9.0}
    return verdict(config, make_table(rows))


def test_flat_run_without_evaluations_has_learned_nothing():
    said = judge(np.full(40, 20.0))
    assert "random play 20 ± 1." in said and "not clearly learned anything" in said


@pytest.mark.parametrize(
    ("setting", "limit"),
    [("runtime.minutes=1", "runtime.minutes"), ("replay.max_env_steps=9000", "max_env_steps")],
)
def test_rising_run_is_told_to_raise_its_own_budget(setting, limit):
    said = judge(20.0 + 5.0 * STEPS, (), setting)
    assert "It was still improving" in said and said.endswith(f"{limit}.")


def test_short_run_without_evaluations_is_not_judged_by_its_first_episodes():
    said = judge(np.array([20.0, 20.0, 300.0]))
    assert "not clearly learned" not in said and said.endswith("`muzero-evaluate run=RUN`.")


def test_level_run_reports_its_last_evaluation():
    said = judge(np.minimum(20.0 * STEPS, 300.0), (250.0, 402.0, 398.0, 400.0))
    assert said.startswith("The agent scores 400 ± 3, and") and "It was level" in said
    assert "muzero-inspect run=RUN show=model" in said


def test_run_at_its_highest_score_is_not_told_to_train_for_longer():
    said = judge(20.0 + 5.0 * STEPS, (250.0, 500.0, 500.0, 500.0))
    assert "It was still improving" not in said and "Train for longer" not in said


@pytest.mark.parametrize("lines", [(7, 0), (0, 7)])
def test_unbeatable_agent_gets_no_advice(lines):
    match = {"win_rate": 0.0, "draw_rate": 1.0, "distinct_games": 50}
    rows = [
        {"learner_step": step, "evaluation/losing_lines": count}
        | {f"evaluation/perfect/{name}": x for name, x in match.items()}
        for step, count in enumerate(lines)
    ]
    said = verdict(compose(["experiment=tictactoe"]), make_table(rows))
    assert (
        ("No sequence of moves beats it" in said) == ("improving" not in said) == (lines[-1] == 0)
    )


@pytest.mark.parametrize("last", [200.0, 10.0])
def test_collapsed_run_is_told_to_use_its_best_checkpoint(last):
    assert "checkpoint=best" in judge(np.full(40, 300.0), (250.0, 400.0, 390.0, last))


def test_first_episodes_replace_unmeasured_random_play():
    said = judge(np.full(40, 50.0), random=None)
    assert "first episodes" in said and "not clearly learned anything" in said


def test_run_without_finished_episodes_says_so():
    assert "has no scores" in judge(np.empty(0))


@pytest.mark.parametrize(
    ("won", "expected"),
    [((0.4, 0.45), "not clearly learned"), ((0.6, 0.9), "It was still improving")],
)
def test_board_game_is_compared_with_half_of_the_points(won, expected):
    rows = [
        {"learner_step": step}
        | {f"evaluation/random/{name}": x for name, x in (("win_rate", rate), ("draw_rate", 0.1))}
        | {"evaluation/random/distinct_games": 100}
        for step, rate in enumerate(won, 1)
    ]
    assert expected in verdict(compose(["experiment=tictactoe"]), make_table(rows))


def judge_seats(evaluations):
    """Returns the verdict on a zero-sum game, whose self-play scores are all 0."""
    rows = [{"learner_step": step, "env_steps": step, "selfplay/score": 0.0} for step in STEPS]
    for row, metrics in zip(rows[9::10], evaluations, strict=False):
        row |= {f"evaluation/{name}": x for name, x in metrics.items()}
    config = compose(["env=open_spiel", "env.game=leduc_poker", "env.seats=true"])
    return verdict(config, make_table(rows))


@pytest.mark.parametrize(
    ("values", "ending"),
    [
        ((0.2,), "evaluate more often (evaluation.interval)."),
        ((1.0, 0.5, 0.2), "Train for longer: raise learner.num_steps."),
        ((1.0, 0.21, 0.2), "level: from step 20 to 30, its exploitability changed by -0.01."),
        ((1.0, 0.1, 0.2), "confirm it with `muzero-evaluate run=RUN checkpoint=best`."),
    ],
)
def test_small_card_game_is_judged_by_its_exploitability(values, ending):
    said = judge_seats([{"exploitability": value} for value in values])
    assert "The agent's exploitability is 0.2;" in said and said.endswith(ending)


def test_large_card_game_is_judged_by_its_matches():
    said = judge_seats([{"random/mean_return": x, "random/standard_error": 0.1} for x in (1, 2)])
    assert "The agent scores 2 ± 0.1 against random" in said and "It was still imp" in said


def test_card_game_without_evaluations_has_no_scores():
    assert "has no scores" in judge_seats([])


def test_random_play_is_a_level_line_across_the_scores():
    table = make_table([{"learner_step": step, "selfplay/score": 1.0} for step in (10, 30)])
    (line,) = [each.line for each in curves(table, random=7.0) if each.line.name == "random play"]
    assert line.x.tolist() == [0, 30] and line.y.tolist() == [7.0, 7.0]


def test_run_without_evaluation_logs_and_reports_its_verdict(tmp_path, caplog):
    settings = "env=gym", "env.id=CartPole-v1", "evaluation.games=0", "replay.min_size=200"
    with caplog.at_level(logging.INFO):
        muzero.train(*SMOKE, *settings, f"run_dir={tmp_path}")
    random = random_score(load_config(tmp_path))
    assert random.mean == pytest.approx(22.0, abs=5.0)  # CartPole's is known
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert f"random play {random}." in caplog.text and f"random play {random}." in page
    assert ">random play</text>" in page


def test_suggested_command_names_the_run():
    config = compose(["env=gym", "env.id=CartPole-v1"])
    said = verdict(config, make_table([{"learner_step": 1}]), run_dir="runs/first try")
    assert said.endswith("Run `muzero-evaluate 'run=runs/first try'`.")


def test_agent_far_below_its_own_self_play_is_reported():
    assert "far below" in judge(np.full(40, 200.0), (60.0,) * 4)
    assert "hidden state" in judge(np.full(40, 200.0), (20.0,) * 4)
    assert "far below" not in judge(np.full(40, 200.0), (170.0,) * 4)
    assert "far below" not in judge(
        np.full(40, 200.0), (60.0,) * 4, "evaluation.max_episode_steps=9"
    )


@pytest.mark.parametrize(("score", "is_beaten"), [(-5.0, True), (994.0, True), (2_000.0, False)])
def test_agent_must_beat_the_best_constant_action(score, is_beaten):
    config = compose(["env=gym", "env.id=CartPole-v1", "evaluation.games=10"])
    config.env = with_interface(config.env, **{RANDOM_SCORE: (-60.0, 1.0)})
    row = {"score_mean": score, "score_std": 9, "constant_score": 994, "constant_score_error": 2}
    row = {"learner_step": 1, "env_steps": 1} | {f"evaluation/{k}": x for k, x in row.items()}
    said = verdict(config, make_table([row]))
    assert "The best constant action scores 994 ± 2." in said
    assert ("not clearly better than the best constant" in said) == is_beaten


def judge_game(ratings, error=39.0, won=0.95, undecided=0.0):
    """Returns the verdict on a game that was rated every 100 steps."""
    match = {"win_rate": won, "draw_rate": 0.0, "undecided_rate": undecided, "distinct_games": 40}
    rows = [
        {"learner_step": 100 * number, "evaluation/elo": elo, "evaluation/elo_error": error}
        | {f"evaluation/random/{name}": x for name, x in match.items()}
        for number, elo in enumerate(ratings, 1)
    ]
    return verdict(compose(["experiment=tictactoe"]), make_table(rows))


@pytest.mark.parametrize(
    ("ratings", "error", "expected"),
    [
        ((-132, 0, 90, 180, 290, 380, 397), 39, "It was still improving: from step 400 to 700"),
        ((300, 400, 405, 410), 10, "It was level: from step 200 to 400"),
        ((300, 400, 405, 410), 60, "too little evidence"),
        ((400,), 10, "too little evidence"),
        ((300, 700, 500, 300), 39, "It was getting worse"),
    ],
)
def test_rated_run_is_judged_by_its_last_half(ratings, error, expected):
    assert expected in judge_game(ratings, error)


def test_trend_has_its_interval():
    said = judge_game((100, 400), error=50)
    assert "Elo rating changed by +300 (95 % interval: +202 to +398)" in said
    assert "rated +400 Elo (95 % interval: +261 to +539)" in said


@pytest.mark.parametrize(
    ("elo", "won", "expected"),
    [
        (-348, 0.95, "It is worse than its initial weights."),
        (0, 0.0, "It is worse than random play."),
        (-348, 0.1, "It is worse than random play and than its initial weights."),
        (-50, 0.45, None),
    ],
)
def test_agent_below_a_baseline_is_told_so(elo, won, expected):
    said = judge_game([elo], won=won)
    assert expected in said if expected else "worse" not in said
    assert "warning" not in said


def test_single_player_below_a_baseline_is_told_so():
    assert "It is worse than random play." in judge(np.full(40, 5.0), (5.0,) * 4)
    falling = 400.0 - 5.0 * STEPS
    assert "worse than its initial weights" in judge(falling, (200.0,), "init_from=earlier")


def test_card_game_below_random_play_is_told_so():
    match = {"random/mean_return": -1.0, "random/standard_error": 0.1}
    assert "worse than random play" in judge_seats([match | {"exploitability": 3.0}])


def test_opponent_that_always_loses_does_not_show_a_level_curve():
    match = {"win_rate": 1.0, "draw_rate": 0.0, "distinct_games": 1000}
    match = {f"evaluation/random/{name}": x for name, x in match.items()}
    rows = [{"learner_step": step} | match for step in STEPS]
    said = verdict(compose(["experiment=tictactoe"]), make_table(rows))
    assert "too little evidence" in said and "evaluation.opponents" in said


def test_truncated_games_are_named():
    said = judge_game([0], won=0.25, undecided=0.75)
    assert "75% of the games against random were truncated without a result" in said
