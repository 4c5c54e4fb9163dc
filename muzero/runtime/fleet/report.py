"""Aggregates the roles' reports into log records and into statistics for the controller."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import psutil

from muzero.config.schema import Config
from muzero.metrics import MetricsLogger, Row, wait_metrics
from muzero.runtime.controller import Perceived
from muzero.runtime.fleet.leases import LeaseReport
from muzero.runtime.fleet.loader import CAUSES
from muzero.runtime.fleet.messages import LearnerStatus
from muzero.runtime.fleet.scheduler import Scheduler

# Metrics of a shard's own limiter, which a fleet does not use.
_OWN = ("samples_per_insert", "limiter_error")
_MEANS = (
    "used_fraction",
    "reuse",
    "never_sampled_fraction",
    "fresh_fraction",
    "target_age",
    "value_change",
    "policy_change",
    "weights_age",
)


@dataclass(slots=True)
class Window:
    """Sums over a time window."""

    seconds: float = 0.0
    busy_seconds: float = 0.0
    steps: int = 0
    waits: dict[str, float] = field(default_factory=lambda: dict.fromkeys(CAUSES, 0.0))
    worker_seconds: float = 0.0
    """Number of workers multiplied by time."""
    idle_seconds: float = 0.0
    """The part of it without work."""
    blocked_seconds: float = 0.0
    """The idle part in which the rate limiter throttled self-play."""
    split: dict[str, float] = field(default_factory=dict)
    """Seconds of leases by activity."""
    freshness: tuple[float, float] = 0.0, 0.0
    """Sum of the fraction of fresh targets over learner steps, and the number of those steps."""
    target_age: float = 0.0


class FleetReporter:
    """Collects the roles' reports, in separate windows for logging and for the controller."""

    def __init__(self, config: Config, metrics: MetricsLogger, scheduler: Scheduler) -> None:
        self._config, self._metrics, self._scheduler = config, metrics, scheduler
        self._row, self._interval = Window(), Window()
        self._process = psutil.Process()
        self._counted: dict[str, int] = {}
        self._shards: dict[int, dict[str, float]] = {}
        self._servers: dict[int, dict[str, float]] = {}
        self.newest: Row = {}
        """The latest log record."""

    def note_status(self, status: LearnerStatus) -> None:
        """Records the learner's status."""
        metrics = self._metrics
        for name, (total, weight) in status.means.items():
            metrics.mean(name, total / weight, weight)
        metrics.lasts(status.lasts)
        metrics.rate("learner/steps_per_second", status.steps)
        metrics.last("learner/ready_batches", status.ready_batches)
        metrics.last("fleet/learner_memory_bytes", status.memory_bytes)
        for window in (self._row, self._interval):
            window.seconds += status.seconds
            window.busy_seconds += status.busy_seconds
            window.steps += status.steps
            if status.steps:
                window.target_age = status.target_age
            for cause, seconds in status.wait_seconds.items():
                window.waits[cause] += seconds
            if "reanalyze/fresh_fraction" in status.means:
                total, weight = status.means["reanalyze/fresh_fraction"]
                window.freshness = window.freshness[0] + total, window.freshness[1] + weight

    def note_lease(self, report: LeaseReport) -> None:
        """Records a completed lease."""
        self._metrics.means(report.metrics)
        if report.lease.version >= report.version >= 0:
            self._metrics.mean("selfplay/weights_age", report.lease.version - report.version)
        self._metrics.maximum("fleet/worker_memory_bytes", report.memory_bytes)
        self._metrics.mean("fleet/local_inference_fraction", float(report.used_local_inference))
        for window in (self._row, self._interval):
            for name, seconds in report.split.items():
                window.split[name] = window.split.get(name, 0.0) + seconds
            window.idle_seconds += report.split.get("queue", 0.0)

    def note_workers(self, seconds: float, *, workers: int, idle: int, blocked: bool) -> None:
        """Records a period with `workers` workers, `idle` of them without a lease."""
        for window in (self._row, self._interval):
            window.worker_seconds += seconds * workers
            window.idle_seconds += seconds * idle
            if blocked:
                window.blocked_seconds += seconds * idle

    def note_shard(self, index: int, statistics: dict[str, float]) -> None:
        """Records a shard's statistics."""
        self._shards[index] = statistics

    def note_server(self, index: int, statistics: dict[str, float]) -> None:
        """Records a server's statistics. Throughput and clients are summed, the rest averaged."""
        for name, value in statistics.items():
            if name in ("inference/rows_per_second", "inference/clients"):
                self._servers[index] = self._servers.get(index, {}) | {name: value}
            else:
                self._metrics.mean(name, value)
        for name in ("inference/rows_per_second", "inference/clients"):
            total = sum(server.get(name, 0.0) for server in self._servers.values())
            self._metrics.last(name, total)

    @property
    def inserted(self) -> dict[int, int]:
        """Positions inserted into each shard since the start of the run, as last reported."""
        return {index: int(shard["replay/inserted"]) for index, shard in self._shards.items()}

    @property
    def fresh_fraction(self) -> float:
        """Mean fraction of samples with a fresh target, as last reported by the shards."""
        shards = list(self._shards.values())
        return sum(shard["replay/fresh_fraction"] for shard in shards) / max(1, len(shards))

    @property
    def held(self) -> int:
        """Positions that can be sampled from all shards, as last reported."""
        return int(sum(shard.get("replay/size", 0.0) for shard in self._shards.values()))

    def forget_shard(self, index: int) -> None:
        """Drops the statistics of a lost shard."""
        self._shards.pop(index, None)

    def write(
        self,
        learner_step: int,
        extra: Mapping[str, float],
        evaluation: Mapping[str, float] | None = None,
    ) -> Row:
        """Writes a log record that covers the time since the previous one."""
        metrics, scheduler = self._metrics, self._scheduler
        window, self._row = self._row, Window()
        limiter, totals, account = scheduler.limiter, scheduler.totals, scheduler.account
        metrics.lasts(_merge(list(self._shards.values())))
        metrics.lasts(
            {
                "replay/samples_per_insert": limiter.achieved_samples_per_insert,
                "replay/samples_per_insert_target": self._config.replay.samples_per_insert,
                "replay/limiter_error": limiter.error,
                "replay/insert_wait_seconds": limiter.insert_wait_seconds,
                "replay/sample_wait_seconds": limiter.sample_wait_seconds,
                "selfplay/games": totals.games,
                "selfplay/env_steps": totals.env_steps,
                "selfplay/opening_steps": totals.opening_steps,
                "fleet/lost_positions": account.lost,
                "fleet/lost_leases": account.lost_leases,
                "fleet/selfplay_share": scheduler.selfplay_share,
                "system/memory_bytes": self._process.memory_info().rss,
                **extra,
            }
        )
        if self._config.replay.max_env_steps is not None:
            metrics.last("replay/is_complete", float(limiter.ended))
        if window.seconds > 0.0:
            waits = {cause: seconds / window.seconds for cause, seconds in window.waits.items()}
            metrics.lasts(wait_metrics(waits))
            metrics.last("learner/busy_fraction", window.busy_seconds / window.seconds)
        if window.worker_seconds > 0.0:
            metrics.last("fleet/idle_fraction", window.idle_seconds / window.worker_seconds)
            metrics.last("fleet/blocked_fraction", window.blocked_seconds / window.worker_seconds)
            for name, seconds in window.split.items():
                metrics.last(f"fleet/{name}_fraction", seconds / window.worker_seconds)
        for name, total in (
            ("selfplay/env_steps_per_second", totals.env_steps),
            ("selfplay/simulations_per_second", totals.simulations),
            ("reanalyze/positions_per_second", account.searched),
            ("fleet/leases_per_second", account.leases),
        ):
            metrics.rate(name, total - self._counted.get(name, 0))
            self._counted[name] = total
        if evaluation is not None:
            metrics.lasts(evaluation)
        self.newest = metrics.write(learner_step, totals.env_steps)
        return self.newest

    def controller_statistics(
        self, *, workers: int, num_cpus: float, memory_fraction: float
    ) -> Perceived:
        """Returns the controller's statistics for the interval since the last call."""
        window, self._interval = self._interval, Window()
        config, scheduler = self._config, self._scheduler
        seconds = max(window.seconds, 1e-9)
        worker_seconds = max(window.worker_seconds, 1e-9)
        fresh, fresh_steps = window.freshness
        return Perceived(
            seconds=window.seconds,
            num_workers=workers,
            num_cpus=num_cpus,
            learner_samples_per_second=window.steps * config.learner.batch_size / seconds,
            learner_busy_fraction=min(1.0, window.busy_seconds / seconds),
            wait_fractions={c: min(1.0, s / seconds) for c, s in window.waits.items()},
            selfplay_positions_per_second=scheduler.selfplay_rate,
            reanalyze_positions_per_second=scheduler.reanalyze_rate,
            samples_per_insert=config.replay.samples_per_insert,
            limiter_error=scheduler.limiter.error,
            error_buffer=scheduler.limiter.error_buffer,
            insert_blocked_fraction=min(1.0, window.blocked_seconds / worker_seconds),
            idle_fraction=min(1.0, window.idle_seconds / worker_seconds),
            fresh_fraction=fresh / fresh_steps if fresh_steps else 0.0,
            fresh_fraction_target=config.reanalyze.fresh_fraction,
            num_unroll_steps=config.learner.num_unroll_steps,
            target_age_median=window.target_age,
            memory_fraction=memory_fraction,
        )

    def state(self) -> dict[str, Any]:
        """Returns the JSON-serializable state for `restore`."""
        return {"metrics": self._metrics.state(), "counted": dict(self._counted)}

    def restore(self, state: dict[str, Any], learner_step: int) -> None:
        """Restores the result of `state`."""
        # Keep the record with the checkpoint's evaluation, which is written after the checkpoint.
        self._metrics.restore(state["metrics"] | {"num_rows": None}, learner_step)
        self._counted = {name: int(total) for name, total in state["counted"].items()}


def _merge(shards: Sequence[dict[str, float]]) -> dict[str, float]:
    """Merges the shards' statistics: counts are summed, and fractions and means averaged."""
    merged: dict[str, float] = {}
    for name in sorted({name for shard in shards for name in shard}):
        leaf = name.partition("/")[2]
        values = [shard[name] for shard in shards if name in shard]
        if leaf in _OWN:
            continue
        merged[name] = sum(values) / len(values) if leaf in _MEANS else sum(values)
    return merged
