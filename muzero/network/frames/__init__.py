"""Networks whose dynamics predict the next observation (frame) instead of a latent state.

`frame_model.py` is for games of chance, and `board_model.py` for deterministic board games. Layers
that were designed for one game are in files named after it. They contain no rules, but their
structure and constants suit that game, and they have no result on another.
"""
