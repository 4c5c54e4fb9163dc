"""Compares runs on one page. Runs that differ only in their seed form one curve with a band."""

from collections.abc import Sequence
from html import escape
from pathlib import Path
from typing import NamedTuple

import numpy as np

from muzero.config.store import load_config
from muzero.report import sections
from muzero.report.charts import Line, Numbers, chart
from muzero.report.curves import LEARNER_STEP, POINTS, SECONDS, SHARES, X_LABELS, curves
from muzero.report.document import document, learning_curves
from muzero.report.history import History
from muzero.report.settings import flat_settings

MOST_POINTS = 200
_PER_RUN_SETTINGS = ("seed", "env.name")
_IGNORED_PREFIXES = ("logger.", "runtime.checkpoint", "runtime.log_interval")


class ComparedRun(NamedTuple):
    """One run in a comparison."""

    folder: Path
    settings: dict[str, str]
    """All settings that can affect learning, except the seed."""
    history: History


def compare(folders: Sequence[Path]) -> str:
    """Return the HTML page that compares the runs in `folders`."""
    runs = [_read(folder) for folder in folders]
    groups = _groups(runs)
    by_axis = {x: _charts(groups, x) for x in (LEARNER_STEP, SECONDS)}
    rows = [
        [name, str(run.folder), f"{run.history.newest.get('learner_step') or 0:,.0f}"]
        for name, members in groups.items()
        for run in members
    ]
    notes = "Curves with several seeds show the mean, with a band from the minimum to the maximum."
    body = [
        learning_curves(by_axis),
        f"<p class=faint>{escape(notes)}</p>" if len(groups) < len(runs) else "",
        sections.section("Runs", sections.table(["curve", "run", "learner steps"], rows)),
    ]
    return document(f"{len(runs)} runs", "".join(body))


def _read(folder: Path) -> ComparedRun:
    settings = {
        name: value
        for name, value in flat_settings(load_config(folder)).items()
        if name not in _PER_RUN_SETTINGS and not name.startswith(_IGNORED_PREFIXES)
    }
    return ComparedRun(folder, settings, History.of(folder))


def _groups(runs: Sequence[ComparedRun]) -> dict[str, list[ComparedRun]]:
    """Group runs with equal settings, and name each group by the settings that distinguish it."""
    names = {name for run in runs for name in run.settings}
    differing = sorted(name for name in names if len({run.settings.get(name) for run in runs}) > 1)
    # With different environments most settings differ, so name only the environment.
    if any(name.startswith("env.") for name in differing):
        differing = [name for name in differing if name in ("env.game", "env.id", "env.kind")]
    groups: dict[tuple[tuple[str, str], ...], list[ComparedRun]] = {}
    for run in runs:
        groups.setdefault(tuple(sorted(run.settings.items())), []).append(run)
    named: dict[str, list[ComparedRun]] = {}
    for members in groups.values():
        own = members[0].settings
        name = ", ".join(
            f"{name.rpartition('.')[2]}={own[name]}" for name in differing if name in own
        )
        name = name or members[0].folder.parent.name
        named[name if name not in named else f"{name} ({len(named) + 1})"] = members
    return named


def _charts(groups: dict[str, list[ComparedRun]], x: str) -> list[str]:
    """Return one chart per curve, with one line per group."""
    found: dict[tuple[str, str], dict[str, list[Line]]] = {}
    for name, members in groups.items():
        for run in members:
            for curve in curves(run.history.table(), x):
                if len(curve.line.x):
                    lines = found.setdefault((curve.chart, curve.line.name), {})
                    lines.setdefault(name, []).append(curve.line)
    titles = [title for title, _ in found]
    drawn = [
        chart(
            f"{title}: {line}" if titles.count(title) > 1 or title == POINTS else title,
            [merged(name, lines) for name, lines in by_group.items()],
            X_LABELS[x],
            (0.0, 1.0) if title in SHARES else None,
        )
        for (title, line), by_group in found.items()
    ]
    return [svg for svg in drawn if svg is not None]


def merged(name: str, lines: Sequence[Line]) -> Line:
    """Return the mean of several lines over their common x range, with a min-max band.

    A single line is returned without a band.
    """
    if len(lines) == 1:
        return Line(name=name, x=lines[0].x, y=lines[0].y)
    begin, end = max(line.x[0] for line in lines), min(line.x[-1] for line in lines)
    grid: Numbers = np.unique(np.concatenate([line.x for line in lines]))
    grid = grid[(grid >= begin) & (grid <= end)]
    if len(grid) > MOST_POINTS:
        grid = np.linspace(begin, end, MOST_POINTS)
    values = np.array([np.interp(grid, line.x, line.y) for line in lines])
    return Line(
        name=f"{name} ({len(lines)} seeds)",
        x=grid,
        y=values.mean(axis=0),
        low=values.min(axis=0),
        high=values.max(axis=0),
    )
