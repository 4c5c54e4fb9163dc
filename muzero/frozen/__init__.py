"""Models that released recipes and saved runs use, and that are no longer developed.

They stay accepted and tested. Maintained code does not import them; only the tables of models,
objectives and compiled evaluators name them.
"""
