"""Distinguishes failures of a game's copies from its own, so that a search can fall back."""

from collections.abc import Iterator
from contextlib import contextmanager

_CAUSE = "copy_failure"
_ADVICE = (
    "give the environment methods get_state() and set_state(state) that cover all of its state, "
    "including that of its wrappers"
)


def copy_error(cause: str) -> ValueError:
    """Returns the error for a copy that cannot be made, cannot be stepped or is wrong."""
    # It is marked instead of being a subclass, for which the commands would print a traceback.
    error = ValueError(f"search.dynamics=rules: {cause}; {_ADVICE}, or set search.dynamics=learned")
    setattr(error, _CAUSE, cause)
    return error


def fallback_warning(cause: str, consequence: str) -> str:
    """Returns the warning of a run or an agent that continues without copies."""
    return f"{consequence}, because {cause}. To search the rules, {_ADVICE}."


class CopyGuard:
    """Catches a `copy_error` and keeps its cause. All other errors pass.

    Args:
        tolerates: False lets these errors pass too.
    """

    def __init__(self, *, tolerates: bool) -> None:
        self.tolerates = tolerates
        self.failure: str | None = None
        """The cause of the first error that it has caught."""

    @contextmanager
    def catching(self) -> Iterator[None]:
        """Leaves the block if a copy fails in it."""
        try:
            yield
        except ValueError as error:
            if not (self.tolerates and hasattr(error, _CAUSE)):
                raise
            self.failure = self.failure or getattr(error, _CAUSE)
