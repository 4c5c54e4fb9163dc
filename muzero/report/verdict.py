"""A run's verdict: its score next to baselines, whether it still rose, and what to try next."""

from pathlib import Path
from typing import NamedTuple

from muzero.config.schema import Config
from muzero.host.literal import command_line
from muzero.metrics.table import MetricsTable
from muzero.report.dynamics import model_verdict
from muzero.report.findings import (
    MORE_EVALUATIONS,
    Findings,
    Measure,
    budget_setting,
    findings,
    format_number,
)
from muzero.report.search_comparison import SearchComparison
from muzero.report.strength import Strength

_TRENDS = {
    "improving": "It was still improving",
    "level": "It was level",
    "falling": "It was getting worse",
    "unknown": "There is too little evidence to tell whether it was still improving",
}


class Comparison(NamedTuple):
    """The result of new games of the best checkpoint and the final one."""

    text: str
    is_best_better: bool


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
    model = model_verdict(config, table, Path(run_dir))
    strength = str(Strength.of(Path(run_dir)) or "")
    search = str(SearchComparison.of(Path(run_dir)) or "")
    scores = _on_scores(config, table, comparison, run_dir)
    return " ".join(filter(None, (scores, search, strength, model)))


def _on_scores(
    config: Config, table: MetricsTable, comparison: Comparison | None, run_dir: Path | str
) -> str:
    evaluate = command_line("muzero-evaluate", run=run_dir)
    if (found := findings(config, table)) is None:
        return f"The run has no scores, since it was not evaluated. Run `{evaluate}`."
    if (step := _earlier_evaluation(table)) is not None:
        result = f"The newest results are those of step {step:,.0f}. {found.result}"
        found = found._replace(result=result)
    is_final = comparison is None or not comparison.is_best_better
    if is_final and table.measured("evaluation/losing_lines")[1][-1:].tolist() == [0.0]:
        return f"{found.result} No sequence of moves beats it where perfect play would not lose."
    if found.has_learned is False and not found.is_evaluated:
        return f"{found.result} {_advice_without_evaluation(found)} Measure it with `{evaluate}`."

    sentences = [found.result]
    if found.worse_than:
        sentences.append(f"It is worse than {' and than '.join(found.worse_than)}.")
    sentences.append(_trend(found.measure))
    if comparison is None:
        sentences.append(_advice(config, found, run_dir))
    elif comparison.is_best_better:
        sentences[0] = found.result.replace("The agent", "The final agent", 1)
        sentences.append(comparison.text)
    else:
        sentences += [comparison.text, _advice(config, found._replace(has_peaked=False), run_dir)]
    return " ".join(filter(None, sentences))


def _earlier_evaluation(table: MetricsTable) -> float | None:
    """Returns the step of the newest results if the run went on, or its last evaluation failed."""
    names = (name for name in table if name.startswith("evaluation/"))
    steps = [table.measured(name)[0][-1:] for name in names if name != "evaluation/learner_step"]
    newest = max((float(step) for each in steps for step in each), default=None)
    return newest if newest is not None and newest < table["learner_step"][-1] else None


def _trend(measure: Measure) -> str:
    """Returns the trend in the last half of the run, with its interval."""
    trend = measure.trend
    if trend is None:
        return f"{_TRENDS['unknown']}: the last half of the run has too few results."
    change, low, high = (
        ("+" if value > 0 else "") + format_number(value)
        for value in (measure.sign * trend.change + x * trend.margin for x in (0, -1, 1))
    )
    interval = f" (95 % interval: {low} to {high})" if trend.margin else ""
    return (
        f"{_TRENDS[measure.kind]}: from step {trend.start:,.0f} to {trend.end:,.0f}, its "
        f"{measure.name} changed by {change}{interval}."
    )


def _advice_without_evaluation(found: Findings) -> str:
    """Explains low scores of self-play, which include random actions and earlier weights."""
    finding = "Judged by those episodes, it has not clearly learned anything."
    if found.worse_than:
        finding = f"Those episodes were worse than {' and than '.join(found.worse_than)}."
    elif found.measure.trend is None or found.measure.kind == "improving":
        finding = "The run was too short for those episodes to show what it has learned."
    return f"{finding} The final agent may play far better."


def _advice(config: Config, found: Findings, run_dir: Path | str) -> str:
    """Returns what to try next, if anything."""
    if found.has_peaked:
        evaluate = command_line("muzero-evaluate", run=run_dir, checkpoint="best")
        return (
            "An earlier evaluation was clearly better. Use that agent with checkpoint=best, and "
            f"confirm it with `{evaluate}`."
        )
    if found.problem:
        return found.problem
    kind = found.measure.kind
    if kind == "improving":
        return f"Train for longer: raise {budget_setting(config)}."
    if found.has_learned is False:
        finding = "" if found.worse_than else "It has not clearly learned anything. "
        return (
            f"{finding}Run muzero-check-env. If it finds no problem, raise "
            f"{budget_setting(config)}, or add a reward that random play sometimes earns."
        )
    if kind == "falling" or found.worse_than:
        return f"Try a lower learner.learning_rate than {config.learner.learning_rate:g}."
    if kind == "unknown":
        remedy = found.measure.remedy if found.measure.trend else MORE_EVALUATIONS
        return f"A longer run may still help. To tell, {remedy}."
    if config.env.seats:  # there is no model to diagnose
        return ""
    inspect = command_line("muzero-inspect", run=run_dir, show="model")
    return f"If that is not good enough, `{inspect}` looks for the weakest part."
