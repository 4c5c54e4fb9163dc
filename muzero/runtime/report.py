"""Assembles the log records of a local run."""

from collections.abc import Mapping

import numpy as np
import psutil

from muzero.config.schema import Config
from muzero.learner import LearnerReport
from muzero.metrics import Row, Stopwatch, time_metrics, wait_metrics
from muzero.replay.batch import Batch
from muzero.runtime.local_components import LocalComponents
from muzero.selfplay import Totals
from muzero.selfplay.no_reward import NoRewardCheck
from muzero.selfplay.stalled import StalledGamesCheck

_WAITS = ("selfplay", "reanalyze", "replay", "sampling")


def step_metrics(
    batch: Batch, report: LearnerReport, version: int, config: Config
) -> tuple[dict[str, float], dict[str, float]]:
    """Returns a learner step's metrics: those to average, and those whose last value counts.

    Ages are measured from `version`.
    """
    lasts = {
        f"learner/{name}": report.metrics[name]
        for name in ("learning_rate", "skipped_steps")
        if name in report.metrics
    }
    means = {f"learner/{name}": value for name, value in report.metrics.items()}
    means = {name: value for name, value in means.items() if name not in lasts}
    age = version - batch.target_version
    means |= {
        "learner/behaviour_age": float(np.mean(version - batch.behaviour_version)),
        "learner/target_age": float(np.mean(age)),
        "learner/policy_target_fraction": float(np.mean(batch.policy_mask[:, 0])),
        "reanalyze/fresh_fraction": float(np.mean(age <= config.reanalyze.max_target_age)),
    }
    return means, lasts


class Reporter:
    """Collects the components' metrics and writes log records."""

    def __init__(self, run: LocalComponents, timer: Stopwatch) -> None:
        self._run, self._timer = run, timer
        self._process = psutil.Process()
        self._counted: dict[str, int] = {}
        self._no_reward = NoRewardCheck(run.config.env)
        self._stalled = StalledGamesCheck(run.config.env)
        self.newest: Row = {}
        """The latest log record."""

    def note_step(self, batch: Batch, report: LearnerReport) -> None:
        """Records the metrics of a learner step."""
        run = self._run
        means, lasts = step_metrics(batch, report, run.learner.num_steps_done, run.config)
        run.metrics.means(means)
        run.metrics.lasts(lasts)
        run.metrics.rate("learner/steps_per_second", 1)

    def write(self, totals: Totals, evaluation: Mapping[str, float] | None = None) -> None:
        """Writes a log record that covers the time since the previous one."""
        run = self._run
        metrics, step = run.metrics, run.learner.num_steps_done
        metrics.lasts(run.collector.report())
        metrics.lasts(run.replay.statistics())
        if run.replicas is not None:
            metrics.lasts(run.replicas.report())
        metrics.last("replay/samples_per_insert_target", run.config.replay.samples_per_insert)
        if run.config.replay.max_env_steps is not None:
            metrics.last("replay/is_complete", float(run.replay.limiter.ended))
        metrics.last("selfplay/weights_age", step - (run.weights.version or 0))
        if run.reanalyze is not None:
            metrics.lasts(run.reanalyze.worker.report())
        if run.candidates is not None:
            metrics.lasts(run.candidates.report())
        if evaluation is not None:
            metrics.lasts(evaluation)
        fractions = self._timer.fractions()
        metrics.lasts(time_metrics(fractions))
        waits = {cause: fractions.get(cause, 0.0) for cause in _WAITS}
        metrics.lasts(wait_metrics(waits))
        metrics.last("system/memory_bytes", self._process.memory_info().rss)
        counted = self._totals(totals)
        for name, total in counted.items():
            metrics.rate(name, total - self._counted.get(name, 0))
        self._counted = counted
        self.newest = metrics.write(step, totals.env_steps)
        if step > 0:
            self._no_reward.update(totals)
            self._stalled.update(totals)

    def resume(self, totals: Totals) -> None:
        """Excludes the work done before a resume from the rates."""
        self._counted = self._totals(totals)
        self._no_reward.resume(totals)
        self._stalled.resume(totals)

    def _totals(self, totals: Totals) -> dict[str, int]:
        """Returns the counters that are logged as rates, by metric name."""
        reanalyze = self._run.reanalyze
        counted = {
            "selfplay/env_steps_per_second": totals.env_steps,
            "selfplay/simulations_per_second": totals.simulations,
        }
        if reanalyze is not None:
            counted["reanalyze/positions_per_second"] = reanalyze.worker.totals.searched
        return counted
