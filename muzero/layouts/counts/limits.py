"""The range of counts, which the layout and its network share."""

FACTOR_STEPS = 2.0**24
"""Scale of the fixed-point numbers in which a network holds `Counts.factors`."""
LARGEST_COUNT = 2.0**24
"""Larger counts are clamped, so that no observation can make a loss overflow."""
