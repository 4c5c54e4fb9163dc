"""The layout of one player who picks the rows of a table."""
