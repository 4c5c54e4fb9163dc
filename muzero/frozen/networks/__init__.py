"""Networks that predict frames (`network.transition=frames`).

`frame_model.py` is for games of chance, and `board_model.py` for deterministic board games. Layers
that were designed for one game are in files named after it. They contain no rules, but their
structure and constants suit that game, and they have no result on another.
"""

# That package has a table of these modules, which fails on one that is only partly imported.
import muzero.network  # noqa: F401
