"""Records and describes an agent's results against a solver, an engine or rollouts."""

from dataclasses import asdict, dataclass, field
from html import escape
from pathlib import Path
from typing import Any

from muzero.metrics.file import Row
from muzero.report.records import read_record, write_record
from muzero.report.sections import table

STRENGTH_FILE = "strength.json"
_HEADER = ("against", "points", "95 % interval", "distinct games", "won", "lost")
_NOT_MEASURED = (
    "It has not been measured. That is done when a run finishes, unless "
    "evaluation.strength_fraction of its time is too short for a match."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The agent's distinct games against one opponent."""

    opponent: str
    games: int
    wins: int
    losses: int
    points: float
    """Its fraction of them. A draw and an undecided game each count as half a win."""
    low: float
    high: float
    """The 95 % Wilson interval of `points`."""

    @property
    def is_beaten(self) -> bool:
        """Whether the agent is clearly stronger. Only a won opening beats perfect play."""
        return self.low > 0.5 and self.opponent != "perfect"

    @property
    def interval(self) -> str:
        """The interval as text."""
        return f"{self.low:.0%} to {self.high:.0%}"

    def __str__(self) -> str:
        return (
            f"{self.points:.0%} of the points ({self.wins} won and {self.losses} lost of "
            f"{self.games} games; 95 % interval: {self.interval})"
        )


@dataclass(slots=True, kw_only=True)
class Strength:
    """What was measured of one agent."""

    learner_step: int
    training_seconds: float = 0.0
    """The run's time so far, if the measurement was not interrupted."""
    results: list[Result] = field(default_factory=list)
    """In the order of play, so an opponent is stronger than those that were beaten before it."""
    notes: list[str] = field(default_factory=list)
    """Sentences that say what could not be measured."""

    @classmethod
    def of(cls, run_dir: Path) -> Strength | None:
        """Returns a run's latest measurement, if it has one.

        Raises:
            ValueError: The file is damaged.
        """

        def build(results: list[dict[str, Any]], **fields: Any) -> Strength:
            return cls(results=[Result(**each) for each in results], **fields)

        return read_record(run_dir / STRENGTH_FILE, build)

    def save(self, run_dir: Path) -> None:
        """Replaces the run's measurement."""
        write_record(run_dir / STRENGTH_FILE, asdict(self))

    def __str__(self) -> str:
        agent = f"the agent of step {self.learner_step:,}"
        sentences = [f"The absolute strength of {agent} is unknown."]
        if beaten := [each for each in self.results if each.is_beaten]:
            sentences = [
                f"The strongest opponent that {agent} has clearly beaten is "
                f"{beaten[-1].opponent}, with {beaten[-1]}."
            ]
        elif self.results:
            sentences = [f"No fixed opponent was clearly beaten by {agent}."]
        sentences += [
            f"Against {x.opponent}, it took {x}." for x in self.results if not x.is_beaten
        ]
        return " ".join([*sentences, *self.notes])


def strength_html(run_dir: Path, newest: Row) -> str:
    """Returns the report's table of all opponents; an empty string for a run without matches."""
    if (found := Strength.of(run_dir)) is None:
        has_matches = any(name.endswith("/win_rate") for name in newest)
        return f"<p class=faint>{_NOT_MEASURED}</p>" if has_matches else ""
    rows = [
        [x.opponent, f"{x.points:.0%}", x.interval, *map(str, (x.games, x.wins, x.losses))]
        for x in found.results
    ]
    notes = " ".join([f"The agent of learner step {found.learner_step:,}.", *found.notes])
    return f"{table(_HEADER, rows)}<p class=faint>{escape(notes)}</p>"
