"""Python access to a run's metrics, learning curves and agent."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from muzero.deploy.export import Export
    from muzero.evaluation.agent import Agent
    from muzero.metrics.table import MetricsTable
    from muzero.report.charts import Picture


class Run:
    """A run directory, finished or still training. Every access reads the current files.

    Example:
        >>> run = Run("runs/tictactoe/2030-01-31_12-00-00")
        >>> run.metrics["learner/loss"]
        >>> pandas.DataFrame(run.metrics)

    Raises:
        ValueError: `folder` is not a run.
    """

    def __init__(self, folder: str | Path) -> None:
        from muzero.storage.runs import saved_run

        self.folder = saved_run(folder)

    @property
    def metrics(self) -> "MetricsTable":
        """The logged metrics, one column per name. See docs/metrics.md for their meanings."""
        from muzero.metrics.table import read_table

        return read_table(self.folder / "metrics.jsonl")

    def plot(self, *metrics: str, x: str = "learner_step") -> "Picture":
        """Plots learning curves. Notebooks display them; `.save("curves.svg")` writes a file.

        Args:
            metrics: Metrics to plot, one chart each. By default, the main progress metrics.
            x: `learner_step` or `time/elapsed_seconds`.
        """
        from muzero.report.charts import Picture
        from muzero.report.curves import X_LABELS, Curve, curves, draw, line_of

        table = self.metrics
        if x not in X_LABELS:
            raise ValueError(f"x={x!r} must be one of {', '.join(X_LABELS)}")
        if unknown := [name for name in metrics if name not in table]:
            raise ValueError(
                f"{self.folder} has no metric {', '.join(unknown)}; it has "
                f"{', '.join(table) or 'none yet'}"
            )
        named = [Curve(name, line_of(table, name, x)) for name in metrics]
        return Picture(draw(named or curves(table, x), x))

    @property
    def report(self) -> Path:
        """Path of the run's HTML report, which is regenerated on each access."""
        from muzero.report.writer import write_report

        return write_report(self.folder)

    def agent(self, **options: Any) -> "Agent":
        """Loads the run's agent. `options` are passed to `muzero.load_agent`."""
        from muzero.runtime.players import load_agent

        return load_agent(self.folder, **options)

    def export(self, to: str | Path | None = None, **options: Any) -> "Export":
        """Exports the agent. `to` and `options` are passed to `muzero.export_agent`."""
        from muzero.deploy.export import export_agent

        return export_agent(self.folder, to, **options)

    def __repr__(self) -> str:
        from muzero.metrics.file import newest_row

        row = newest_row(self.folder / "metrics.jsonl")
        reached = "no metrics yet" if row is None else f"learner step {row['learner_step']:,}"
        return f"<run {self.folder}: {reached}>"
