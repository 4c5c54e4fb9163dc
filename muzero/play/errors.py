"""Errors for invalid requests, and version checks that reject requests for an outdated game."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager


class RequestError(ValueError):
    """A request that cannot be fulfilled.

    Args:
        code: Machine-readable reason: `illegal_move`, `stale`, `wrong_turn`, `game_over`,
            `nothing_to_undo`, `unknown`, `bad_value`, `busy`, or one of the web server's codes.
        message: Human-readable explanation.
    """

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code


def secret_error(subject: str, code: str = "forbidden") -> RequestError:
    """Return the error for a request whose answer the user may not know yet."""
    return RequestError(
        code, f"{subject} would reveal hidden information; it is available when the game is over"
    )


class Versioned:
    """Base class for a game shared by several browser windows and searches.

    Every change to the game or its settings increments `version`. Each request names the version it
    is based on, so a click is never applied to a position it was not meant for. One lock guards the
    state; searches run without holding it.
    """

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.version = 0

    def check_version(self, version: int) -> None:
        """Raise RequestError unless `version` is the current version."""
        if version != self.version:
            raise RequestError(
                "stale", f"version {version} is out of date; the current one is {self.version}"
            )

    @contextmanager
    def changing(self, version: int) -> Iterator[None]:
        """Check `version`, hold the lock during a change, and increment the version on success."""
        with self.lock:
            self.check_version(version)
            yield
            self.version += 1

    def end_searches(self) -> None:
        """Cancel running searches by incrementing the version."""
        with self.lock:
            self.version += 1
