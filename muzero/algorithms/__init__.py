"""The algorithms other than MuZero, each in one package with all of its parts.

The rest of the trainer reaches them only through the tables in `muzero/config/algorithms.py` and
`muzero/network/models.py`.
"""
