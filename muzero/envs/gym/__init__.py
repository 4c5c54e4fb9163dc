"""Gymnasium and PettingZoo environments: `adapter.py` wraps one, and `batched.py` steps many."""
