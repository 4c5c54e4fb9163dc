"""`algorithm=seats`, for games with hidden information or more than two players.

Start with `selfplay.py` and `loss.py`. The games themselves are in `muzero/envs/seats.py`.
"""
