"""Simulates a fleet on a virtual clock, for tests and `bench_fleet.py`."""
