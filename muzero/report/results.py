"""Evaluation results as tables, shared by the run report and the agent card."""

import re
from collections.abc import Iterable
from typing import NamedTuple

from muzero.metrics.file import Row

_OPPONENT = re.compile(r"evaluation/(.+)/win_rate")
_RETURN = re.compile(r"evaluation/(.+)/mean_return")
_EXACT = {"evaluation/exploitability": "exploitability", "evaluation/nash_conv": "NashConv"}
_KINDS = {"win": "won", "draw": "drawn", "loss": "lost"}
_SCORES = {
    "mean": "mean score",
    "std": "standard deviation",
    "min": "minimum",
    "iqm": "interquartile mean",
}


class Table(NamedTuple):
    """Table of text cells with a header."""

    header: list[str]
    rows: list[list[str]]


def result_tables(row: Row) -> list[Table]:
    """Return the result tables for one log record.

    One table has the win, draw and loss rates against each opponent, with 95% confidence intervals.
    The other has the episode score statistics. Games with seats have NashConv and mean returns.
    """
    tables = []
    opponents = [found[1] for name in row if (found := _OPPONENT.fullmatch(name))]
    if opponents:
        kinds = dict(_KINDS)
        if any(row.get(f"evaluation/{opponent}/undecided_rate") for opponent in opponents):
            kinds["undecided"] = "truncated without a result"
        header = ["against", *kinds.values(), "distinct games"]
        tables.append(Table(header, [_against(opponent, kinds, row) for opponent in opponents]))
    scores = {
        title: f"{row[name] or 0.0:.4g}"
        for statistic, title in _SCORES.items()
        if (name := f"evaluation/score_{statistic}") in row
    }
    if (solved := row.get("evaluation/success_rate")) is not None:
        scores["solved"] = f"{solved:.1%}"
    if scores:
        tables.append(Table([*scores], [[*scores.values()]]))
    if exact := {title: f"{row[name] or 0.0:.4f}" for name, title in _EXACT.items() if name in row}:
        tables.append(Table([*exact], [[*exact.values()]]))
    if others := [found[1] for name in row if (found := _RETURN.fullmatch(name))]:
        columns = ("mean_return", "standard_error")
        cells = [
            [other, *(f"{row[f'evaluation/{other}/{name}'] or 0.0:.4g}" for name in columns)]
            for other in others
        ]
        tables.append(Table(["against", "mean return", "standard error"], cells))
    return tables


def _against(opponent: str, kinds: Iterable[str], row: Row) -> list[str]:
    """Return the table row for one opponent."""
    # Deferred because it imports torch, which reports without games do not need.
    from muzero.evaluation.statistics import wilson_interval

    games = round(row.get(f"evaluation/{opponent}/distinct_games") or 0)
    cells = []
    for kind in kinds:
        rate = row.get(f"evaluation/{opponent}/{kind}_rate") or 0.0
        low, high = wilson_interval(round(rate * games), games)
        cells.append(f"{rate:.1%} [{low:.1%}, {high:.1%}]")
    return [opponent, *cells, f"{games:,}"]
