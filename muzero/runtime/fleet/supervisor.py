"""The fleet's supervisor: grants leases, owns the rate limiter, restarts actors and saves."""

import time
import uuid
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from muzero.checkpoint import Checkpoint, CheckpointError
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.data.dataset import Dataset
from muzero.envs.gym.registered import share_registration
from muzero.host.machine import available_memory, usable_cores
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch
from muzero.runtime.base import Runtime
from muzero.runtime.conversion import for_runtime
from muzero.runtime.fleet.actor_manager import LEARNER, SHARD, WORKER, ManagedActor
from muzero.runtime.fleet.cluster import Cluster, store_bytes
from muzero.runtime.fleet.evaluation import EvaluationByActor
from muzero.runtime.fleet.gatekeeping import FleetGatekeeping
from muzero.runtime.fleet.health import COMPILING_SECONDS, Watchdog
from muzero.runtime.fleet.leases import Lease
from muzero.runtime.fleet.limiter import FleetLimiter
from muzero.runtime.fleet.messages import LearnerStatus
from muzero.runtime.fleet.placement import Placement
from muzero.runtime.fleet.polling import Polling
from muzero.runtime.fleet.report import FleetReporter
from muzero.runtime.fleet.roles import Roles
from muzero.runtime.fleet.saving import Saver
from muzero.runtime.fleet.scaling import Scaling
from muzero.runtime.fleet.scheduler import LEASES_AHEAD, Scheduler
from muzero.runtime.fleet.tasks import ActorLost, begin
from muzero.runtime.memory import replay_bytes
from muzero.runtime.revision import Revision
from muzero.runtime.signals import GracefulStop
from muzero.selfplay import Totals
from muzero.selfplay.no_reward import NoRewardCheck
from muzero.selfplay.stalled import StalledGamesCheck

_POLL_SECONDS = 0.05
_LAST_LEASES_SECONDS = 60.0


class FleetRuntime(Runtime):
    """Trains with a fleet of Ray actors.

    The schedule depends on the machines' speed, so two runs with one seed differ. A run that was
    stopped or killed resumes from its latest checkpoint with its full state. `train` additionally
    raises `RoleFailed` if a role fails too often, and `FleetStalled` if there is no progress for
    `runtime.watchdog_seconds`.

    Example:
        >>> metrics = FleetRuntime(config, Path(config.run_dir)).train()

    Args:
        checkpoint: The checkpoint to resume from, of any runtime; None starts a new run.

    Raises:
        ValueError: Ray cannot be started, or the cluster has fewer CPUs or GPUs than the config
            needs.
    """

    def __init__(self, config: Config, run_dir: Path, checkpoint: Checkpoint | None = None) -> None:
        runtime = config.runtime
        assert isinstance(runtime, RayRuntimeConfig)
        if checkpoint is not None:
            checkpoint = for_runtime(checkpoint, config)
        configure_torch(1)
        self._runtime = runtime
        self._learner_step = self._first_step = 0 if checkpoint is None else checkpoint.step
        self._last_step = config.learner.num_steps
        self._reported_seconds_left: float | None = None
        self._has_learned = False  # the learner has finished or stopped
        self._sampled = 0  # by the learner's current incarnation, as last reported
        self._sampled_before = 0  # before that incarnation started
        self._is_blocked = False  # whether the limiter left a worker idle in this iteration
        self._revision: Revision | None = None
        builder = Builder.of(config)
        share_registration(config.env)
        weights = sum(p.numel() * 4 for p in builder.network().parameters())
        replay = replay_bytes(builder)
        size = store_bytes(available_memory(), replay, weights, usable_cores())
        self._cluster = Cluster(runtime, f"muzero-{uuid.uuid4().hex[:12]}", size)
        try:
            super().__init__(config, run_dir)
            self._build(builder, checkpoint)
        except BaseException:
            self._cluster.close()
            raise

    def _build(self, builder: Builder, checkpoint: Checkpoint | None) -> None:
        config, runtime = self.config, self._runtime
        reanalyzes = config.reanalyze.fresh_fraction > 0.0
        self.limiter = FleetLimiter.of(config)
        # A resumed run replaces this with what its checkpoint still has due.
        self.limiter.grant_samples(config.data.pretrain_steps * config.learner.batch_size)
        self.scheduler = Scheduler(
            config, self.limiter, lease_seconds=runtime.lease_seconds, reanalyzes=reanalyzes
        )
        placement = Placement(
            config,
            builder.spec,
            self.run_dir,
            self._cluster,
            with_next_observation=builder.needs_next_observation(),
        )
        self._roles = Roles(
            config,
            placement,
            checkpoint,
            self.checkpoints,
            self.scheduler,
            dataset=Dataset(config, builder.spec) if config.data.paths else None,
            log=self._log,
            wait_for_save=lambda: self.saver.wait(),
            on_learner_done=self._note_learner_done,
            on_learner_rewound=self._note_rewound,
            on_actor_lost=self._note_lost,
        )
        self.actors = self._roles.actors
        self.scheduler.resize(self._roles.num_workers)
        self._reporter = FleetReporter(config, self.metrics, self.scheduler)
        self._no_reward = NoRewardCheck(config.env)
        self._stalled = StalledGamesCheck(config.env)
        self.gatekeeping = FleetGatekeeping(config, self.actors, self.metrics, log=self._log)
        evaluates = config.evaluation.games > 0
        self.evaluations = self._make_evaluations(
            EvaluationByActor(self.actors) if evaluates else None
        )
        self.saver = Saver(
            config,
            self.actors,
            self.checkpoints,
            self.evaluations,
            state=self._state,
            own_parts=lambda: self.gatekeeping.parts() | self.model_judge.parts(),
            log=self._log,
        )
        self._polling = Polling(
            runtime,
            self.actors,
            self._reporter,
            self.scheduler,
            on_status=self._note_status,
        )
        self._scaling = Scaling(
            config,
            self.run_dir,
            self._cluster,
            placement,
            self._roles,
            self.scheduler,
            self._reporter,
        )
        self._watchdog = Watchdog(runtime.watchdog_seconds)
        if checkpoint is not None:
            self._restore(checkpoint)
        self._scaling.begin()

    @property
    def learner_step(self) -> int:
        """Number of completed learner steps, as last reported."""
        return self._learner_step

    @property
    def totals(self) -> Totals:
        """Self-play counters since the start of the run."""
        return self.scheduler.totals

    @property
    def last_step(self) -> int:
        """The learner's latest estimate of the step at which training ends."""
        return self._last_step

    def close(self) -> None:
        """Stops all actors and disconnects from Ray, after finishing any background save."""
        try:
            self.checkpoints.close()
        finally:
            self.actors.close()
            self.metrics.close()
            self._scaling.close()
            self._cluster.close()

    @property
    def _is_learning(self) -> bool:
        return not self._has_learned

    @property
    def _seconds_left(self) -> float | None:
        return self._reported_seconds_left

    @property
    def _is_saving(self) -> bool:
        return self.saver.is_collecting or self.checkpoints.is_writing

    def _begin(self) -> None:
        self._roles.begin()

    def _advance(self) -> None:
        self._poll_once()

    def _poll_once(self, *, grants: bool = True) -> None:
        """Runs one iteration of the supervisor's loop."""
        before = time.monotonic()
        self._cluster.check()
        self.actors.poll(_POLL_SECONDS)
        if grants:
            if self._roles.leaving:  # checked often, because a pending heartbeat also delays it
                self._roles.set_workers(self._roles.num_workers)
            self._grant_leases()
        now = time.monotonic()
        self._polling.ask(
            now,
            allowance=max(0, self.limiter.allowance - self._sampled_before),
            newest_version=self._roles.newest_version,
        )
        workers = self.actors.serving(WORKER)
        idle = sum(actor.num_calls == 0 for actor in workers)
        self._reporter.note_workers(
            now - before, workers=len(workers), idle=idle, blocked=self._is_blocked
        )
        self.saver.poll()
        if self.saver.num_outcomes > 1:  # a log record holds only one evaluation
            self._log_metrics()
        if grants:
            self.gatekeeping.poll()
            self._scaling.follow(now)
            # Actors that are starting or restoring a checkpoint have their own deadlines.
            is_complete = all(actor.serves for actor in self.actors.all())
            self._watchdog.check(
                now,
                self._progress_made if is_complete else None,
                self._describe_state,
                may_compile=self._learner_step == self._first_step,
            )

    def _grant_leases(self) -> None:
        """Tops up every worker's leases. All get their first before any gets a second."""
        now, roles = time.monotonic(), self._roles
        self._is_blocked = False
        if not (roles.can_work and roles.newest_version >= 0 and self.gatekeeping.is_open):
            return
        shards, store, servers = roles.shards, roles.store, roles.servers
        workers = [each for each in self.actors.serving(WORKER) if each.index not in roles.leaving]
        for ahead in range(1, LEASES_AHEAD + 1):
            for rank, actor in enumerate(workers):
                if actor.num_calls >= ahead:
                    continue
                may_play = rank < self.scheduler.max_players
                lease = self.scheduler.next_lease(
                    now,
                    learner_step=self.learner_step,
                    version=roles.newest_version,
                    shards=shards,
                    store=store,
                    servers=servers,
                    may_play=may_play,
                )
                if lease is not None:
                    begin(self._run_lease(replace(lease, revision=self._revision), actor))
                elif may_play:
                    self._is_blocked = True
                    return

    async def _run_lease(self, lease: Lease, actor: ManagedActor) -> None:
        """Sends a lease to a worker and records the outcome."""
        worked = actor.handle.work.remote(lease)
        # The first lease of each kind may compile kernels, and delays the one queued after it.
        actor.has_finished.setdefault(lease.kind, False)
        seconds = self._runtime.deadline_seconds
        if not all(actor.has_finished.values()):
            seconds = max(seconds, COMPILING_SECONDS)
        try:
            report = await self.actors.ask(
                actor, f"process a {lease.kind} lease", worked, seconds=seconds
            )
        except ActorLost:
            self.scheduler.lost(lease)
            return
        actor.has_finished[lease.kind] = True
        self.scheduler.done(report, time.monotonic())
        self._reporter.note_lease(report)
        self._copy_failure = self._copy_failure or report.copy_failure

    def _rebuild_searches(self) -> None:
        self._revision = self.gatekeeping.revision = Revision.of(self.config)

    def _note_status(self, status: LearnerStatus) -> None:
        sampled, self._sampled = status.sampled - self._sampled, status.sampled
        self.limiter.record_sample(sampled)
        self._reporter.note_status(status)
        self._reported_seconds_left = status.seconds_left
        self._learner_step, self._last_step = status.step, status.last_step
        self._roles.newest_version = max(self._roles.newest_version, status.version)

    def _run_periodic_tasks(self, before: int) -> None:
        config = self.config
        self.gatekeeping.note_steps(before, self.learner_step)
        if self._crossed(config.runtime.log_interval, before):
            self._log_metrics()
        is_last = self.learner_step >= self.last_step
        evaluates, saves = self._intervals.take()
        if (evaluates or saves) and not is_last:
            self.saver.begin(evaluates=evaluates)

    def _log_metrics(self) -> None:
        actors = self.actors.all()
        extra = {
            "fleet/workers": len(self.actors.serving(WORKER)),
            "fleet/restarts": self.actors.restarts,
            "fleet/memory_bytes": sum(actor.memory_bytes for actor in actors),
            **self.gatekeeping.report(),
        }
        evaluation = self.saver.take_evaluation()
        row = self._reporter.write(self.learner_step, extra, evaluation)
        self._show(row, force=evaluation is not None)
        if self.learner_step > 0:
            self._no_reward.update(self.totals)
            self._stalled.update(self.totals)

    def _note_learner_done(self, step: int) -> None:
        self._learner_step, self._has_learned = step, True

    def _note_rewound(self, step: int) -> None:
        self._learner_step = step
        self.metrics.rewind(step)

    def _note_lost(self, actor: ManagedActor) -> None:
        """Updates the counters after an actor was lost. It is restarted elsewhere."""
        self.saver.note_lost(actor)
        if actor.role == LEARNER:
            self._sampled, self._sampled_before = 0, self.limiter.samples
        elif actor.role == SHARD:
            self._reporter.forget_shard(actor.index)

    def _end(self, stop: GracefulStop) -> None:
        if not stop.requested:
            self._last_step = self._learner_step
        self._wind_down(partial(self._poll_once, grants=False), stops=lambda: stop.requested)

    def _save_interim(self) -> None:
        self.saver.begin(evaluates=False, interim=True)

    def _save_after_error(self) -> None:
        def poll() -> None:
            if self.actors.get(LEARNER) is None:
                raise CheckpointError("the learner has failed")
            self._poll_once(grants=False)

        if self.learner_step == self._first_step:
            return
        self.actors.restart_only(SHARD)  # a checkpoint needs all shards, but no worker
        poll()
        self._wind_down(poll, stops=lambda: True, interim=self._is_learning)

    def _wind_down(
        self, poll: Callable[[], None], *, stops: Callable[[], bool], interim: bool = False
    ) -> None:
        """Stops the learner and drains the leases, then saves, evaluates and logs."""
        learner, stopped = self.actors.get(LEARNER), stops() and self._is_learning
        if stopped and learner is not None:
            learner.handle.stop.remote()
        deadline = time.monotonic() + _LAST_LEASES_SECONDS
        while time.monotonic() < deadline and (
            (stopped and self._is_learning and self.actors.get(LEARNER) is not None)
            or any(actor.num_calls for actor in self.actors.serving(WORKER))
        ):
            poll()
        self.saver.finish(poll, stops=stops, interim=interim)
        deadline = time.monotonic() + _LAST_LEASES_SECONDS
        self._polling.ask_shards(self._roles.newest_version)
        while time.monotonic() < deadline and self._polling.awaits_shards:
            poll()
        self.scheduler.settle_shards(self._reporter.inserted)
        self._log_metrics()

    def _state(self) -> dict[str, Any]:
        """Returns the supervisor's part of a checkpoint."""
        return {
            "leasing": self.scheduler.state(),
            "confirmed": {str(index): n for index, n in self.scheduler.confirmed.items()},
            "reporter": self._reporter.state(),
            "controller": self._scaling.state(),
        }

    def _restore(self, checkpoint: Checkpoint) -> None:
        state = checkpoint.json("state")
        self.scheduler.restore(state["leasing"])
        self._no_reward.resume(self.totals)
        self._stalled.resume(self.totals)
        saved = {int(index): int(count) for index, count in state["confirmed"].items()}
        self.scheduler.saved_confirmed = saved
        self._reporter.restore(state["reporter"], checkpoint.step)
        if "controller" in state:  # a local run has none
            self._scaling.restore(state["controller"])
        self.saver.restore(checkpoint)
        self.gatekeeping.restore(checkpoint)
        self.model_judge.restore(checkpoint)
        self._sampled_before = self.limiter.samples

    def _progress_made(self) -> tuple[int, ...]:
        # Leases do not count, because they also end when they have found nothing to do.
        totals, account = self.totals, self.scheduler.account
        work = totals.env_steps, totals.opening_steps, account.searched
        return self.learner_step, self.actors.restarts, self.limiter.samples, *work

    def _describe_state(self) -> str:
        limiter = self.limiter
        roles = ", ".join(
            f"{actor.name} {'is running' if actor.serves else 'is starting'} "
            f"({actor.num_calls} pending calls)"
            for actor in self.actors.all()
        )
        return (
            f"learner step {self.learner_step}; {limiter.inserts} positions inserted, "
            f"{limiter.reserved} reserved, {limiter.samples} sampled of {limiter.allowance} "
            f"allowed, {limiter.held} held; roles: {roles}"
        )
