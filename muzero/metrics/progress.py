"""The training display: a live panel on a terminal, or plain lines in a pipe."""

import errno
import logging
import time
from collections.abc import Callable, Mapping
from datetime import timedelta
from functools import cache
from typing import Self

from rich.console import Console, Group
from rich.live import Live
from rich.logging import RichHandler
from rich.panel import Panel
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from muzero.config.schema import LoggerConfig
from muzero.host.closed_output import discard_closed_terminal, discard_output
from muzero.host.log_file import DETAIL

MODES = ("auto", "live", "plain", "none")
_FRAMES_PER_SECOND = 4.0
_STALE_SECONDS = 30.0  # the log records of a large game are minutes apart

Values = dict[str, float]
"""The newest known value of each metric."""


class _TrainingConsole(Console):
    def on_broken_pipe(self) -> None:
        """Continues without output. Rich would exit before the run is saved."""
        discard_output()

    def __exit__(self, *error: object) -> None:
        """Writes the buffered text. A closed terminal can reject it before SIGHUP arrives."""
        try:
            super().__exit__(*error)
        except OSError as failure:
            if failure.errno != errno.EIO:
                raise
            discard_closed_terminal()


@cache
def shared_console() -> Console:
    """Returns the process's only console; a second one would garble the live display."""
    return _TrainingConsole()


class _UnwrappedHandler(RichHandler):
    """Leaves long lines to the terminal. Rich's line breaks would end up in copied paths."""

    def emit(self, record: logging.LogRecord) -> None:
        try:
            clock = time.strftime("%H:%M:%S", time.localtime(record.created))
            prefix = Text.assemble((clock, "log.time"), " ", self.get_level_text(record), " ")
            message = self.format(record).replace("\n", "\n" + " " * len(prefix))
            self.console.print(prefix + self.highlighter(message), soft_wrap=True)
        except Exception:
            self.handleError(record)


def rich_handler(level: int | str = 0) -> RichHandler:
    """Creates the log handler that prints above the live display.

    In a Hydra `job_logging` config: `handlers: {console: {():
    muzero.metrics.progress.rich_handler}}`.
    """
    handler = _UnwrappedHandler(level, console=shared_console())
    handler.addFilter(lambda record: DETAIL.keys().isdisjoint(vars(record)))
    return handler


class Progress:
    """Displays a run's progress from named metrics, omitting any that are missing.

    The run ends after `total_steps` learner steps, unless it has a `time_limit` in seconds.
    `update` can be called at any rate: the live panel is redrawn a few times per second, and plain
    mode prints at most one line every `progress_interval_seconds`.
    """

    def __init__(
        self,
        config: LoggerConfig,
        total_steps: int,
        title: str,
        console: Console | None = None,
        clock: Callable[[], float] = time.monotonic,
        time_limit: float | None = None,
    ):
        if config.progress not in MODES:
            raise ValueError(f"logger.progress={config.progress}: use {', '.join(MODES)}")
        if config.progress_interval_seconds < 0:
            raise ValueError(
                f"logger.progress_interval_seconds={config.progress_interval_seconds}: use 0 or "
                "more"
            )
        self._console = console or shared_console()
        automatic = "live" if self._console.is_terminal else "plain"
        self.mode = automatic if config.progress == "auto" else config.progress
        self._interval = (
            1 / _FRAMES_PER_SECOND if self.mode == "live" else config.progress_interval_seconds
        )
        self._total_steps, self._time_limit = total_steps, time_limit
        self.seconds_left: float | None = None
        """The rest of the run's time limit; None without one, or while it is unknown."""
        self._title = title
        self._clock = clock
        self._values: Values = {}
        self._began: tuple[float, float] | None = None
        self._shown_at: float | None = None
        self._entered_at = clock()
        self._has_row = self._unseen = False
        self._printed: Values = {}  # values at the last plain line
        self._live: Live | None = None

    def __enter__(self) -> Self:
        self._entered_at = self._clock()
        if self.mode == "live":
            self._live = Live(console=self._console, auto_refresh=False, get_renderable=self._panel)
            self._live.start()
        elif self.mode == "plain":
            self.message(self._title)
        return self

    def __exit__(self, *_: object) -> None:
        if self._unseen:
            self._show(self._clock())
        if self._live is not None:
            self._live.stop()
            self._live = None

    def update(self, row: Mapping[str, float | None], force: bool = False) -> None:
        """Updates the values (None clears one) and displays them if due or if `force` is set."""
        self._has_row = True
        self._take(row, force=force)

    def tick(self, learner_step: int, env_steps: int) -> None:
        """Displays the step counts while an `update` is overdue, so that no run looks stuck."""
        since = self._entered_at if self._shown_at is None else self._shown_at
        patience = max(self._interval, _STALE_SECONDS) if self._has_row else self._interval
        if self._clock() - since >= patience:
            self._take({"learner_step": learner_step, "env_steps": env_steps}, force=True)

    def _take(self, row: Mapping[str, float | None], *, force: bool) -> None:
        for name, value in row.items():
            if value is None:
                self._values.pop(name, None)
            else:
                self._values[name] = value
        now = self._clock()
        # The speed of learning is unknown while the replay buffer fills.
        if self._step is not None and (self._began is None or self._began[1] == self._step):
            self._began = now, self._step
        self._unseen = True
        if force or self._shown_at is None or now - self._shown_at >= self._interval:
            self._show(now)

    def message(self, text: str) -> None:
        """Prints a line above the display."""
        if self.mode != "none":
            self._console.print(text, markup=False, emoji=False, highlight=False, soft_wrap=True)

    @property
    def _step(self) -> float | None:
        return self._values.get("learner_step")

    def _show(self, now: float) -> None:
        self._shown_at, self._unseen = now, False
        if self._live is not None:
            self._live.refresh()
        elif self.mode == "plain" and self._values != self._printed:
            self.message(self._line())
            self._printed = dict(self._values)

    def _line(self) -> str:
        """Formats the main metrics as one line. Each evaluation is shown only once."""
        values, texts = self._values, dict(_sections(self._values))
        parts = [
            self._steps_text(),
            texts.get("speed") or _number(values, "env_steps", "{:,.0f} env steps"),
            _number(values, "learner/loss", "loss {:.4g}"),
            _number(values, "learner/skipped_steps", "{:,.0f} steps skipped", hide_zero=True),
            _number(values, "selfplay/score", "score {:.4g}"),
        ]
        if texts.get("evaluation") != dict(_sections(self._printed)).get("evaluation"):
            parts.append(f"evaluation: {texts['evaluation']}" if "evaluation" in texts else None)
        return " | ".join(filter(None, parts))

    def _panel(self) -> Panel:
        table = Table.grid(padding=(0, 2))
        table.add_column(style="cyan", no_wrap=True)
        table.add_column()
        for name, text in _sections(self._values):
            table.add_row(name, Text(text))
        bar = Table.grid(expand=True)  # a bare ProgressBar does not end its line
        bar.add_row(ProgressBar(total=1.0, completed=min(self._fraction, 1.0), width=None))
        content = Group(Text(self._steps_text()), bar, table)
        return Panel(content, title=Text(self._title), title_align="left", border_style="dim")

    @property
    def _fraction(self) -> float:
        if self._time_limit:
            return 0.0 if self.seconds_left is None else 1.0 - self.seconds_left / self._time_limit
        return (self._step or 0) / self._total_steps if self._total_steps else 1.0

    def _steps_text(self) -> str:
        step = self._step or 0
        if self._time_limit and self.seconds_left is None:
            return f"step {step:,.0f}"
        total = "" if self._time_limit else f"/{self._total_steps:,}"
        text = f"step {step:,.0f}{total} ({self._fraction:.0%})"
        seconds = self._remaining_seconds(step)
        return text if seconds is None else f"{text}, {timedelta(seconds=round(seconds))} left"

    def _remaining_seconds(self, step: float) -> float | None:
        """Extrapolates from this process's mean speed, including evaluations and checkpoints."""
        if self._time_limit or self._began is None:
            return self.seconds_left
        began_at, first_step = self._began
        elapsed = self._clock() - began_at
        if step <= first_step or elapsed <= 0:
            return None
        return max(0.0, (self._total_steps - step) * elapsed / (step - first_step))


def _sections(values: Values) -> list[tuple[str, str]]:
    """Returns the heading and text of each section that has data."""
    sections = {
        "speed": [
            _number(values, "selfplay/env_steps_per_second", "{:,.0f} env steps/s", hide_zero=True),
            _number(values, "learner/steps_per_second", "{:,.1f} learner steps/s", hide_zero=True),
            _number(
                values, "reanalyze/positions_per_second", "{:,.0f} reanalyzed/s", hide_zero=True
            ),
        ],
        "games": [
            _number(values, "selfplay/games", "{:,.0f} games"),
            _number(values, "env_steps", "{:,.0f} env steps", "selfplay/env_steps"),
            _number(values, "selfplay/game_length", "length {:.1f}"),
            _number(values, "selfplay/score", "score {:.4g}"),
        ],
        "replay": [
            _number(values, "replay/size", "{:,.0f} positions"),
            _number(values, "replay/bytes", "{:,.0f} bytes"),
            _ratio(values),
            _ages(values),
        ],
        "learner wait": [_wait(values)],
        "loss": [
            _number(values, "learner/loss", "{:.4g}"),
            *(
                _number(values, f"learner/{part}_loss", part + " {:.4g}")
                for part in ("policy", "value", "reward", "consistency", "turn")
            ),
            _number(values, "learner/skipped_steps", "{:,.0f} steps skipped", hide_zero=True),
        ],
        "evaluation": _evaluation(values),
    }
    texts = {name: ", ".join(filter(None, items)) for name, items in sections.items()}
    return [(name, text) for name, text in texts.items() if text]


def _number(
    values: Values, name: str, template: str, fallback: str = "", *, hide_zero: bool = False
) -> str | None:
    value = values.get(name, values.get(fallback))
    if value is None or (hide_zero and not value):
        return None
    if name == "replay/bytes":
        return _bytes(value)
    return template.format(value)


def _bytes(value: float) -> str:
    for unit in ("B", "kB", "MB"):
        if value < 1000:
            return f"{value:.0f} {unit}"
        value /= 1000
    return f"{value:.1f} GB"


def _ratio(values: Values) -> str | None:
    """Formats the replay ratio and its target."""
    ratio, target = (values.get(f"replay/samples_per_insert{end}") for end in ("", "_target"))
    if ratio is None:
        return None
    return f"{ratio:.2f} samples per insert" + ("" if target is None else f" (target {target:g})")


def _ages(values: Values) -> str | None:
    """Formats the age of the data and of its targets, in learner steps."""
    ages = [
        f"{kind} {values[name]:,.0f}"
        for kind in ("behaviour", "target")
        if (name := f"learner/{kind}_age") in values
    ]
    return "age " + "/".join(ages) if ages else None


def _wait(values: Values) -> str | None:
    """Formats the fraction of time that the learner waits, and the main cause."""
    share = values.get("learner/wait_fraction")
    if share is None:
        return None
    prefix, suffix = "learner/wait_", "_fraction"
    causes = {
        name.removeprefix(prefix).removesuffix(suffix): value
        for name, value in values.items()
        if name.startswith(prefix) and name.endswith(suffix) and name != "learner/wait_fraction"
    }
    cause = max(causes, key=lambda name: causes[name], default=None)
    return f"{share:.1%}" + (f" for {cause}" if cause is not None and causes[cause] > 0 else "")


def _evaluation(values: Values) -> list[str | None]:
    """Formats the newest evaluation: one text per opponent, then the scores."""
    prefix, suffix = "evaluation/", "/win_rate"
    opponents = [
        name.removeprefix(prefix).removesuffix(suffix)
        for name in values
        if name.startswith(prefix) and name.endswith(suffix)
    ]
    against = []
    for opponent in sorted(opponents):
        rates = (
            (kind, values.get(f"{prefix}{opponent}/{kind}_rate"))
            for kind in ("win", "draw", "loss")
        )
        text = " ".join(f"{kind} {rate:.0%}" for kind, rate in rates if rate is not None)
        if undecided := values.get(f"{prefix}{opponent}/undecided_rate"):
            text += f" truncated {undecided:.0%}"
        against.append(f"{opponent}: {text}")
    return [
        *against,
        _number(values, "evaluation/elo", "Elo {:,.0f}"),
        _number(values, "evaluation/score_mean", "score {:.4g}"),
        _number(values, "evaluation/success_rate", "solved {:.0%}"),
        _number(values, "evaluation/nash_conv", "NashConv {:.4g}"),
        _number(values, "evaluation/random/mean_return", "return against random {:.4g}"),
        _number(values, "evaluation/self/mean_return", "self-play return {:.4g}"),
        _number(values, "evaluation/optimal_move_rate", "optimal moves {:.1%}"),
        _number(values, "evaluation/losing_lines", "losing lines {:,.0f}"),
    ]
