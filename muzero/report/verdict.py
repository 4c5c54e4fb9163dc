"""A run's verdict: its score next to baselines, whether it still rose, and what to try next.

Shapes: `n` log records.
"""

import math
import re
from pathlib import Path
from typing import NamedTuple

import numpy as np

from muzero.config.schema import Config
from muzero.envs.interface import RANDOM_SCORE, saved_interface
from muzero.host.literal import command_line
from muzero.metrics.table import MetricsTable
from muzero.report.charts import Numbers

CLEAR = 2.0
"""Standard errors by which two scores must differ."""
NOTABLE = 0.05
"""Fraction of the whole gain that a late rise or fall must exceed."""
FAR_BELOW = 0.5
"""Fraction of self-play's gain that the final agent may lack before the verdict says so."""
LEAST_EXACT = 0.5
MIN_RECORDS = 3
"""Log records that a mean of self-play needs, since its error is estimated from their spread."""
_OPPONENT = re.compile(r"evaluation/(.+)/(win_rate|mean_return)")


class Estimate(NamedTuple):
    """A mean and its standard error."""

    mean: float
    error: float

    def exceeds(self, other: "Estimate", margin: float = 0.0) -> bool:
        """Returns whether it is higher than `other` by more than the noise and than `margin`."""
        return self.mean - other.mean > max(CLEAR * math.hypot(self.error, other.error), margin)

    def __str__(self) -> str:
        return f"{_number(self.mean)} ± {_number(self.error, 2)}"


class Comparison(NamedTuple):
    """The result of new games of the best checkpoint and the final one."""

    text: str
    is_best_better: bool


class _Findings(NamedTuple):
    result: str
    has_learned: bool | None
    """None if there is nothing to compare with."""
    evaluations: list[Estimate]
    """In order; higher is better."""
    late: list[Estimate]
    """The last two stages of the curve that shows the trend, or fewer."""
    gain: float
    problem: str | None = None
    """A finding that replaces the usual advice."""


def random_score(config: Config) -> Estimate | None:
    """Returns the score of random play, if the start of the run measured it."""
    saved = saved_interface(config.env).get(RANDOM_SCORE)
    is_comparable = config.evaluation.games == 0 or _has_training_episodes(config)
    return Estimate(*saved) if saved and is_comparable else None


def verdict(
    config: Config,
    table: MetricsTable,
    comparison: Comparison | None = None,
    run_dir: Path | str = "RUN",
) -> str:
    """Returns the verdict on a run with these metrics. A comparison overrules its evaluations.

    Args:
        run_dir: Names the run in the suggested commands.
    """
    evaluate = command_line("muzero-evaluate", run=run_dir)
    # With seats, self-play scores can mislead: their mean in a zero-sum game is always 0.
    found = _of_exploitability(table) if config.env.seats else _of_scores(config, table)
    found = found or _of_matches(table, _wrong_model(config, table))
    if found is None:
        return f"The run has no scores, since it was not evaluated. Run `{evaluate}`."
    is_final = comparison is None or not comparison.is_best_better
    if is_final and table.measured("evaluation/losing_lines")[1][-1:].tolist() == [0.0]:
        return f"{found.result} No sequence of moves beats it where perfect play would not lose."
    if found.has_learned is False and not found.evaluations:
        return f"{found.result} {_advice_without_evaluation(found)} Measure it with `{evaluate}`."
    if comparison is None:
        return f"{found.result} {_advice(config, found, run_dir)}"
    if comparison.is_best_better:
        final = found.result.replace("The agent", "The final agent", 1)
        return f"{final} {comparison.text}"
    advice = _advice(config, found._replace(evaluations=[]), run_dir)
    return f"{found.result} {comparison.text} {advice}"


def _advice_without_evaluation(found: _Findings) -> str:
    """Explains low scores of self-play, which include random actions and earlier weights."""
    finding = "Judged by those episodes, it has not clearly learned anything."
    if len(found.late) < 2 or found.late[1].exceeds(found.late[0]):
        finding = "The run was too short for those episodes to show what it has learned."
    return f"{finding} The final agent may play far better."


def _advice(config: Config, found: _Findings, run_dir: Path | str) -> str:
    """Returns the trend of a run, and what to try next."""
    margin = NOTABLE * abs(found.gain)
    if found.evaluations and max(found.evaluations).exceeds(found.evaluations[-1], margin):
        evaluate = command_line("muzero-evaluate", run=run_dir, checkpoint="best")
        return (
            "An earlier evaluation was clearly better. Use that agent with checkpoint=best, and "
            f"confirm it with `{evaluate}`."
        )
    if found.problem:
        return found.problem
    if found.has_learned is False:
        return (
            "It has not clearly learned anything. Check the warnings in train.log and run "
            "muzero-check-env. If they show nothing, give it more time, or a reward that random "
            "play sometimes earns."
        )
    if len(found.late) < 2:
        return "There are too few results to tell whether it was still improving."
    if found.late[1].exceeds(found.late[0], margin):
        return f"It was still improving. Train for longer: raise {_limit(config)}."
    level = "It was no longer clearly improving."
    if config.env.seats:  # there is no model to diagnose
        return level
    inspect = command_line("muzero-inspect", run=run_dir, show="model")
    return f"{level} If that is not good enough, `{inspect}` looks for the weakest part."


def _of_scores(config: Config, table: MetricsTable) -> _Findings | None:
    """Judges a single-player run by its last evaluation, or else by its last episodes."""
    means, spreads = (table.measured(f"evaluation/score_{name}")[1] for name in ("mean", "std"))
    count = max(config.evaluation.games - 1, 1)
    evaluations = [Estimate(x, y / math.sqrt(count)) for x, y in zip(means, spreads, strict=False)]
    steps, scores = table.measured("selfplay/score", "env_steps")
    if not evaluations and len(scores) == 0:
        return None
    quarters = _means(steps, scores, [0.5, 0.75, 1.0])
    # At the highest score, self-play goes on rising only because it explores less.
    is_level = len(evaluations) > 1 and evaluations[-2].mean == evaluations[-1].mean
    late = quarters if len(quarters) == 2 and not is_level else evaluations[-2:]
    played = quarters[-1] if len(quarters) == 2 else _estimate(scores[-MIN_RECORDS:])
    final = evaluations[-1] if evaluations else played
    subject = "The agent scores" if evaluations else "With exploration, the last episodes scored"
    result = f"{subject} {final}"
    has_learned: bool | None
    if (baseline := random_score(config)) is not None:
        result, has_learned = f"{result}, and random play {baseline}.", final.exceeds(baseline)
    elif len(scores) >= 2 * MIN_RECORDS and not (evaluations and config.evaluation.env_kwargs):
        baseline = _estimate(scores[:MIN_RECORDS])
        result = f"{result}, and the first episodes of training {baseline}."
        # An agent that was trained before may have nothing left to learn.
        has_learned = None if config.init_from else final.exceeds(baseline)
    else:
        result = f"{result}."
        has_learned = None
    gain = 0.0 if baseline is None else final.mean - baseline.mean

    problem = None
    if (constant := _constant_score(table)) is not None:
        result += f" The best constant action scores {constant}."
        if has_learned is not False and not final.exceeds(constant):
            problem = (
                "The agent is not clearly better than that, so it may have learned only to avoid "
                f"the cost of random actions. Train for longer: raise {_limit(config)}."
            )
    if evaluations and len(scores) >= MIN_RECORDS and _has_training_episodes(config):
        start = float(scores.min()) if baseline is None else baseline.mean
        if played.mean > start and played.exceeds(final, FAR_BELOW * (played.mean - start)):
            result += f" The agent is far below the {played} of its own self-play."
            problem = (
                "Without exploration it may get stuck, often because of hidden state. Add that "
                "state to the observation, or let the agent vary its moves with evaluation.noise=1."
            )
    return _Findings(result, has_learned, evaluations, late, gain, problem)


def _constant_score(table: MetricsTable) -> Estimate | None:
    means = table.measured("evaluation/constant_score")[1]
    errors = table.measured("evaluation/constant_score_error")[1]
    return Estimate(means[-1], errors[-1]) if len(means) and len(errors) else None


def _has_training_episodes(config: Config) -> bool:
    """Returns False if evaluation has other levels or another length, and so other scores."""
    return config.evaluation.max_episode_steps is None and not config.evaluation.env_kwargs


def _of_exploitability(table: MetricsTable) -> _Findings | None:
    """Judges a small game with seats by its exact exploitability, as `checkpoint=best` does."""
    values = table.measured("evaluation/exploitability")[1]
    if len(values) == 0:
        return None
    result = f"The agent's exploitability is {_number(values[-1])}; an equilibrium has 0."
    curve = [Estimate(-value, 0.0) for value in values]
    return _Findings(result, None, curve, curve[-2:], curve[-1].mean - curve[0].mean)


def _wrong_model(config: Config, table: MetricsTable) -> str | None:
    """Returns advice if the model has not learned the moves of a game without chance."""
    exact = table.measured("learner/exact_frames")[1][-MIN_RECORDS:]
    searches_it = config.search.dynamics == "learned" and config.search.max_depth != 1
    if not searches_it or len(exact) < MIN_RECORDS or exact.mean() >= LEAST_EXACT:
        return None
    return (
        f"Its model predicts only {exact.mean():.0%} of the next positions exactly, which limits "
        "the search. Set search.dynamics=rules, or train for longer. If the game has a board that "
        "the start summary did not name, give it as an array with two axes."
    )


def _of_matches(table: MetricsTable, problem: str | None) -> _Findings | None:
    """Judges a game of several players by its results against the opponents."""
    curves = {
        found[1]: curve
        for name in table
        if (found := _OPPONENT.fullmatch(name)) and (curve := _results(table, *found.groups()))
    }
    # Random players in all seats have the agent's score if it has learned nothing.
    only_random = curves.pop("random_only", [None])[-1]
    has_seats = any(name.endswith("/mean_return") for name in table)
    if not curves:
        return None
    baseline = only_random if has_seats else Estimate(0.5, 0.0)
    unit = "mean return" if has_seats else "a win is 1, and a draw 0.5"
    results = ", ".join(f"{curve[-1]} against {name}" for name, curve in curves.items())
    result = f"The agent scores {results} ({unit})."
    if only_random is not None:
        result += f" Random players have {only_random}."
    own = [curves[name][-1] for name in ("random", "self") if name in curves]
    has_learned = any(each.exceeds(baseline) for each in own) if own and baseline else None
    if only_random is None:  # then the returns against itself say nothing
        curves = {name: curve for name, curve in curves.items() if name != "self"} or curves
    hardest = min(curves.values(), key=lambda curve: curve[-1].mean)
    if "evaluation/elo" in table:
        ratings, errors = (table.measured(f"evaluation/{x}")[1] for x in ("elo", "elo_error"))
        hardest = list(map(Estimate, ratings, errors))
        result += f" Relative to its initial weights, it is rated {ratings[-1]:+,.0f} Elo."
    gain = hardest[-1].mean - hardest[0].mean
    return _Findings(result, has_learned, hardest, hardest[-2:], gain, problem)


def _results(table: MetricsTable, opponent: str, kind: str) -> list[Estimate]:
    """Returns the mean return or the points per game in each evaluation against an opponent."""

    def column(name: str) -> Numbers:
        return table.measured(f"evaluation/{opponent}/{name}")[1]

    if kind == "mean_return":
        return list(map(Estimate, column(kind), column("standard_error")))
    results = []
    for won, drawn, games in zip(*map(column, (kind, "draw_rate", "distinct_games")), strict=False):
        points = won + drawn / 2
        results.append(Estimate(points, math.sqrt(max(won + drawn / 4 - points**2, 0.0) / games)))
    return results


def _means(steps: Numbers, scores: Numbers, fractions: list[float]) -> list[Estimate]:
    """Returns the mean of `scores` `[n]` between these fractions of the run, where it has one."""
    parts = np.searchsorted(np.multiply(fractions, steps.max(initial=0.0)), steps)
    each = (scores[parts == part] for part in range(1, len(fractions)))
    return [_estimate(part) for part in each if len(part) >= MIN_RECORDS]


def _estimate(scores: Numbers) -> Estimate:
    if len(scores) < 2:
        return Estimate(float(scores.sum()), 0.0)
    return Estimate(float(scores.mean()), float(scores.std(ddof=1)) / math.sqrt(len(scores)))


def _limit(config: Config) -> str:
    """Returns the setting that ended the run."""
    if config.runtime.minutes is not None:
        return "runtime.minutes"
    return "learner.num_steps" if config.replay.max_env_steps is None else "replay.max_env_steps"


def _number(value: float, digits: int = 3) -> str:
    return f"{value:,.0f}" if abs(value) >= 10**digits - 0.5 else f"{value:z.{digits}g}"
