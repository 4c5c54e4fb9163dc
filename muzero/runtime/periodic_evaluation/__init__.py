"""Evaluation during a run: scheduling, the worker, gatekeeping and the no-progress warning."""
