"""The automatic choices of a new run. `order.py` makes them, and states their order."""
