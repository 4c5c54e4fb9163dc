"""Superseded models, which a run gets only if its settings name them.

They stay accepted and tested, but are no longer developed. No automatic choice selects them, and
only the tables of models and objectives import them.
"""
