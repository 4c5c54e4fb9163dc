"""Evaluation of a run's weights: periodic evaluation, gatekeeping, ladders, solved positions."""
