"""Reads the reports of `SeatEvaluator`. For other agents' reports, the result is None."""

from collections.abc import Mapping, Sequence
from typing import Any

SELF, BASELINE = "self", "random_only"
"""Names of the reports in which the agent, or random play, has every seat."""


def objective(metrics: Mapping[str, float]) -> float | None:
    """Returns minus the exploitability, or else the agent's mean return; None without seats.

    NashConv alone does not rank agents: a team that always fails together may be in equilibrium.
    """
    if "evaluation/exploitability" in metrics:
        return -metrics["evaluation/exploitability"]
    if "evaluation/nash_conv" in metrics and f"evaluation/{SELF}/mean_return" not in metrics:
        return -metrics["evaluation/nash_conv"]
    returns = [
        value
        for name, value in metrics.items()
        if name.endswith("/mean_return") and name != f"evaluation/{BASELINE}/mean_return"
    ]
    return sum(returns) / len(returns) if returns else None


def match_title(opponent: str) -> str:
    """Returns the words for a kind of match."""
    titles = {SELF: "the agent in every seat", BASELINE: "random play in every seat"}
    return titles.get(opponent, f"against {opponent}, in each seat in turn")


def describe(report: Mapping[str, Any]) -> str | None:
    """Formats a report of `SeatEvaluator` as one line of text."""
    if "nash_conv" in report:
        line = f"NashConv {report['nash_conv']:.4f}"
        if "exploitability" in report:
            line = f"exploitability {report['exploitability']:.4f}, {line}"
        return f"{line} (exact, over {report['information_states']:,} information states)"
    if "mean_return" not in report:
        return None
    title = match_title(report["opponent"])
    by_seat = ", ".join(f"{value:.4g}" for value in report["return_by_seat"])
    number = report.get("at_step_limit")
    truncated = f"; {number:,} games were truncated at the step limit" if number else ""
    return (
        f"{title}: mean return {report['mean_return']:.4g}, standard error "
        f"{report['standard_error']:.2g}, over {report['deals']:,} deals; by seat {by_seat}"
        f"{truncated}"
    )


def like_random(reports: Sequence[Mapping[str, Any]]) -> str | None:
    """Describes the returns of a game with seats if no match is better than random play."""
    matches = {report["opponent"]: report for report in reports if "mean_return" in report}
    baseline = matches.pop(BASELINE, None)
    # Without any spread the sum is constant, and an equilibrium may only draw against random play.
    if baseline is None or baseline["standard_error"] <= 1e-6 * max(
        map(abs, baseline["return_by_seat"])
    ):
        return None
    best = max(report["mean_return"] for report in matches.values())
    if best > baseline["mean_return"] + baseline["standard_error"]:
        return None
    return f"returns {best:.4g}, random moves {baseline['mean_return']:.4g}"
