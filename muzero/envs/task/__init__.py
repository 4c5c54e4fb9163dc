"""Describes a two-player game as a board: its planes, action layout and symmetries.

`derive.py` finds the description from random games when a run starts. `board.py` is the result,
which the run saves, so a resumed or loaded run never derives it again.
"""
