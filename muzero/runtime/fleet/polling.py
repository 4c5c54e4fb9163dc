"""The supervisor's periodic requests: learner status, statistics and heartbeats."""

import math
from collections.abc import Callable
from typing import Any

from muzero.config.runtime import RayRuntimeConfig
from muzero.runtime.fleet.actor_manager import (
    EVALUATOR,
    GATEKEEPER,
    LEARNER,
    SERVER,
    SHARD,
    WORKER,
    ActorManager,
    ManagedActor,
)
from muzero.runtime.fleet.messages import LearnerStatus
from muzero.runtime.fleet.report import FleetReporter
from muzero.runtime.fleet.scheduler import Scheduler
from muzero.runtime.fleet.tasks import begin

_EXCHANGE_SECONDS = 0.05
_STATISTICS_SECONDS = 1.0
_MONITORED_BY_WORK = (WORKER, EVALUATOR, GATEKEEPER)


class Polling:
    """Sends the periodic requests, with at most one of each kind pending per actor.

    Args:
        on_status: Called with the learner's status.
    """

    def __init__(
        self,
        runtime: RayRuntimeConfig,
        actors: ActorManager,
        reporter: FleetReporter,
        scheduler: Scheduler,
        *,
        on_status: Callable[[LearnerStatus], None],
    ) -> None:
        self._runtime, self._actors = runtime, actors
        self._reporter, self._scheduler, self._on_status = reporter, scheduler, on_status
        self._asked: set[tuple[str, str]] = set()  # actor name and request
        self._times: dict[str, float] = {}

    @property
    def awaits_shards(self) -> bool:
        """Whether a request for a shard's statistics is pending."""
        return any(name.startswith(SHARD) for name, _ in self._asked)

    def ask(self, now: float, *, allowance: int, newest_version: int) -> None:
        """Sends the requests that are due at time `now`, in seconds.

        Args:
            allowance: Total number of positions that the learner may sample.
            newest_version: Version of the learner's weights, for the shards; -1 before the first.
        """
        learner = self._actors.get(LEARNER)
        if learner is not None and self._is_due("exchange", now, _EXCHANGE_SECONDS):
            self._ask(
                learner,
                "exchange allowance and status",
                lambda: learner.handle.exchange.remote(allowance),
                self._on_status,
            )
        if self._is_due("statistics", now, _STATISTICS_SECONDS):
            self.ask_shards(newest_version)
            for server in self._actors.serving(SERVER):
                self._ask_server(server)
        if self._is_due("heartbeat", now, self._runtime.heartbeat_seconds):
            for actor in self._actors.all():
                self._send_heartbeat(actor)

    def ask_shards(self, newest_version: int) -> None:
        """Requests the statistics of all shards."""
        for actor in self._actors.serving(SHARD):
            self._ask_shard(actor, max(0, newest_version))

    def _ask_shard(self, actor: ManagedActor, version: int) -> None:
        def note(statistics: dict[str, float]) -> None:
            self._reporter.note_shard(actor.index, statistics)
            self._scheduler.note_replay(self._reporter.held, self._reporter.fresh_fraction)

        self._ask(
            actor, "report its statistics", lambda: actor.handle.statistics.remote(version), note
        )

    def _ask_server(self, actor: ManagedActor) -> None:
        def note(statistics: dict[str, float]) -> None:
            self._reporter.note_server(actor.index, statistics)

        self._ask(actor, "report its statistics", lambda: actor.handle.report.remote(), note)

    def _send_heartbeat(self, actor: ManagedActor) -> None:
        # The learner's main thread is busy training. An actor with a lease, an evaluation or a
        # match is monitored through that call.
        if not actor.serves or actor.role == LEARNER:
            return
        if actor.role in _MONITORED_BY_WORK and actor.num_calls > 0:
            return

        def note(memory_bytes: int) -> None:
            actor.memory_bytes = memory_bytes

        self._ask(actor, "send a heartbeat", lambda: actor.handle.memory_bytes.remote(), note)

    def _ask(
        self,
        actor: ManagedActor,
        what: str,
        question: Callable[[], Any],
        note: Callable[[Any], None],
    ) -> None:
        """Sends a request, unless the same one is pending."""
        if (actor.name, what) not in self._asked:
            begin(self._note_answer(actor, what, question(), note))

    async def _note_answer(
        self, actor: ManagedActor, what: str, reference: Any, note: Callable[[Any], None]
    ) -> None:
        key = actor.name, what
        self._asked.add(key)
        try:
            answer = await self._actors.ask(actor, what, reference)
        finally:
            self._asked.discard(key)
        note(answer)

    def _is_due(self, what: str, now: float, seconds: float) -> bool:
        if now - self._times.get(what, -math.inf) < seconds:
            return False
        self._times[what] = now
        return True
