"""Reads the komi and the result of a game record, in the units that Go servers use."""

import math
import re
from typing import NamedTuple

from muzero.data.accounting import Cause, Change, RecordError

_LARGEST_KOMI = 100.0
"""Larger values are hundredths."""


class Komi(NamedTuple):
    """A record's komi."""

    points: float
    change: Change | None = None
    """Set if `points` is not the recorded number."""


def parse_komi(text: str, *, is_fox: bool, is_even: bool, rules: str) -> Komi:
    """Converts the value of SGF's `KM` to points.

    Chinese counting gives the komi in stones, which are worth two points: 3.75 for 7.5. The Fox
    server writes hundredths of stones (375) or of points (650), and 0 in some games with komi.

    Args:
        is_fox: Whether the record names Fox as its application.
        is_even: Whether it has neither a handicap nor setup stones.
        rules: The value of `RU`.

    Raises:
        ValueError: `text` is not a number, or its unit is unknown.
    """
    try:
        value = float(text.replace(",", "."))
    except ValueError:
        value = math.nan
    if not math.isfinite(value):
        raise ValueError(f"KM[{text}] is not a number")
    if is_fox and is_even and value == 0.0:
        return Komi(7.5 if rules.lower() in ("chinese", "cn") else 6.5, Change.KOMI_IMPLIED)
    if _is_in_stones(value):
        return Komi(2.0 * value, Change.KOMI_UNITS)
    if abs(value) < _LARGEST_KOMI and not (is_fox and value in (25.0, 50.0)):
        return Komi(value)
    value /= 100.0
    if _is_in_stones(value) or value == 3.5:
        return Komi(2.0 * value, Change.KOMI_UNITS)
    if value % 0.5 == 0.0 and (value == 0.5 or value >= 5.0):
        return Komi(value, Change.KOMI_UNITS)
    raise RecordError(
        Cause.KOMI, f"KM[{text}] could be hundredths of points or of stones; write it in points"
    )


def parse_result(text: str, komi_change: float = 0.0) -> int | None:
    """Returns Black's outcome (1, 0 or -1) of a result such as `W+2.5`; None if it has none.

    Args:
        komi_change: Added to White's points, if the result gives a score.

    Raises:
        ValueError: `text` is not a result.
    """
    result = text.strip().lower()
    if result in ("", "?", "void", "unknown", "unfinished"):
        return None
    if result in ("0", "draw", "jigo", "d"):
        lead = 0.0
    elif found := re.fullmatch(r"(b|black|w|white)\s*(?:\+\s*(\d+(?:[.,]\d+)?)?.*)?", result, re.S):
        sign = 1 if found[1][0] == "b" else -1
        margin = float(found[2].replace(",", ".")) if found[2] else 0.0
        if margin == 0.0:  # resignation, time or forfeit
            return sign
        lead = sign * margin * (2.0 if _is_in_stones(margin) else 1.0)
    else:
        raise ValueError(f"the result {text!r} is not valid; write B+R, W+2.5, 0 or ?")
    return (lead > komi_change) - (lead < komi_change)


def _is_in_stones(value: float) -> bool:
    """Whether the value ends in a quarter, which a count of points never does."""
    return value % 0.5 == 0.25
