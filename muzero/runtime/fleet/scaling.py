"""Applies the controller's decisions to the leases, the workers and the learner's loader."""

import json
import time
from pathlib import Path
from typing import Any

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.host.machine import used_memory_fraction
from muzero.runtime.controller import Controller, record, start_record
from muzero.runtime.fleet.actor_manager import LEARNER, WORKER
from muzero.runtime.fleet.cluster import Cluster
from muzero.runtime.fleet.placement import Placement
from muzero.runtime.fleet.report import FleetReporter
from muzero.runtime.fleet.roles import Roles
from muzero.runtime.fleet.scheduler import Scheduler

_UNLIMITED = 1_000_000  # of workers; the available cores are the real limit


class Scaling:
    """Runs the controller every `runtime.controller_seconds` and logs to `controller.jsonl`."""

    def __init__(
        self,
        config: Config,
        run_dir: Path,
        cluster: Cluster,
        placement: Placement,
        roles: Roles,
        scheduler: Scheduler,
        reporter: FleetReporter,
    ) -> None:
        runtime = config.runtime
        assert isinstance(runtime, RayRuntimeConfig)
        self._cluster, self._placement = cluster, placement
        self._roles, self._actors = roles, roles.actors
        self._scheduler, self._reporter = scheduler, reporter
        self._interval = runtime.controller_seconds
        self._max_workers = placement.first_workers
        workers = self._num_workers = runtime.num_workers
        self._autoscales = runtime.max_workers > 0
        self._replicas = config.learner.replicas
        self._controller = Controller(
            max_workers=runtime.max_workers or (_UNLIMITED if workers == "auto" else int(workers)),
            autoscales=self._autoscales,
            reanalyzes=scheduler.splits_time,
            prefetch=runtime.prefetch,
            max_prefetch=max(16, runtime.prefetch),
        )
        self._decided_at = time.monotonic()
        self._file = open(run_dir / "controller.jsonl", "a", encoding="utf-8")  # noqa: SIM115

    def begin(self) -> None:
        """Logs the controller's initial settings and state."""
        self._write(start_record(self._controller))

    def follow(self, now: float) -> None:
        """Makes and applies a decision if one is due at time `now`, in seconds."""
        learner, workers = self._actors.get(LEARNER), self._actors.serving(WORKER)
        if now - self._decided_at < self._interval or learner is None or not workers:
            return
        self._decided_at = now
        perceived = self._reporter.controller_statistics(
            workers=len(workers),
            num_cpus=self._cluster.num_cpus,
            memory_fraction=used_memory_fraction(),
        )
        decision = self._controller.decide(perceived)
        self._write(record(perceived, decision))
        self._scheduler.selfplay_share = decision.selfplay_share
        tuned = learner.handle.tune.remote(decision.prefetch, decision.assembly_threads)
        self._actors.ask(learner, "tune its loader", tuned)
        if self._autoscales:
            self._cluster.request_cores(decision.num_workers + self._replicas)
        count = self._wanted_workers(decision.num_workers)
        if count != self._roles.num_workers:
            self._roles.set_workers(count)
            self._scheduler.resize(count)

    def state(self) -> dict[str, Any]:
        """Returns the JSON-serializable state for `restore`."""
        return self._controller.state()

    def restore(self, state: dict[str, Any]) -> None:
        """Restores the result of `state`."""
        self._controller.restore(state)

    def close(self) -> None:
        """Close the file."""
        self._file.close()

    def _wanted_workers(self, decided: int) -> int:
        """Returns the worker count for a request of `decided`. New nodes are used immediately."""
        most = self._placement.max_workers()
        joined, self._max_workers = most - self._max_workers, most
        if self._num_workers != "auto":
            return most
        if joined > 0:
            decided = max(decided, self._roles.num_workers + joined)
        return max(1, min(decided, most))

    def _write(self, row: dict[str, Any]) -> None:
        self._file.write(json.dumps(row) + "\n")
        self._file.flush()
