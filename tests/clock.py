"""Fake clocks."""

from datetime import datetime
from itertools import count


class Clock:
    def __init__(self, now: float = 0.0) -> None:
        self.now = now

    def __call__(self) -> float:
        return self.now


class SameSecond:
    """Replaces `datetime`. Each call is one microsecond later, within the same second."""

    def __init__(self) -> None:
        self._microseconds = count()

    def now(self) -> datetime:
        return datetime(2030, 1, 31, 12, microsecond=next(self._microseconds))
