"""Renumbering the actions of a saved search tree."""

import numpy as np

from muzero.envs.numbering import Numbering
from muzero.evaluation.saved_tree import SavedTree


def test_the_player_changes_at_each_negative_discount() -> None:
    # A line of four moves with chance outcomes between them; the second player moves twice.
    zeros = np.zeros(8, np.float32)
    tree = SavedTree(
        parent=np.arange(-1, 7),
        action=np.zeros(8, np.int32),
        is_outcome=np.array([0, 0, 1, 0, 1, 0, 1, 0], np.bool_),
        discount=np.array([0, 1, -1, 1, 1, 1, -1, 1], np.float32),
        **dict.fromkeys(("visits", "value", "network_value", "reward", "prior", "q"), zeros),
    )
    numbering = Numbering(np.array([1, 0], np.int32))
    assert tree.renumbered(numbering, 0).action.tolist() == [0, 0, 0, 1, 0, 1, 0, 0]
    assert tree.renumbered(numbering, 1).action.tolist() == [0, 1, 0, 0, 0, 0, 0, 1]
