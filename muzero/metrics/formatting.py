"""Formats scores and values for display. Their scale depends on the environment."""


def format_score(value: float, decimals: int = 2, sign: str = "") -> str:
    """Formats a number with fixed decimals, or three significant digits if it is too small.

    Example:
        >>> format_score(21.5), format_score(0.0008), format_score(0.0)
        ('21.50', '0.0008', '0.00')

    Args:
        sign: `"+"` also prints the sign of positive numbers.
    """
    if 0 < abs(value) < 10.0 ** (1 - decimals):
        return f"{value:{sign}.3g}"
    return f"{value:{sign}.{decimals}f}"
