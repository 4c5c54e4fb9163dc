"""The size of a replay window that grows with the data (KataGo; Wu, 2019, appendix C)."""

EXPONENT = 0.65
INITIAL_SLOPE = 0.4
"""Positions that the window gains for each new one, when it has just been filled."""


def window_size(min_window: int, num_inserted: int) -> int:
    """Returns how many of the newest positions are kept after `num_inserted` in total.

    Early targets go stale quickly. Later the agent changes slowly, and variety matters more.
    """
    turnovers = max(num_inserted / min_window, 1.0)
    return int(min_window * (1.0 + INITIAL_SLOPE * (turnovers**EXPONENT - 1.0) / EXPONENT))
