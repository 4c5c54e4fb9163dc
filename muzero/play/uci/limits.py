"""The arguments of UCI's `go`, and the time that they leave for a move."""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, field

_NUMBERS = ("wtime", "btime", "winc", "binc", "movestogo", "movetime", "nodes", "depth", "mate")
_FLAGS = ("infinite", "ponder", "searchmoves")
EXPECTED_MOVES = 30
"""The remaining time is divided among this many moves, unless the time control ends sooner."""
MAX_CLOCK_FRACTION = 0.5
"""An increment is added only after the move, and the machine may stall."""


@dataclass(slots=True)
class Limits:
    """When a search ends. Times are in milliseconds."""

    numbers: dict[str, int] = field(default_factory=dict)
    flags: set[str] = field(default_factory=set)
    moves: list[str] = field(default_factory=list)
    """Those of `searchmoves`."""
    ignored: list[str] = field(default_factory=list)
    """Words that could not be parsed. The controller still expects a move."""

    @classmethod
    def parse(cls, words: Sequence[str]) -> "Limits":
        """Parses the words after `go`."""
        limits = cls()
        keyword = None
        for word in words:
            if word in _NUMBERS or word in _FLAGS:
                keyword = word
                if word in _FLAGS:
                    limits.flags.add(word)
            elif keyword == "searchmoves":
                limits.moves.append(word)
            elif keyword in _NUMBERS and re.fullmatch(r"-?[0-9]{1,19}", word):
                limits.numbers[keyword] = int(word)
                keyword = None
            else:
                limits.ignored.append(word)
        limits.ignored += [x for x in _NUMBERS if x in words and x not in limits.numbers]
        return limits

    def seconds(self, *, is_white: bool, overhead: int) -> float:
        """Returns the time to search for, if each move loses `overhead` in transmission."""
        side = "w" if is_white else "b"
        budget = self.numbers.get("movetime", math.inf)
        if (clock := self.numbers.get(f"{side}time")) is not None:
            moves = min(max(self.numbers.get("movestogo") or EXPECTED_MOVES, 1), EXPECTED_MOVES)
            even = clock / moves + self.numbers.get(f"{side}inc", 0)
            budget = min(budget, min(even, MAX_CLOCK_FRACTION * clock) - overhead)
        return max(budget, 0.0) / 1_000
