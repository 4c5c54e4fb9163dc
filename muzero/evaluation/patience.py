"""Decides when an evaluation gives up on games that show no sign of ending."""

import math
from collections.abc import Callable
from dataclasses import dataclass, field

MIN_MOVES = 200
"""No game is given up before this move."""


@dataclass(slots=True)
class Patience:
    """Gives up on a batch of games once nothing happens in them and their budget is spent.

    It reads only counters, so equal evaluations stop at the same move. Games that keep ending are
    played on, whatever they cost. The default never gives up.
    """

    budget: float = math.inf
    """Moves per game that are always played."""
    random_wait: Callable[[], int] = lambda: 0
    """Returns the longest that random play waits for a result. It is called only if it matters."""
    _stalled: dict[str, int] = field(default_factory=dict)

    def gives_up(self, num_games: int, moves: int, last_event: int) -> bool:
        """Returns whether to truncate the running games, and if so, counts them.

        Args:
            num_games: The number of running games.
            moves: The length of the shortest of them.
            last_event: The latest move at which any game ended or made progress.
        """
        if moves < max(MIN_MOVES, self.budget, 2 * last_event) or moves < 2 * self.random_wait():
            return False
        total = self._stalled.get("stalled", 0) + num_games
        self._stalled = {"stalled": total, "stalled_after": moves}
        return True

    def take(self) -> dict[str, int]:
        """Returns a report's entries for the games given up since the last call, if any."""
        stalled, self._stalled = self._stalled, {}
        return stalled


UNLIMITED = Patience()
