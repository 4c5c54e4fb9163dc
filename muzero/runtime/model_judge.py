"""Judges the learned model by self-play's measurements, and decides what the search uses."""

from collections import deque
from dataclasses import asdict
from pathlib import Path

from muzero.checkpoint import Checkpoint, Part
from muzero.config.schema import Config
from muzero.metrics import MetricsLogger
from muzero.report.dynamics import Change, learned_fraction, save_changes_file
from muzero.selfplay.model_errors import ErrorRates, ModelErrors

PART = "model_judge"
INTERVAL = 64
"""Checked positions between two judgements."""
INTERVALS_JUDGED, INTERVALS_KEPT = 3, 12
"""A judgement covers the latest intervals, and more of them where winning moves are rare."""
ENOUGH_WINS = 48
HYSTERESIS = 1.5
"""A model that is in use may exceed the limits by this factor."""
PATIENCE = 2
"""Consecutive judgements that a change needs. Each return to the rules doubles it for the model."""


class ModelJudge:
    """Logs the errors of the learned model, and says when a run should switch its dynamics.

    Its decisions depend only on counters, so a resumed run repeats them.
    """

    def __init__(self, config: Config, run_dir: Path, metrics: MetricsLogger) -> None:
        self._config = config
        self._run_dir = run_dir
        self._metrics = metrics
        self._marks = deque([ModelErrors()], maxlen=INTERVALS_KEPT + 1)
        """The run's sums at the ends of the latest intervals."""
        self._streak = 0
        self._changes: list[Change] = []

    def begin(self, learner_step: int) -> None:
        """Records what the search uses from now on, which a resume or a failed copy may change."""
        search, changes = self._config.search, self._changes
        if changes or search.switches_dynamics:
            if not changes or changes[-1].dynamics != search.dynamics:
                changes.append(Change(learner_step, search.dynamics, ErrorRates()))
            save_changes_file(self._run_dir, changes)

    def update(self, totals: ModelErrors, learner_step: int) -> Change | None:
        """Judges the model if an interval is complete. Returns the change to make, if any."""
        if totals.checked_positions < self._marks[-1].checked_positions + INTERVAL:
            return None
        self._marks.append(totals.since(ModelErrors()))
        rates = self._rates()
        self._metrics.lasts({f"model/{name}": rate for name, rate in rates.measured.items()})
        if not self._config.search.switches_dynamics:
            return None

        is_in_use = self._config.search.dynamics == "learned"
        is_accurate = not rates.faults(HYSTERESIS if is_in_use else 1.0).measured
        # Before any reward has been seen, values are noise, and agreeing with them proves nothing.
        is_accurate &= is_in_use or rates.reward_error is not None
        self._streak = 0 if is_accurate == is_in_use else self._streak + 1
        num_returns = sum(change.dynamics == "rules" for change in self._changes[1:])
        if self._streak < (PATIENCE if is_in_use else PATIENCE * 2**num_returns):
            return None
        self._streak = 0
        self._changes.append(Change(learner_step, "learned" if is_accurate else "rules", rates))
        save_changes_file(self._run_dir, self._changes)
        return self._changes[-1]

    def note_use(self, learner_step: int) -> None:
        """Adds what the search uses to the next log record."""
        if self._changes:
            self._metrics.last("model/is_searched", float(self._changes[-1].dynamics == "learned"))
            fraction = learned_fraction(self._changes, learner_step)
            self._metrics.last("model/searched_fraction", fraction)

    def _rates(self) -> ErrorRates:
        *earlier, now = self._marks
        spans = [now.since(mark) for mark in reversed(earlier)]
        spans = spans[INTERVALS_JUDGED - 1 :] or spans[-1:]
        with_wins = next((x for x in spans if x.checked_wins >= ENOUGH_WINS), spans[-1])
        ends = ErrorRates.of(with_wins)
        return ErrorRates.of(spans[0])._replace(
            reward_error=ends.reward_error, missed_wins=ends.missed_wins
        )

    def parts(self) -> dict[str, Part]:
        """Returns its part of a checkpoint, unless the run has never measured its model."""
        if not (self._changes or self._marks[-1].checked_positions):
            return {}
        state = {
            "marks": [asdict(mark) for mark in self._marks],
            "streak": self._streak,
            "changes": [change.to_json() for change in self._changes],
        }
        return {PART: state}

    def restore(self, checkpoint: Checkpoint) -> None:
        """Restores the result of `parts`."""
        if PART in checkpoint.parts:
            state = checkpoint.json(PART)
            self._marks.clear()
            self._marks.extend(ModelErrors(**mark) for mark in state["marks"])
            self._streak = state["streak"]
            self._changes = [Change.from_json(change) for change in state["changes"]]
