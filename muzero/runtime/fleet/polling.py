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
    Member,
    Members,
)
from muzero.runtime.fleet.messages import LearnerStatus
from muzero.runtime.fleet.report import FleetReporter
from muzero.runtime.fleet.scheduler import Scheduler
from muzero.runtime.fleet.tasks import begin

_EXCHANGE_SECONDS = 0.05
_STATISTICS_SECONDS = 1.0
_ANSWER_BY_WORK = (WORKER, EVALUATOR, GATEKEEPER)


class Polling:
    """Sends the periodic requests, with at most one of each kind pending per actor.

    Args:
        on_status: Called with the learner's status.
    """

    def __init__(
        self,
        runtime: RayRuntimeConfig,
        members: Members,
        reporter: FleetReporter,
        scheduler: Scheduler,
        *,
        on_status: Callable[[LearnerStatus], None],
    ) -> None:
        self._runtime, self._members = runtime, members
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
        learner = self._members.get(LEARNER)
        if learner is not None and self._is_due("exchange", now, _EXCHANGE_SECONDS):
            self._ask(
                learner,
                "exchange allowance and status",
                lambda: learner.actor.exchange.remote(allowance),
                self._on_status,
            )
        if self._is_due("statistics", now, _STATISTICS_SECONDS):
            self.ask_shards(newest_version)
            for server in self._members.serving(SERVER):
                self._ask_server(server)
        if self._is_due("heartbeat", now, self._runtime.heartbeat_seconds):
            for member in self._members.all():
                self._ask_whether_alive(member)

    def ask_shards(self, newest_version: int) -> None:
        """Requests the statistics of all shards."""
        for member in self._members.serving(SHARD):
            self._ask_shard(member, max(0, newest_version))

    def _ask_shard(self, member: Member, version: int) -> None:
        def note(statistics: dict[str, float]) -> None:
            self._reporter.note_shard(member.index, statistics)
            self._scheduler.note_replay(self._reporter.held, self._reporter.fresh_fraction)

        self._ask(
            member, "report its statistics", lambda: member.actor.statistics.remote(version), note
        )

    def _ask_server(self, member: Member) -> None:
        def note(statistics: dict[str, float]) -> None:
            self._reporter.note_server(member.index, statistics)

        self._ask(member, "report its statistics", lambda: member.actor.report.remote(), note)

    def _ask_whether_alive(self, member: Member) -> None:
        # The learner's main thread is busy training. An actor with a lease, an evaluation or a
        # match is monitored through that call.
        if not member.serves or member.role == LEARNER:
            return
        if member.role in _ANSWER_BY_WORK and member.num_calls > 0:
            return

        def note(memory_bytes: int) -> None:
            member.memory_bytes = memory_bytes

        self._ask(member, "send a heartbeat", lambda: member.actor.memory_bytes.remote(), note)

    def _ask(
        self, member: Member, what: str, question: Callable[[], Any], note: Callable[[Any], None]
    ) -> None:
        """Sends a request, unless the same one is pending."""
        if (member.name, what) not in self._asked:
            begin(self._note_answer(member, what, question(), note))

    async def _note_answer(
        self, member: Member, what: str, reference: Any, note: Callable[[Any], None]
    ) -> None:
        key = member.name, what
        self._asked.add(key)
        try:
            answer = await self._members.ask(member, what, reference)
        finally:
            self._asked.discard(key)
        note(answer)

    def _is_due(self, what: str, now: float, seconds: float) -> bool:
        if now - self._times.get(what, -math.inf) < seconds:
            return False
        self._times[what] = now
        return True
