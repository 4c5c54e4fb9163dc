"""Manages the replicas other than the first: startup, requests, failures and restarts."""

import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from muzero.learner import Learner
from muzero.runtime.child import START_SECONDS
from muzero.weights import to_arrays

logger = logging.getLogger(__name__)

_LONGEST_DELAY = 60.0


class ReplicaHost(Protocol):
    """The process or actor that hosts a replica; see `Child`."""

    def send(self, name: str, *arguments: Any) -> None:
        """Sends a request. Raises RuntimeError if the replica is gone or times out."""

    def wait(self, seconds: float | None = None) -> bool:
        """Waits for a response; returns whether `receive` would return or raise immediately."""

    def receive(self) -> Any:
        """Returns the next response. Raises ValueError for user errors, else RuntimeError."""

    def close(self, *, at_once: bool = False) -> None:
        """Stops the replica."""


@dataclass(slots=True, eq=False)
class ReplicaHandle:
    """A running replica."""

    rank: int
    """Starts at 1; the first learner has rank 0."""
    place: ReplicaHost
    num_batches: int = 0
    """Number of batches assigned to it."""
    task: Any = None
    """Its current task; None if it is idle."""
    asked_at: float = 0.0
    """Time of its latest request."""
    is_warm: bool = False
    """Whether it has finished a learner step; the first one may compile kernels."""


class ReplicaPool:
    """Maintains the number of additional replicas, restarting lost ones after a back-off.

    Args:
        make: Starts the replica of a rank. Its first response signals that it is ready.
        count: Number of replicas, excluding the first learner.
        waits: Whether the first `admit` waits until all are ready.
        timeout_seconds: How long a replica may keep the others waiting.
    """

    def __init__(
        self,
        make: Callable[[int], ReplicaHost],
        count: int,
        *,
        waits: bool,
        timeout_seconds: float,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._make, self._waits, self._clock = make, waits, clock
        self.timeout_seconds = timeout_seconds
        self.present: list[ReplicaHandle] = []
        """The running replicas, sorted by rank."""
        self._starting: dict[int, ReplicaHost] = {}
        self._absent: dict[int, float] = {}  # restart time by rank
        self._failures = dict.fromkeys(range(1, count + 1), 0)
        try:
            for rank in self._failures:
                self._starting[rank] = make(rank)
        except BaseException:
            self.close()
            raise

    def admit(self) -> None:
        """Adds the replicas that are ready. Their weights are untrained until `begin`.

        Raises:
            ValueError: A replica cannot start because of a user error.
        """
        now = self._clock()
        for rank in [rank for rank, due in self._absent.items() if now >= due]:
            del self._absent[rank]
            self._starting[rank] = self._make(rank)
        deadline = now + (START_SECONDS if self._waits else 0.0)
        ready = [rank for rank, place in self._starting.items() if place.wait(self._left(deadline))]
        if self._waits and (late := sorted(self._starting.keys() - ready)):
            logger.warning(
                "replicas %s of the learner have not started after %g s; training begins without "
                "them",
                late,
                START_SECONDS,
            )
        self._waits = False
        admitted = [replica for rank in ready if (replica := self._admit(rank))]
        self.present = sorted([*self.present, *admitted], key=lambda replica: replica.rank)

    def begin(self, replicas: list[ReplicaHandle], learner: Learner) -> bool:
        """Copies `learner` to `replicas` and returns whether all of them are still alive."""
        tensors, meta = learner.state()
        arrays = to_arrays(tensors)
        asked = [replica for replica in replicas if self.ask(replica, "begin", arrays, meta)]
        return sum(answer is not None for answer in self.answers(asked)) == len(replicas)

    def ask(self, replica: ReplicaHandle, name: str, *arguments: Any) -> bool:
        """Sends a request to a replica; returns False if it is lost."""
        try:
            replica.place.send(name, *arguments)
        except RuntimeError as error:
            self.lose(replica, str(error))
            return False
        replica.asked_at = self._clock()
        return True

    def answers(self, replicas: list[ReplicaHandle], *, of_step: bool = False) -> list[Any | None]:
        """Waits for the responses of several replicas; a lost replica's response is None.

        Args:
            of_step: Whether the request was a learner step.
        """
        start = self._clock()
        return [
            self._answer(m, start + (self._step_timeout(m) if of_step else self.timeout_seconds))
            for m in replicas
        ]

    def is_due(self, replica: ReplicaHandle, step_seconds: float) -> bool:
        """Returns whether `result` would return without waiting."""
        return replica.place.wait(0.0) or self._clock() >= self._deadline(replica, step_seconds)

    def result(self, replica: ReplicaHandle, step_seconds: float) -> Any | None:
        """Waits for a replica's independent learner step; returns None if it is lost.

        Args:
            step_seconds: How long such a step takes; the timeout is added to it.
        """
        return self._answer(replica, self._deadline(replica, step_seconds))

    def _deadline(self, replica: ReplicaHandle, step_seconds: float) -> float:
        return replica.asked_at + step_seconds + self._step_timeout(replica)

    def _step_timeout(self, replica: ReplicaHandle) -> float:
        return self.timeout_seconds * (1 if replica.is_warm else 2)

    def _left(self, deadline: float) -> float:
        return max(0.0, deadline - self._clock())

    def _answer(self, replica: ReplicaHandle, deadline: float) -> Any | None:
        try:
            if replica.place.wait(self._left(deadline)):
                return replica.place.receive()
            reason = (
                f"no answer after {self._clock() - replica.asked_at:.0f} s (if it is only slow, "
                "raise runtime.replica_timeout_seconds, and in a fleet runtime.watchdog_seconds)"
            )
        except RuntimeError as error:
            reason = str(error)
        self.lose(replica, reason)
        return None

    def lose(self, replica: ReplicaHandle, reason: str) -> None:
        """Removes a replica and schedules its restart."""
        if replica not in self.present:
            return
        replica.place.close(at_once=True)
        self.present = [other for other in self.present if other is not replica]
        self._schedule_restart(replica.rank, reason)

    def close(self) -> None:
        """Stops all replicas."""
        places = [*self._starting.values(), *(replica.place for replica in self.present)]
        self._starting, self.present = {}, []
        for place in places:
            place.close(at_once=True)  # only the first learner's state is kept

    def _admit(self, rank: int) -> ReplicaHandle | None:
        place = self._starting.pop(rank)
        try:
            place.receive()
        except RuntimeError as error:
            place.close(at_once=True)
            self._schedule_restart(rank, str(error))
            return None
        if self._failures[rank]:
            logger.info("replica %d of the learner is back", rank)
        return ReplicaHandle(rank, place)

    def _schedule_restart(self, rank: int, reason: str) -> None:
        delay = min(_LONGEST_DELAY, 2.0 ** self._failures[rank])
        self._failures[rank] += 1
        self._absent[rank] = self._clock() + delay
        logger.warning(
            "replica %d of the learner is lost: %s; it restarts in %g s",
            rank,
            reason,
            delay,
        )
