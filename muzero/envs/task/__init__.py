"""Describes a task: what its environment declares, and what random play shows.

`probe.py` plays and calls the detectors, and `description.py` is its result. A run saves that, so a
resumed or loaded run never derives it again.
"""
