"""Manages the fleet's actors: startup, calls with deadlines, failure detection and restarts."""

import logging
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import ray

from muzero.runtime.fleet.calls import describe, own_error
from muzero.runtime.fleet.health import Failures
from muzero.runtime.fleet.tasks import ActorLost, Answer, Task, begin

logger = logging.getLogger(__name__)

STORE, SHARD, LEARNER = "weight store", "replay shard", "learner"
WORKER, EVALUATOR, SERVER = "search worker", "evaluator", "inference server"
GATEKEEPER = "gatekeeper"

START_SECONDS = 300.0
"""Minimum deadline for starting a process, which imports torch, possibly over a network."""
_MAX_RESPONSES = 256  # handled between two deadline checks


@dataclass(slots=True)
class ManagedActor:
    """One actor of the fleet. `incarnation` increases each time its process is restarted."""

    role: str
    index: int
    failures: Failures
    incarnation: int = -1
    handle: Any = None
    """Ray's actor handle; None while a restart is pending."""
    is_ready: bool = False
    retry_at: float = 0.0
    process_id: int = 0
    memory_bytes: int = 0
    num_calls: int = 0
    """Number of pending calls."""
    serves: bool = False
    """Whether it is fully initialized and accepts work."""
    has_finished: dict[str, bool] = field(default_factory=dict)
    """For each kind of lease that this incarnation was given, whether it has finished one."""

    @property
    def name(self) -> str:
        """The name for messages, such as `search worker 3`."""
        return f"{self.role} {self.index}"


@dataclass(slots=True)
class _Call:
    actor: ManagedActor
    what: str
    answer: Answer
    deadline: float


class ActorManager:
    """Starts actors and monitors their calls.

    An actor is lost if a call reports that its process is gone, raises an error, or misses its
    deadline. Its process is then killed, tasks that await it get `ActorLost`, and it is restarted
    after a back-off. An actor that fails too often ends the run with `RoleFailed`.

    Args:
        make: Creates the Ray actor and returns its handle.
        live: Returns the task that runs after the actor's constructor, until the actor is lost.
        on_lost: Called with each lost actor, before the tasks that await it.
        fatal: Errors that end the run immediately, because a restart would repeat them.
        seconds: Default deadline of a call.
    """

    def __init__(
        self,
        make: Callable[[ManagedActor], Any],
        *,
        live: Callable[[ManagedActor], Task],
        on_lost: Callable[[ManagedActor, str], None],
        fatal: tuple[type[BaseException], ...],
        max_failures: int,
        seconds: float,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._make, self._run_actor, self._on_lost = make, live, on_lost
        self._fatal, self._max_failures = fatal, max_failures
        self._seconds, self._clock = seconds, clock
        self._actors: dict[tuple[str, int], ManagedActor] = {}
        self._calls: dict[Any, _Call] = {}
        self._restarted_role: str | None = None
        self.restarts = 0
        """Number of restarts so far."""

    def add(self, role: str, index: int, *, incarnation: int = 0) -> ManagedActor:
        """Starts a new actor, whose incarnations are numbered from `incarnation`."""
        failures = Failures(f"{role} {index}", self._max_failures, self._clock)
        actor = self._actors[role, index] = ManagedActor(role, index, failures, incarnation - 1)
        self._begin(actor)
        return actor

    def remove(self, actor: ManagedActor) -> None:
        """Stops an actor permanently and drops its pending calls."""
        self._actors.pop((actor.role, actor.index), None)
        self._end(actor)

    def get(self, role: str, index: int = 0) -> ManagedActor | None:
        """Returns an actor if it is serving, else None."""
        actor = self._actors.get((role, index))
        return actor if actor is not None and actor.serves else None

    def all(self, role: str | None = None) -> list[ManagedActor]:
        """Returns the actors of a role, or all actors, whether or not they are ready."""
        return [m for m in self._actors.values() if role is None or m.role == role]

    def serving(self, role: str) -> list[ManagedActor]:
        """Returns the serving actors of a role."""
        return [m for m in self.all(role) if m.serves]

    def ask(
        self, actor: ManagedActor, what: str, reference: Any, *, seconds: float | None = None
    ) -> Answer:
        """Tracks a call and returns its future response, which need not be awaited.

        Args:
            what: Describes the call in error messages.
            reference: Ray's object reference of the call.
            seconds: The deadline. Infinity waits for as long as the actor lives.
        """
        deadline = self._clock() + (self._seconds if seconds is None else seconds)
        actor.num_calls += 1
        call = self._calls[reference] = _Call(actor, what, Answer(), deadline)
        return call.answer

    def poll(self, seconds: float) -> None:
        """Handles responses, waiting up to `seconds` for one, then deadlines and due restarts.

        Raises:
            RoleFailed: An actor has failed too often.
        """
        references = list(self._calls)
        if references:
            done, _ = ray.wait(
                references, num_returns=min(len(references), 1), timeout=seconds, fetch_local=True
            )
            if done:
                done, _ = ray.wait(
                    references, num_returns=min(len(references), _MAX_RESPONSES), timeout=0
                )
            for reference in done:
                self._answer(reference)
        else:
            time.sleep(seconds)
        now = self._clock()
        for reference, call in list(self._calls.items()):
            # may have been dropped in this loop
            if now > call.deadline and reference in self._calls:
                self.lose(call.actor, f"no response to {call.what!r} by its deadline")
        for actor in list(self._actors.values()):
            if actor.handle is None and self._is_restarted(actor) and now >= actor.retry_at:
                self.restarts += 1
                self._begin(actor)

    def lose(self, actor: ManagedActor, reason: str) -> None:
        """Kills a lost actor and schedules its restart."""
        if actor.handle is None:
            return
        dropped = self._end(actor)
        self._on_lost(actor, reason)
        for call in dropped:
            call.answer.fail(ActorLost(actor.name))
        if self._is_restarted(actor):
            actor.retry_at = self._clock() + actor.failures.note(reason)

    def restart_only(self, role: str) -> None:
        """Stops restarting the other roles, and counting their failures, because the run ends."""
        self._restarted_role = role

    def _is_restarted(self, actor: ManagedActor) -> bool:
        return self._restarted_role in (None, actor.role)

    def close(self) -> None:
        """Stops all actors."""
        for actor in list(self._actors.values()):
            self.remove(actor)

    def _begin(self, actor: ManagedActor) -> None:
        actor.incarnation += 1
        actor.is_ready = actor.serves = False
        actor.has_finished = {}
        actor.handle = self._make(actor)
        begin(self._get_ready(actor))

    async def _get_ready(self, actor: ManagedActor) -> None:
        ready, seconds = actor.handle.ready.remote(), max(self._seconds, START_SECONDS)
        actor.process_id = await self.ask(actor, "get ready", ready, seconds=seconds)
        actor.is_ready = True
        await self._run_actor(actor)

    def _end(self, actor: ManagedActor) -> list[_Call]:
        handle, actor.handle = actor.handle, None
        actor.is_ready = actor.serves = False
        dropped = [ref for ref, call in self._calls.items() if call.actor is actor]
        calls = [self._calls.pop(reference) for reference in dropped]
        actor.num_calls = 0
        if handle is not None:
            try:
                ray.kill(handle)
            # Ray raises various errors for an actor that is already gone
            except Exception as error:
                logger.debug("%s could not be killed: %r", actor.name, error)
        return calls

    def _answer(self, reference: Any) -> None:
        call = self._calls.pop(reference, None)
        if call is None:  # dropped while earlier responses were handled
            return
        actor = call.actor
        actor.num_calls -= 1
        try:
            answer = ray.get(reference, timeout=self._seconds)
        except ray.exceptions.RayError as error:
            if isinstance(own_error(error), self._fatal):
                self.remove(actor)
                raise own_error(error) from error
            try:
                self.lose(actor, f"asked to {call.what}: {describe(error)}")
            finally:  # a checkpoint may await it, and is still needed after `RoleFailed`
                call.answer.fail(ActorLost(actor.name))
            return
        call.answer.give(answer)
