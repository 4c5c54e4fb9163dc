"""Dynamic batching: decides when to run a batch and which requests go into it."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from muzero.inference.central.messages import JOINABLE
from muzero.inference.central.questions import Question


@dataclass(frozen=True, slots=True)
class BatchingRule:
    """Starts a batch when enough clients wait, it is full, or the oldest request times out.

    The client threshold is a fraction of the connected clients, so the server never waits for one
    that has died. The timeout is capped at the duration of the last forward pass, because the
    pending batch could have been served in that time.
    """

    max_rows: int = 512
    """Maximum batch size."""
    max_wait_seconds: float = 0.002
    """Maximum time that a request waits for other requests."""
    min_client_fraction: float = 0.5
    """Fraction of connected clients, 0 to 1, whose requests start a batch. At least one request."""

    def __post_init__(self) -> None:
        if self.max_rows < 1:
            raise ValueError(f"max_rows is {self.max_rows}; it must be at least 1")
        if not 0.0 <= self.max_wait_seconds < math.inf:
            raise ValueError(
                f"max_wait_seconds is {self.max_wait_seconds}; it must be 0 or above, and finite"
            )
        if not 0.0 <= self.min_client_fraction <= 1.0:
            raise ValueError(
                f"min_client_fraction is {self.min_client_fraction}; it must be from 0 to 1"
            )

    def min_requests(self, num_clients: int) -> int:
        """Return the number of requests that starts a batch with `num_clients` connected."""
        return max(1, math.ceil(self.min_client_fraction * num_clients))

    def longest_wait(self, forward_seconds: float) -> float:
        """Return the batching timeout in seconds, given the last forward pass's duration."""
        return min(self.max_wait_seconds, forward_seconds)

    def is_enough(self, num_requests: int, num_rows: int, num_clients: int) -> bool:
        """Return whether the pending requests start a batch immediately."""
        return num_requests >= self.min_requests(num_clients) or num_rows >= self.max_rows


class Batch(NamedTuple):
    """Requests of one kind that are served together, in order of arrival."""

    requests: list[Question]
    timed_out: bool
    """Whether the batch started because the oldest request timed out."""


class RequestQueue:
    """Queue of pending requests, at most one per client.

    Args:
        clock: Returns the time in seconds.
    """

    def __init__(self, rule: BatchingRule, *, clock: Callable[[], float] = time.monotonic) -> None:
        self.rule, self._clock = rule, clock
        self._waiting: dict[int, Question] = {}
        self._num_rows = 0
        self.num_clients = 0
        """Number of connected clients."""
        self.forward_seconds = 0.0
        """Duration of the last batch."""

    def put(self, request: Question) -> Question | None:
        """Enqueue a request. Drop and return the same client's abandoned request, if any."""
        dropped = self.drop(request.client)
        self._waiting[request.client] = request
        self._num_rows += request.num_rows
        return dropped

    def drop(self, client: int) -> Question | None:
        """Remove and return a client's pending request, if any."""
        request = self._waiting.pop(client, None)
        if request is not None:
            self._num_rows -= request.num_rows
        return request

    def drain(self) -> list[Question]:
        """Remove and return all pending requests."""
        waiting = list(self._waiting.values())
        self._waiting.clear()
        self._num_rows = 0
        return waiting

    def seconds_left(self) -> float | None:
        """Return the seconds until the next batch starts if no more requests arrive.

        Returns 0 if a batch is due now, and None if the queue is empty.
        """
        if not self._waiting:
            return None
        if self.rule.is_enough(len(self._waiting), self._num_rows, self.num_clients):
            return 0.0
        oldest = min(request.arrived for request in self._waiting.values())
        return max(0.0, oldest + self.rule.longest_wait(self.forward_seconds) - self._clock())

    def take(self) -> Batch | None:
        """Remove and return the next batch, or return None if none is due.

        A batch is the oldest request plus as many requests of the same kind as fit.
        """
        enough = self.rule.is_enough(len(self._waiting), self._num_rows, self.num_clients)
        if not self._waiting or not (enough or self.seconds_left() == 0.0):
            return None
        waiting = sorted(self._waiting.values(), key=lambda request: request.arrived)
        first = waiting[0]
        taken, num_rows = [first], first.num_rows
        for request in waiting[1:] if first.kind in JOINABLE else []:
            if request.kind == first.kind and num_rows + request.num_rows <= self.rule.max_rows:
                taken.append(request)
                num_rows += request.num_rows
        for request in taken:
            self.drop(request.client)
        return Batch(taken, not enough)
