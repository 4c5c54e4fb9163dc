"""Reads recorded data (game records, Minari datasets and other runs) as replay segments."""
