"""Time management for GTP's Canadian byo-yomi, which includes absolute time."""

import math
from dataclasses import dataclass

_USED_FRACTION = 0.8
_LAG_SECONDS = 0.1
_MIN_SECONDS = 0.001


@dataclass(slots=True)
class Clock:
    """One player's clock. The defaults mean no time limit."""

    period_seconds: float = 0.0
    period_stones: int = 0
    """Moves to play in each byo-yomi period."""
    seconds_left: float = math.inf
    stones_left: int = 0
    """Moves left in the current period; 0 during the main time."""

    @classmethod
    def start(cls, main_seconds: float, period_seconds: float, period_stones: int) -> "Clock":
        """Returns the clock for the arguments of `time_settings`."""
        if period_seconds > 0 and period_stones == 0:
            return cls()
        return cls(period_seconds, period_stones if period_seconds > 0 else 0, main_seconds)

    def budget(self, expected_moves: int) -> float:
        """Returns the seconds to search for, if the player has about this many moves to make."""
        seconds = self.seconds_left / (self.stones_left or expected_moves)
        if self.stones_left == 0 and self.period_stones > 0:
            seconds += self.period_seconds / self.period_stones
        return max(_USED_FRACTION * seconds - _LAG_SECONDS, _MIN_SECONDS)

    def spend(self, seconds: float) -> None:
        """Accounts for a move, since controllers need not send `time_left`."""
        self.seconds_left -= seconds
        if self.stones_left == 0:
            if self.seconds_left > 0 or self.period_stones == 0:
                return
            self.seconds_left += self.period_seconds
            self.stones_left = self.period_stones
        self.stones_left -= 1
        if self.stones_left == 0:
            self.seconds_left, self.stones_left = self.period_seconds, self.period_stones
