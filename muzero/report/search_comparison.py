"""Records and describes whether a single player's agent scores more with its search."""

from pathlib import Path
from typing import NamedTuple

from muzero.report.findings import format_number
from muzero.report.records import read_record, write_record

COMPARISON_FILE = "search_comparison.json"


class SearchComparison(NamedTuple):
    """The mean scores of one checkpoint in the same new episodes."""

    learner_step: int
    episodes: int
    simulations: int
    with_search: float
    without_search: float

    @property
    def better_simulations(self) -> int:
        """The simulations per move that scored more. A tie keeps the search."""
        return 0 if self.without_search > self.with_search else self.simulations

    @classmethod
    def of(cls, run_dir: Path) -> SearchComparison | None:
        """Returns a run's latest comparison, if it has one.

        Raises:
            ValueError: The file is damaged.
        """
        return read_record(run_dir / COMPARISON_FILE, cls)

    def save(self, run_dir: Path) -> None:
        """Replaces the run's comparison."""
        write_record(run_dir / COMPARISON_FILE, self._asdict())

    def __str__(self) -> str:
        choice = "with" if self.better_simulations else "without"
        return (
            f"In {self.episodes} new episodes, the weights of step {self.learner_step:,} scored "
            f"{format_number(self.with_search)} with {self.simulations} simulations and "
            f"{format_number(self.without_search)} without a search, so the run chose to play "
            f"{choice} the search."
        )
