"""A released command that now runs `bench_suite.py`."""

from suite import former

former.run(former.try_league)
