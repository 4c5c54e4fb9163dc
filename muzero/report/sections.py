"""The text and table sections of the report."""

import re
from collections.abc import Sequence
from datetime import timedelta
from html import escape

import numpy as np

from muzero.metrics.file import Row
from muzero.metrics.table import MetricsTable
from muzero.report.dynamics import Change
from muzero.report.results import result_tables
from muzero.report.settings import Settings

_SHARE = re.compile(r"time/(\w+)_fraction")
_WAIT = re.compile(r"learner/wait_(\w+)_fraction")
_TIMES = {
    "selfplay": "self-play",
    "learner": "learning",
    "sampling": "replay sampling",
    "replay": "storing games",
    "reanalyze": "reanalyze",
    "evaluation": "evaluation",
    "checkpoint": "checkpointing",
    "gatekeeping": "gatekeeping matches",
    "waiting for limiter": "waiting for self-play",
    "waiting for assembly": "waiting for batches",
    "waiting for transfer": "waiting for the device",
}


def section(title: str, content: str) -> str:
    """Returns a section of the page, or an empty string if there is no content."""
    return f"<section><h2>{escape(title)}</h2>{content}</section>" if content else ""


def table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Returns an HTML table with escaped cells, or an empty string if there are no rows."""
    if not rows:
        return ""
    head = "".join(f"<th>{escape(cell)}</th>" for cell in header)
    body = "".join(
        "<tr>" + "".join(f"<td>{escape(cell)}</td>" for cell in row) + "</tr>" for row in rows
    )
    return (
        f'<div class="wide"><table><thead><tr>{head}</tr></thead>'
        f"<tbody>{body}</tbody></table></div>"
    )


def facts(newest: Row, num_steps: int | None, columns: MetricsTable) -> str:
    """Returns one line on the run's progress. Its training time excludes waits for evaluations."""
    step = _value(newest, "learner_step")
    of = "" if num_steps is None else f" of {num_steps:,} ({step / max(num_steps, 1):.0%})"
    num_opening = _value(newest, "selfplay/opening_steps")
    openings = f" plus {num_opening:,.0f} opening moves without a search" if num_opening else ""
    seconds = _value(newest, "time/elapsed_seconds") - _seconds(columns, "time/evaluation_fraction")
    parts = [
        f"{step:,.0f}{of} learner steps",
        f"{_value(newest, 'env_steps'):,.0f} moves{openings}",
        f"{_value(newest, 'selfplay/games'):,.0f} games",
        f"{timedelta(seconds=round(seconds))} of training",
    ]
    return f"<p>{', '.join(parts)}</p>"


def results(newest: Row) -> str:
    """Returns the newest evaluation: one row per opponent, or the episode scores."""
    tables = result_tables(newest)
    shown = "".join(table(*each) for each in tables)
    if not shown:
        return ""
    notes = [f"The agent of learner step {_value(newest, 'evaluation/learner_step'):,.0f}"]
    if "evaluation/simulations_per_move" in newest:
        notes.append(
            f"{_value(newest, 'evaluation/simulations_per_move'):.0f} simulations per move"
        )
    if "evaluation/optimal_move_rate" in newest:
        notes.append(f"{_value(newest, 'evaluation/optimal_move_rate'):.1%} optimal moves")
    if "evaluation/losing_lines" in newest:
        notes.append(f"{_value(newest, 'evaluation/losing_lines'):,.0f} losing lines")
    if "against" in tables[0].header:
        notes.append("95 % intervals in brackets")
    return f"{shown}<p class=faint>{', '.join(notes)}.</p>"


def changes(found: Sequence[Change]) -> str:
    """Returns the changes between the rules and the learned model, with their measurements."""
    items = "".join(f"<li>{escape(str(change))}</li>" for change in found)
    return items and f"<ul>{items}</ul>"


def times(columns: MetricsTable) -> str:
    """Returns the time breakdown of this process or of a fleet's learner, largest first."""
    total = max(np.nanmax(columns.get("time/elapsed_seconds", np.empty(0)), initial=0.0), 1e-9)
    for pattern in (_SHARE, _WAIT):
        shares = {
            found[1]: _seconds(columns, name) / total
            for name in columns
            if (found := pattern.fullmatch(name))
        }
        if shares:
            break
    else:
        return ""
    if pattern is _WAIT:
        shares = {f"waiting for {cause}": share for cause, share in shares.items()}
        shares["learning"] = max(0.0, 1.0 - sum(shares.values()))
    else:
        shares["other"] = max(0.0, 1.0 - sum(shares.values()))
    bars = [
        f"<div class=bar><span>{escape(_TIMES.get(name, name))}</span><i "
        f"style='width:{share * 60:.1f}%'></i><b>{share:.1%}</b></div>"
        for name, share in sorted(shares.items(), key=lambda item: -item[1])
        if share >= 0.0005
    ]
    return "".join(bars)


def _seconds(columns: MetricsTable, fraction: str) -> float:
    """Returns the time that a metric of fractions adds up to; 0 if the run does not have it."""
    if fraction not in columns or "time/elapsed_seconds" not in columns:
        return 0.0
    seconds = np.diff(columns["time/elapsed_seconds"], prepend=0.0)
    return float(np.nansum(columns[fraction] * seconds))


def settings(found: Settings | None) -> str:
    """Returns the command and the settings that differ from the recipe."""
    if found is None:
        return ""
    commands = "\n".join(found.commands)
    shown = f"<pre>{escape(commands)}</pre>" if commands else ""
    if found.differences:
        rows = [list(difference) for difference in found.differences]
        shown += table(["setting", "default", "this run"], rows)
        if found.recipe:
            shown += f"<p class=faint>The defaults are those of {escape(found.recipe)}.</p>"
    return shown and f"<div class=settings>{shown}</div>"


def _value(row: Row, name: str) -> float:
    return row.get(name) or 0.0
