"""`algorithm=action_values`, an ensemble of Q-functions with a one-step model, for one player.

Start with `network.py` and `loss.py`. `kernels/` and `fused/` compute the same results faster.
"""
