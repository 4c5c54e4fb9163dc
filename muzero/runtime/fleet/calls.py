"""Ray calls with deadlines, which tell a role's own errors apart from a lost process."""

from contextlib import suppress
from typing import Any

import ray
from ray import exceptions

from muzero.replay.segment_block import SegmentBlock
from muzero.runtime.fleet.insert_log import Stamp
from muzero.runtime.fleet.messages import (
    InsertAck,
    Positions,
    PriorityUpdate,
    Samples,
    ShardAddress,
    ShardLost,
    StoreLost,
)
from muzero.weights import Arrays
from reanalyze import Refreshed
from reanalyze.batch_queue import Assignment

GONE = (
    exceptions.RayActorError,  # includes ActorDiedError and ActorUnavailableError
    # Includes OwnerDiedError, ObjectReconstructionFailedError and ObjectFetchTimedOutError.
    exceptions.ObjectLostError,
    exceptions.OutOfMemoryError,
    exceptions.NodeDiedError,
    exceptions.WorkerCrashedError,
    exceptions.PendingCallsLimitExceeded,
    exceptions.LocalRayletDiedError,
    exceptions.RaySystemError,
)
"""Errors that mean that a process, its node or its object is gone. A timeout is treated alike."""


def ask(reference: Any, seconds: float, lost: type[Exception], name: str) -> Any:
    """Returns a call's result. Raises `lost` if the actor is gone or exceeds `seconds`."""
    try:
        return ray.get(reference, timeout=seconds)
    except exceptions.RayTaskError:
        raise  # the role's own error
    except (*GONE, exceptions.GetTimeoutError) as error:
        raise lost(f"{name} does not respond: {type(error).__name__}") from error


def own_error(error: BaseException) -> BaseException:
    """Unwraps the exception that a role raised; returns `error` itself if the process is gone."""
    if isinstance(error, exceptions.RayTaskError):
        cause = error.cause
        if isinstance(cause, BaseException):
            return cause
    return error


def describe(error: BaseException) -> str:
    """Returns a role's traceback, or the reason why its process is gone."""
    if isinstance(error, exceptions.RayTaskError):
        return str(error).strip()
    text = " ".join(str(error).split())
    # Keep only the detail: Ray's message starts with known facts and ends with generic advice.
    detail = text.partition("Worker exit detail: ")[2].partition(" Some common causes")[0]
    return f"its process is gone ({type(error).__name__}): {detail or text}"


class RayCalls:
    """Calls to the shards and the weight store, each with a deadline."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds

    def pull_weights(self, store: Any, version: int | None) -> tuple[int, Arrays] | None:
        """Returns the version and the acting weights, if newer than `version`."""
        return self._fetch(store.pull.remote(version))

    def pull_target(self, store: Any, version: int | None) -> tuple[int, Arrays] | None:
        """Returns the version and the target network's weights, if newer than `version`."""
        return self._fetch(store.pull_target.remote(version))

    def _fetch(self, pulled: Any) -> tuple[int, Arrays] | None:
        newest = ask(pulled, self._seconds, StoreLost, "the weight store")
        if newest is None:
            return None
        found, reference = newest
        return found, ask(reference, self._seconds, StoreLost, "the weight store")

    def insert(self, shard: ShardAddress, stamp: Stamp, block: SegmentBlock) -> InsertAck:
        """Inserts segments into a shard."""
        return self._ask_shard(shard, shard.handle.insert.remote(stamp, block))

    def take(
        self, shard: ShardAddress, count: int, version: int, learner_step: int
    ) -> Positions | None:
        """Leases a shard's stalest positions; None if none is older than `version`."""
        return self._ask_shard(shard, shard.handle.take.remote(count, version, learner_step))

    def give_back(self, shard: ShardAddress, ticket: int, refreshed: Refreshed) -> bool:
        """Returns the new targets of leased positions."""
        return self._ask_shard(shard, shard.handle.give_back.remote(ticket, refreshed))

    def begin_batch(self, shard: ShardAddress, worker: int, version: int) -> Assignment | None:
        """Gets a batch to search from a shard; None if its queue has no room."""
        return self._ask_shard(shard, shard.handle.begin_batch.remote(worker, version))

    def finish_batch(
        self, shard: ShardAddress, worker: int, ticket: int, result: Refreshed | None
    ) -> bool:
        """Returns the result of a batch's search, which queues it for the learner."""
        return self._ask_shard(shard, shard.handle.finish_batch.remote(worker, ticket, result))

    def sample(
        self, shard: ShardAddress, batch_size: int, count: int, newest_version: int
    ) -> Samples:
        """Fetches up to `count` batches from a shard."""
        return self._ask_shard(shard, shard.handle.sample.remote(batch_size, count, newest_version))

    def _ask_shard(self, shard: ShardAddress, reference: Any) -> Any:
        return ask(reference, self._seconds, ShardLost, shard.name)


class LearnerRayCalls(RayCalls):
    """The learner's calls. The supervisor sets `store`, and replaces it after a restart."""

    def __init__(self, seconds: float) -> None:
        super().__init__(seconds)
        self.store: Any = None
        self._priorities: dict[int, Any] = {}

    def update_priorities(self, shard: ShardAddress, updates: list[PriorityUpdate]) -> None:
        """Sends priorities, with at most one message in flight per shard so that none pile up."""
        pending = self._priorities.pop(shard.index, None)
        try:
            if pending is not None:
                self._ask_shard(shard, pending)
            self._priorities[shard.index] = shard.handle.update_priorities.remote(updates)
        except ShardLost:
            pass  # its positions are gone, or restored with their saved priorities

    def publish(self, version: int, weights: Arrays) -> None:
        """Sends the acting weights to the store. A restarted store gets them again."""
        self._send("publish", version, weights)

    def publish_target(self, version: int, weights: Arrays) -> None:
        """Sends the target network to the store. A restarted store gets it again."""
        self._send("publish_target", version, weights)

    def _send(self, method: str, version: int, weights: Arrays) -> None:
        if (store := self.store) is not None:
            with suppress(StoreLost):
                sent = getattr(store, method).remote(version, weights)
                ask(sent, self._seconds, StoreLost, "the weight store")
