"""The supervisor's tasks: coroutines that await actors' responses in the supervisor's thread.

Tasks run only inside `ActorManager.poll`, so they need no locks, and tests can supply responses.
"""

from collections.abc import Coroutine, Generator
from typing import Any


class ActorLost(Exception):
    """An actor was lost before it responded."""


class Answer:
    """A future response, for one task to await. Raises `ActorLost` if the actor is lost first."""

    def __init__(self) -> None:
        self._task: Task | None = None
        self._is_there = False
        self._result: Any = None
        self._error: ActorLost | None = None

    def __await__(self) -> Generator["Answer", None, Any]:
        if not self._is_there:
            yield self
        if self._error is not None:
            raise self._error
        return self._result

    def give(self, result: Any) -> None:
        """Sets the result and resumes the waiting task."""
        self._result = result
        self._settle()

    def fail(self, error: ActorLost) -> None:
        """Resumes the waiting task with `error`."""
        self._error = error
        self._settle()

    def _settle(self) -> None:
        self._is_there = True
        if self._task is not None:
            begin(self._task)

    def wake(self, task: "Task") -> None:
        """Registers the task to resume when the response arrives."""
        self._task = task


Task = Coroutine[Answer, None, None]


def begin(task: Task) -> None:
    """Runs a task until it awaits a pending response, which resumes it later.

    A task ends silently if it does not catch `ActorLost`. Any other error propagates to the caller
    that delivered the response.
    """
    try:
        awaited = task.send(None)
    except StopIteration, ActorLost:
        return
    awaited.wake(task)
