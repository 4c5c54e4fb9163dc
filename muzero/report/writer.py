"""Keeps a run's `report.html` up to date."""

import time
from collections.abc import Callable, Mapping
from functools import cached_property
from html import escape
from pathlib import Path

from muzero.host.durable import replace_file
from muzero.report import sections
from muzero.report.curves import LEARNER_STEP, SECONDS, curves, draw
from muzero.report.diagnosis import diagnosis_html
from muzero.report.document import document, learning_curves
from muzero.report.games import games_of
from muzero.report.history import History
from muzero.report.league import HEADER, league_of
from muzero.report.settings import Settings, settings_of

REPORT = "report.html"
_MOST_OF_THE_TIME = 0.02
_STEPPER = (
    "<div id=stepper><p id=which class=faint></p><div class=row><select id=games aria-label='Game'></select><button id=back>Back</button>"
    "<button id=on>Next</button><button id=play>Play</button><span id=told aria-live=polite></span></div><div id=shown></div></div>"
)


class ReportWriter:
    """A writer of metrics (see `muzero.metrics.writers`) that makes the report anew with each evaluation.

    A report that takes long, of a run with many short evaluations, waits until it is a small part of the time; the last one is written in
    any case.

    Args:
        run_dir: Whose `metrics.jsonl` has the first row already that is written here.
    """

    def __init__(self, run_dir: Path, clock: Callable[[], float] = time.monotonic) -> None:
        self._run_dir, self._clock = run_dir, clock
        self._history = History()
        self._has_read = self._is_due = False
        self._next = -float("inf")

    def write(self, row: Mapping[str, float], learner_step: int) -> None:
        """Take the newest row."""
        if self._has_read:
            self._history.add({"learner_step": learner_step, **row})
        else:
            self._history = History.of(self._run_dir)
            self._has_read = True
        self._is_due |= any(name.startswith("evaluation/") for name in row)
        if self._is_due and self._clock() >= self._next:
            self._make()

    def close(self) -> None:
        """Write what is new since the last report."""
        if self._has_read:
            self._make()

    @cached_property
    def _settings(self) -> Settings | None:
        return settings_of(self._run_dir)

    def _make(self) -> None:
        start = self._clock()
        page = make_report(self._run_dir, self._history, self._settings)
        replace_file(self._run_dir / REPORT, page.encode("utf-8", "surrogateescape"))
        now = self._clock()
        self._is_due, self._next = False, now + (now - start) / _MOST_OF_THE_TIME


def write_report(run_dir: Path) -> Path:
    """Make the report of a run anew, whether or not it is at work, and return its file."""
    page = make_report(run_dir, History.of(run_dir), settings_of(run_dir))
    replace_file(run_dir / REPORT, page.encode("utf-8", "surrogateescape"))
    return run_dir / REPORT


def make_report(run_dir: Path, history: History, settings: Settings | None) -> str:
    """The page of a run."""
    newest, table = history.newest, history.table()
    games = games_of(run_dir, int(newest.get("evaluation/learner_step") or 0))
    name = Path(run_dir).absolute()
    body = [
        f"<p class=faint>{escape(str(name))}</p>",
        sections.section(
            "So far",
            sections.facts(newest, settings and settings.num_steps) + sections.results(newest),
        ),
        learning_curves({x: draw(curves(table, x), x) for x in (LEARNER_STEP, SECONDS)}),
        sections.section("To step through", _STEPPER) if games else "",
        sections.section("The learned model", diagnosis_html(run_dir)),
        sections.section("League", sections.table(HEADER, league_of(run_dir))),
        sections.section("Where the time went", sections.times(table)),
        sections.section("Settings", sections.settings(settings)),
    ]
    return document(f"{name.parent.name}, {name.name}", "".join(body), games)
