"""Records and describes a run's changes between searching the rules and its learned model."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from muzero.config.schema import Config
from muzero.host.durable import replace_file
from muzero.metrics.table import MetricsTable
from muzero.report.records import read_record, write_record
from muzero.selfplay.model_errors import ErrorRates

CHANGES_FILE = "dynamics.json"
MATCH_FILE = "model_match.json"
NAMES = {"learned": "the learned model", "rules": "the rules"}


class Change(NamedTuple):
    """The start of a period in which the search uses one kind of dynamics."""

    learner_step: int
    dynamics: str
    rates: ErrorRates
    """The measurement that caused it. The first period has none."""

    def __str__(self) -> str:
        text = f"From learner step {self.learner_step:,}, the search uses {NAMES[self.dynamics]}"
        return f"{text}. The model {self.rates}." if self.rates.measured else f"{text}."

    def to_json(self) -> dict[str, object]:
        """Returns the input of `from_json`."""
        return self._asdict() | {"rates": self.rates.measured}

    @classmethod
    def from_json(cls, saved: dict[str, object]) -> "Change":
        """Restores the result of `to_json`."""
        return cls(**saved | {"rates": ErrorRates(**saved["rates"])})  # type: ignore[arg-type]


class ModelMatch(NamedTuple):
    """The match between a checkpoint's search in its learned model and its search in the rules."""

    learner_step: int
    points: float
    """The model's fraction of them."""
    games: int
    dynamics: str
    """What the agent of that checkpoint searches as a result."""

    @classmethod
    def of(cls, run_dir: Path, learner_step: int | None = None) -> "ModelMatch | None":
        """Returns a run's latest match, unless it has none, or is of another step than given.

        Raises:
            ValueError: The file is damaged.
        """
        match = read_record(run_dir / MATCH_FILE, cls)
        return match if match and learner_step in (None, match.learner_step) else None

    def save(self, run_dir: Path) -> None:
        """Replaces the run's match."""
        write_record(run_dir / MATCH_FILE, self._asdict())

    def __str__(self) -> str:
        return (
            f"With the weights of step {self.learner_step:,}, the learned model took "
            f"{self.points:.0%} of the points of {self.games} games against the rules, so that "
            f"agent searches {NAMES[self.dynamics]}."
        )


def save_changes_file(run_dir: Path, changes: Sequence[Change]) -> None:
    """Replaces the run's record of its changes."""
    text = json.dumps([change.to_json() for change in changes], indent=2)
    replace_file(run_dir / CHANGES_FILE, text.encode())


def changes_of(run_dir: Path, learner_step: int) -> list[Change]:
    """Returns the changes up to a learner step; none for a run that may not switch."""
    path = run_dir / CHANGES_FILE
    saved = json.loads(path.read_bytes()) if path.is_file() else []
    return [x for x in map(Change.from_json, saved) if x.learner_step <= learner_step]


def learned_fraction(changes: Sequence[Change], learner_step: int) -> float:
    """Returns the fraction of the learner steps so far in which the learned model was searched."""
    ends = [*(change.learner_step for change in changes[1:]), learner_step]
    periods = zip(changes, ends, strict=True)
    learned = sum(end - x.learner_step for x, end in periods if x.dynamics == "learned")
    return learned / max(learner_step, 1)


def described_use(changes: Sequence[Change], learner_step: int) -> str:
    """Returns a sentence that says which dynamics were searched, and for how long."""
    if not changes:
        return ""
    last = changes[-1]
    if len(changes) == 1:
        return f"The search used {NAMES[last.dynamics]} in all {learner_step:,} learner steps."
    fraction = learned_fraction(changes, learner_step)
    return (
        f"The search used the learned model in {fraction:.0%} of the {learner_step:,} learner "
        f"steps and the rules in the others, and {NAMES[last.dynamics]} since step "
        f"{last.learner_step:,}."
    )


def model_verdict(config: Config, table: MetricsTable, run_dir: Path) -> str:
    """Returns what the search has used, and what is wrong with the final model, if anything."""
    step = int(max(table.get("learner_step", ()), default=0))
    match = ModelMatch.of(run_dir)
    sentences = [described_use(changes_of(run_dir, step), step), str(match or "")]

    search = config.search
    has_earned_it = search.switches_dynamics and search.dynamics == "learned"
    rates = ErrorRates(*(_newest(table, f"model/{name}") for name in ErrorRates._fields))
    if not has_earned_it and (faults := rates.faults()).measured:
        effect = ", which limits the search" if search.dynamics == "learned" else ""
        sentences.append(f"In its last measurement, the model {faults}{effect}.")
    needs_game = not has_earned_it or (match and match.dynamics == "rules")
    if search.switches_dynamics and needs_game and config.env.kind == "gym":
        sentences.append("From Python, the agent is stronger with choose(..., env=env).")
    return " ".join(filter(None, sentences))


def _newest(table: MetricsTable, metric: str) -> float | None:
    values = table.measured(metric)[1]
    return float(values[-1]) if len(values) else None
